/** The rolling upgrade from the released versions and the way back, as docs/operations/upgrade.md has them. */

import { rename } from 'node:fs/promises'
import { join } from 'node:path'
import { afterEach, beforeAll, expect, jest, test } from '@jest/globals'
import { type Client, connect } from '../../client/index.js'
import { enableUsers, ROOT, USER } from '../support/auth/enable-users.js'
import { CheckedLoad } from '../support/processes/checked-load.js'
import {
  OUR_COMMAND,
  ProcessCluster,
  type ProcessMember,
  type ServerProgram,
  waitFor,
} from '../support/processes/process-cluster.js'
import { buildRelease, describeReleased, sampleReleases } from './released-build.js'
import { storedKeys } from './stored-keys.js'

jest.setTimeout(240_000)

/** A member that misses 20 writes needs a snapshot. */
const FLAGS = ['--snapshot-count=10', '--snapshot-catchup-entries=5', '--log-level=info']

describeReleased('a released version and this one', () => {
  /** The first release. */
  let released: ServerProgram
  let cluster: ProcessCluster
  let client: Client
  let load: CheckedLoad | undefined

  beforeAll(async () => {
    released = (await buildRelease('0.1-first')).server
  })
  afterEach(async () => {
    client?.close()
    await load?.close()
    await cluster?.stop()
  })

  async function start(size: number, server: ServerProgram, flags: string[] = []): Promise<void> {
    cluster = await ProcessCluster.start(size, { server, flags })
    client = connect({ endpoints: cluster.endpoints, timeoutMs: 30_000 })
  }

  async function restart(
    member: ProcessMember,
    server: ServerProgram,
    signal: 'SIGTERM' | 'SIGKILL',
  ) {
    await member.end(signal)
    await load!.waitForWrites(20)
    member.start({ server })
    await cluster.leader(true)
    await waitFor('a snapshot', () => member.stderr.includes('installed a snapshot'))
    await load!.waitForWrites()
  }

  test.each(sampleReleases('0.1-first'))(
    '%s: replace each other one member at a time, under load',
    async (release) => {
      const released = (await buildRelease(release)).server
      await start(3, released, FLAGS)
      load = new CheckedLoad(cluster.endpoints)
      await load.waitForWrites()
      for (const server of [OUR_COMMAND, released]) {
        // The leader is last, so that each version sends entries and snapshots to the other.
        const leader = await cluster.leader()
        const [first, second] = cluster.members.filter((member) => member !== leader)
        await restart(first!, server, 'SIGTERM')
        await restart(second!, server, 'SIGKILL')
        await restart(leader, server, 'SIGTERM')
      }
      expect(await load.check(cluster.members)).toEqual([])
    },
  )

  test.each([
    ['0.1-second', 'SIGTERM'] as const,
    ...sampleReleases('0.1-second').map((release) => [release, 'SIGKILL'] as const),
  ])('%s: a directory with users opens whole after %s', async (release, signal) => {
    await start(1, (await buildRelease(release)).server, ['--bcrypt-cost=4'])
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

  test('apply each write of a pipeline once, and a downgrade, in a mixed cluster', async () => {
    await start(2, released)
    let writes = 0
    for (const server of [OUR_COMMAND, released])
      for (const member of cluster.members) {
        const puts = Array.from({ length: 200 }, () => client.kv.put('k', String(++writes)))
        await puts[0]
        await member.end('SIGKILL')
        member.start({ server })
        await Promise.all(puts)
        await cluster.leader(true)
        if (server === released) continue
        const direct = connect({ endpoints: member.endpoint, timeoutMs: 30_000 })
        await direct.maintenance.enableDowngrade('3.6')
        await direct.maintenance.cancelDowngrade()
        direct.close()
      }
    expect((await client.kv.get('k'))?.version).toBe(writes)
  })

  test('open a directory that this version has created, once two folders are renamed', async () => {
    await start(1, OUR_COMMAND)
    await client.kv.put('k', 'v')
    const member = cluster.members[0]!
    await member.end('SIGTERM')
    member.start({ server: released })
    await waitFor('the refusal', () => !member.isUp && member.stderr.includes('holds no log'))
    const path = (name: string) => join(member.dataDir, 'member', name)
    await rename(path('log'), path('wal'))
    await rename(path('snapshots'), path('snap'))
    member.start({ server: released })
    expect((await client.kv.get('k'))?.text()).toBe('v')
  })

  test('cannot share users: a released member stops, and continues once it is upgraded', async () => {
    await start(2, released)
    const [upgraded, old] = cluster.members as [ProcessMember, ProcessMember]
    await upgraded.end('SIGTERM')
    upgraded.start({ server: OUR_COMMAND })
    await cluster.leader(true)
    await client.maintenance.moveLeader(await upgraded.id())
    client.close()
    client = connect({ endpoints: upgraded.endpoint, timeoutMs: 30_000 })
    await client.auth.roles.add('reader')
    await waitFor('the released member to stop', () => !old.isUp)
    old.start({ server: OUR_COMMAND })
    expect(await client.auth.roles.list()).toEqual(['reader'])
  })
})
