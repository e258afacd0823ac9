/** The rolling upgrade from the last release and the way back, as docs/operations/upgrade.md has them. */

import { afterEach, beforeAll, expect, jest, test } from '@jest/globals'
import { type Client, connect } from '../../../client/index.js'
import { CheckedLoad } from '../../support/processes/checked-load.js'
import {
  OUR_COMMAND,
  ProcessCluster,
  type ProcessMember,
  type ServerProgram,
  waitFor,
} from '../../support/processes/process-cluster.js'
import { buildRelease, describeReleased } from '../released-build.js'

jest.setTimeout(240_000)

/** A member that misses 20 writes needs a snapshot. */
const FLAGS = ['--snapshot-count=10', '--snapshot-catchup-entries=5', '--log-level=info']

describeReleased('a released version and this one', () => {
  let released: ServerProgram
  let cluster: ProcessCluster
  let client: Client
  let load: CheckedLoad | undefined

  beforeAll(async () => {
    released = (await buildRelease()).server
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

  test('replace each other one member at a time, under load', async () => {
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
})
