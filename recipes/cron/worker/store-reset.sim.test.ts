/** Cron continues when the store comes back empty or from an older backup. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import { MemoryDatabases } from '../../../server/host/database/memory.js'
import { backUp, restore } from '../../../test/simulator/backup.js'
import { FaultDisk } from '../../../test/support/disk/fault-disk.js'
import {
  type CronNode,
  CronSimulation,
} from '../../../test/support/simulated-cluster/cron-simulation.js'

const EVERY_SECOND = '* * * * * *'

let sim: CronSimulation

beforeEach(async () => {
  sim = await CronSimulation.start()
})
afterEach(() => sim.stop())

/** Restarts the member without its data, and then writes `revisions` times. */
async function emptyStore(revisions = 0): Promise<void> {
  const [machine] = sim.members.machines
  await sim.members.kill(machine!)
  Object.assign(machine!, { disk: new FaultDisk({ seed: 99 }), databases: new MemoryDatabases() })
  await sim.members.boot(machine!)
  await sim.members.leader()
  for (let i = 0; i < revisions; i++) await sim.members.put(machine!, 'filler', String(i))
}

describe.each([
  ['empty', 0],
  ['empty, and then overtakes the old revision', 300],
])('a store that comes back %s', (_name, revisions) => {
  test('gets back the jobs of running nodes, and no tick or one-time run is repeated', async () => {
    const jobs = { beat: 0, once: 0, other: 0 }
    const a = await sim.startNode('a', jobs)
    await sim.startNode('b', jobs)
    const admin = sim.createNode('admin')
    await sim.put(a, { name: 'beat', schedule: EVERY_SECOND, runsMax: 30 })
    await sim.put(a, { name: 'once', runInMs: 0 })
    // This client does not run jobs, so its job is not restored.
    await sim.put(admin, { name: 'other', schedule: EVERY_SECOND })
    await sim.run(10_000)
    await emptyStore(revisions)
    const from = sim.calls.length
    await sim.run(15_000)
    const ticks = sim.ticks('beat')
    expect(new Set(ticks).size).toBe(ticks.length)
    expect(sim.calls.slice(from).filter(({ job }) => job === 'beat').length).toBeGreaterThan(5)
    expect(sim.ticks('once')).toHaveLength(1)
    expect(await sim.put(admin, { name: 'other', schedule: EVERY_SECOND })).toBe(true)
    await sim.run(20_000)
    expect(sim.calls.at(-1)!.job).toBe('other')
    expect(sim.ticks('beat')).toHaveLength(30)
  })
})

describe('an older backup', () => {
  /** Copies the store, and restores the copy after `work`. */
  async function restoreAfter(work: () => Promise<void>): Promise<void> {
    const [machine] = sim.members.machines
    await sim.members.kill(machine!)
    const backup = await backUp(machine as never)
    await sim.members.boot(machine!)
    await sim.members.leader()
    await work()
    await sim.members.kill(machine!)
    const storage = { disk: new FaultDisk({ seed: 99 }), databases: new MemoryDatabases() }
    await restore({ ...storage, wipe: () => {} } as never, backup)
    Object.assign(machine!, storage)
    await sim.members.boot(machine!)
    await sim.members.leader()
  }
  const scheduleOf = async (node: CronNode, name: string) =>
    (await sim.settle(node.cron.jobs())).find(({ job }) => job.name === name)?.job.schedule

  test('does not bring back the old schedule of a job that a running node has changed', async () => {
    const node = await sim.startNode('a', { beat: 0 })
    await sim.put(node, { name: 'beat', schedule: '*/2 * * * * *' })
    await sim.run(5_000)
    await restoreAfter(async () => {
      await sim.put(node, { name: 'beat', schedule: '*/3 * * * * *' })
      await sim.run(10_000)
    })
    await sim.run(20_000)
    expect(await scheduleOf(node, 'beat')).toBe('*/3 * * * * *')
    const ticks = sim.ticks('beat')
    expect(new Set(ticks).size).toBe(ticks.length)
    expect(ticks.slice(-3).map((tick) => tick % 3)).toEqual([0, 0, 0])
  })

  test('keeps a job that another client has put in the meantime', async () => {
    const node = await sim.startNode('a', { beat: 0 })
    const admin = sim.createNode('admin')
    await sim.put(node, { name: 'beat', schedule: '*/2 * * * * *' })
    await restoreAfter(() => sim.run(5_000))
    await sim.run(5_000)
    await sim.put(admin, { name: 'beat', schedule: '*/5 * * * * *' })
    await sim.run(20_000)
    expect(await scheduleOf(node, 'beat')).toBe('*/5 * * * * *')
  })
})
