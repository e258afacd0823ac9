/** The data directory of each release with users opens whole. */

import { expect, jest, test } from '@jest/globals'
import { connect } from '../../../client/index.js'
import { enableUsers, ROOT, USER } from '../../support/auth/enable-users.js'
import { cleanups } from '../../support/cleanups.js'
import { OUR_COMMAND } from '../../support/processes/process-cluster.js'
import { describeReleased, sampleReleases } from '../released-build.js'
import { storedKeys } from '../stored-keys.js'
import { startMember } from '../versions.js'

jest.setTimeout(240_000)

describeReleased('a member', () => {
  test.each([
    ['0.1-second', 'SIGTERM'] as const,
    ...sampleReleases('0.1-second').map((release) => [release, 'SIGKILL'] as const),
  ])('%s: a directory with users opens whole after %s', async (release, signal) => {
    const cluster = await startMember(release, '--bcrypt-cost=4')
    let client = connect({ endpoints: cluster.endpoints, timeoutMs: 30_000 })
    cleanups.push(() => client.close())
    const lease = await client.lease.grant(3_600)
    await client.kv.put('app/leased', 'v', { lease: lease.id })
    await client.kv.put('secret', 'compacted')
    const { revision } = await client.kv.put('secret', 'old')
    await client.kv.compact(revision)
    await client.kv.put('secret', 'new')
    await Promise.all(Array.from({ length: 2_000 }, (_, i) => client.kv.put(`app/${i}`, `${i}`)))
    await client.kv.delete('app/7')
    await enableUsers({ endpoints: cluster.endpoints })
    const login = (auth: typeof ROOT) => {
      client.close()
      client = connect({ endpoints: cluster.endpoints, env: {}, timeoutMs: 30_000, auth })
    }
    const read = async () => {
      login(ROOT)
      return {
        keys: await storedKeys(client),
        hash: (await client.maintenance.hashKv()).hash,
        old: (await client.kv.get('secret', { revision }))?.text(),
        leases: await client.lease.list(),
        auth: await client.auth.status(),
        user: await client.auth.users.get(USER.username),
        role: await client.auth.roles.get(USER.username),
      }
    }
    const written = await read()
    expect(written.keys).toHaveLength(2_001)

    await cluster.members[0]!.end(signal)
    cluster.members[0]!.start({ server: OUR_COMMAND })
    expect(await read()).toEqual(written)
    login(USER)
    await client.kv.put('app/new', 'v')
    await expect(client.kv.get('secret')).rejects.toMatchObject({ code: 'permission-denied' })
  })
})
