/** The data directory of each release with users opens whole. */

import { expect, jest, test } from '@jest/globals'
import { connect } from '../../../client/index.js'
import { enableUsers, ROOT, USER } from '../../support/auth/enable-users.js'
import { describeReleased } from '../released-build.js'
import { loadMember, sampleReleases } from './stored-data.js'
import { storedKeys } from './stored-keys.js'

jest.setTimeout(240_000)

const login = ({ endpoints }: { endpoints: string[] }, auth: typeof ROOT | false) =>
  connect({ endpoints, env: {}, timeoutMs: 30_000, auth })

async function read(member: { endpoints: string[] }) {
  await using client = login(member, ROOT)
  const { modRevision } = (await client.kv.get('secret'))!
  return {
    keys: await storedKeys(client),
    hash: (await client.maintenance.hashKv()).hash,
    old: (await client.kv.get('secret', { revision: modRevision - 1 }))?.text(),
    leases: await client.lease.list(),
    auth: await client.auth.status(),
    user: await client.auth.users.get(USER.username),
    role: await client.auth.roles.get(USER.username),
  }
}

describeReleased('a member', () => {
  test.each([
    ['0.1-second', 'SIGTERM'] as const,
    ...sampleReleases('0.1-second').map((release) => [release, 'SIGKILL'] as const),
  ])('%s: a directory with users opens whole after %s', async (release, signal) => {
    const { member, written } = await loadMember(
      release,
      `users-${signal.toLowerCase()}`,
      async (_, cluster) => {
        await using client = login(cluster, false)
        const lease = await client.lease.grant(3_600)
        await client.kv.put('app/leased', 'v', { lease: lease.id })
        await client.kv.put('secret', 'compacted')
        const { revision } = await client.kv.put('secret', 'old')
        await client.kv.compact(revision)
        await client.kv.put('secret', 'new')
        await Promise.all(
          Array.from({ length: 2_000 }, (_, i) => client.kv.put(`app/${i}`, `${i}`)),
        )
        await client.kv.delete('app/7')
        await enableUsers({ endpoints: cluster.endpoints })
        return await read(cluster).finally(() => cluster.members[0]!.end(signal))
      },
    )
    expect(written.keys).toHaveLength(2_001)

    expect(await read(await member.open('today'))).toEqual(written)
    await using client = login(member, USER)
    await client.kv.put('app/new', 'v')
    await expect(client.kv.get('secret')).rejects.toMatchObject({ code: 'permission-denied' })
  })
})
