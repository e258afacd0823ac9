/** Groups with many more nodes than jobs, in which most nodes stand by. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import { MemoryDatabases } from '../../../server/host/database/memory.js'
import { FaultDisk } from '../../../test/support/disk/fault-disk.js'
import {
  type CronNode,
  CronSimulation,
} from '../../../test/support/simulated-cluster/cron-simulation.js'
import { type CronJob, type CronOptions, Inspector } from '../../index.js'

const SIZE = 20
const BEAT = { name: 'beat', schedule: '* * * * * *', catchUp: 'all' } as const
const LONG_LEASE = { ttlSeconds: 600 }

let sim: CronSimulation
let nodes: CronNode[]

beforeEach(async () => {
  sim = await CronSimulation.start()
  nodes = []
})
afterEach(() => sim.stop())

/** Starts nodes at the same time. Each declares the jobs, and handles `work`. */
async function start(count: number, jobs: readonly CronJob[], options: CronOptions = {}) {
  const added = Array.from({ length: count }, () =>
    sim.createNode(`n${sim.workers.length}`, { work: 0 }, options),
  )
  nodes.push(...added)
  const declare = async ({ cron, worker }: CronNode) => {
    for (const job of jobs) await cron.declare(job, (run) => sim.record(worker, run, () => {}))
    await cron.start()
  }
  await sim.settle(Promise.all(added.map(declare)))
  await sim.run(2_000)
  return added
}

async function listMembers(): Promise<CronNode[]> {
  const keys = await sim.keys()
  return nodes.filter(({ cron }) => keys.includes(`cron/g/members/${cron.node}`))
}

/** The nodes that hear nothing of the group. */
async function listSleepers(): Promise<CronNode[]> {
  const before = nodes.map(({ worker }) => worker.events.count)
  await sim.run(2_000)
  return nodes.filter(({ worker }, i) => worker.events.count === before[i])
}

const listRunners = (job: string) =>
  sim.calls.filter((call) => call.job === job).map(({ node }) => node)

function expectEveryTickOnce(maxLateMs: number): void {
  const ticks = sim.ticks('beat')
  expect(ticks).toEqual(ticks.map((_, i) => ticks[0]! + i))
  expect(sim.wallMs - 1_000 * ticks.at(-1)!).toBeLessThanOrEqual(1_000 + maxLateMs)
}

test('five nodes are members, one more follows the group, and all are listed', async () => {
  await start(SIZE, [BEAT])
  expect(await listMembers()).toHaveLength(5)
  const sleepers = await listSleepers()
  expect(sleepers).toHaveLength(SIZE - 6)
  const names = nodes.map(({ cron }) => cron.node).sort()
  const { cron, worker } = sleepers[0]!
  const [job] = await sim.settle(cron.jobs())
  expect(job!.nodes.toSorted()).toEqual(names)
  expect(job!.nodes[0]).toBe(listRunners('beat').at(-1))
  const { items } = await sim.settle(new Inspector(worker.client).cronGroups())
  expect(items).toMatchObject([{ nodes: names }])
  expectEveryTickOnce(0)
})

test('calls that change nothing do not wake a standby node', async () => {
  await start(SIZE, [BEAT])
  const [{ cron, worker }] = (await listSleepers()) as [CronNode]
  const before = worker.events.count
  for (let i = 0; i < 10; i++) {
    await sim.settle(Promise.all([cron.start(), cron.jobs(), cron.history('beat')]))
    await sim.run(200)
  }
  expect(worker.events.count).toBe(before)
})

test('more jobs spread over more nodes, and those stand by again a minute after the jobs', async () => {
  const [{ cron }] = (await start(SIZE, [])) as [CronNode]
  const names = Array.from({ length: 40 }, (_, i) => `job${i}`)
  for (const name of names) await sim.settle(cron.put({ name, handler: 'work' }))
  await sim.run(1_000)
  for (const name of names) await sim.settle(cron.trigger(name))
  await sim.run(1_000)
  expect(new Set(sim.calls.map(({ node }) => node)).size).toBeGreaterThanOrEqual(15)
  for (const name of names) await sim.settle(cron.remove(name))
  await sim.run(65_000)
  expect(await listMembers()).toHaveLength(5)
})

describe('no tick is lost or doubled', () => {
  test('if one runner after the other dies long before its lease ends', async () => {
    await start(SIZE, [BEAT], LONG_LEASE)
    for (let dead = 1; dead <= 8; dead++) {
      sim.kill(nodes.find(({ cron }) => cron.node === listRunners('beat').at(-1))!.worker)
      const before = sim.calls.length
      // A second until the tick, and two in which a new member asks twice for the clocks of dead ones.
      const limitMs = 1_100 + 2_000 * dead + (dead < 5 ? 0 : 2_000)
      await sim.until('a run', () => sim.calls.length > before, limitMs)
    }
    expectEveryTickOnce(0)
  })

  test('if all members close at once, again and again', async () => {
    await start(SIZE, [BEAT], LONG_LEASE)
    for (let round = 0; round < 3; round++) {
      await sim.settle(Promise.all((await listMembers()).map(({ cron }) => cron.close())))
      await sim.run(1_500)
      expectEveryTickOnce(0)
      expect(await listMembers()).toHaveLength(5)
    }
  })

  test('if all nodes die but one that was not following', async () => {
    await start(SIZE, [BEAT])
    const [survivor] = await listSleepers()
    for (const node of nodes) if (node !== survivor) sim.kill(node.worker)
    await sim.run(7_000)
    expectEveryTickOnce(0)
  })

  test('if all nodes but one that was not following block their event loops', async () => {
    await start(SIZE, [BEAT], { ttlSeconds: 10 })
    const [healthy] = await listSleepers()
    const blocked = nodes.filter((node) => node !== healthy)
    for (const { worker } of blocked) worker.clock.block()
    await sim.run(30_000)
    expectEveryTickOnce(12_000)
    for (const { worker } of blocked) worker.clock.unblock()
    await sim.run(70_000)
    expectEveryTickOnce(0)
    expect((await sim.settle(healthy!.cron.jobs()))[0]!.nodes).toHaveLength(SIZE)
  })

  test('and the delay does not grow, while a node stands in for two others', async () => {
    const [{ cron }] = (await start(SIZE, [BEAT], { ttlSeconds: 10 })) as [CronNode]
    const order = (await sim.settle(cron.jobs()))[0]!.nodes
    const blocked = nodes.filter((node) => order.slice(0, 2).includes(node.cron.node))
    for (const { worker } of blocked) worker.clock.block()
    for (let second = 0; second < 30; second++) {
      await sim.run(1_000)
      expectEveryTickOnce(4_100)
    }
    for (const { worker } of blocked) worker.clock.unblock()
    await sim.run(10_000)
    expect(listRunners('beat').slice(-4)).toEqual(Array(4).fill(order[0]))
  })

  test('in an outage that ends every session', async () => {
    await start(SIZE, [BEAT])
    for (const { worker } of nodes) sim.cut(worker)
    await sim.run(15_000)
    sim.heal()
    await sim.run(10_000)
    expectEveryTickOnce(0)
    expect(await listSleepers()).toHaveLength(SIZE - 6)
  })

  test('if the node that takes over has a clock that is ahead', async () => {
    await start(SIZE, [BEAT])
    const [ahead] = await listSleepers()
    ahead!.worker.clock.stepWall(40_000)
    for (const node of nodes.filter((one) => one !== ahead).slice(3))
      await sim.settle(node.cron.close())
    await sim.run(3_000)
    expect(sim.eventsOf(ahead!, 'clock-skew')).toMatchObject([{ byMs: expect.closeTo(40_000, -2) }])
    expect(1_000 * sim.ticks('beat').at(-1)!).toBeLessThanOrEqual(sim.wallMs)
    expectEveryTickOnce(0)
  })
})

test('a member that newer nodes displace finishes its run, and then stops following', async () => {
  const first = await sim.startNode('n0', { work: 5_000 })
  await sim.settle(first.cron.declare(BEAT, () => {}))
  await sim.put(sim.createNode('admin'), { name: 'work' })
  await sim.settle(first.cron.trigger('work'))
  nodes.push(first)
  await start(2 * SIZE, [BEAT])
  expect(await listMembers()).not.toContain(first)
  await sim.run(5_000)
  expect(sim.eventsOf(first, 'finished')).toMatchObject([{ outcome: 'success' }])
  expect(await listSleepers()).toContain(first)
})

describe('a job for all nodes', () => {
  test('runs on each of them, although it is triggered as soon as it is put', async () => {
    const [{ cron }] = (await start(SIZE, [])) as [CronNode]
    await sim.settle(cron.put({ name: 'work', nodes: 'all' }).then(() => cron.trigger('work')))
    await sim.run(2_000)
    expect(listRunners('work').sort()).toEqual(nodes.map(({ cron }) => cron.node).sort())
  })

  test('is removed only when it has run on each of them', async () => {
    await start(SIZE, [])
    const members = await listMembers()
    for (const node of nodes) if (!members.includes(node)) node.worker.link.distanceMs = 20
    await sim.put(members[0]!, { name: 'work', nodes: 'all', runInMs: 0, removeWhenDone: true })
    await sim.run(5_000)
    expect(new Set(listRunners('work')).size).toBe(SIZE)
    expect(await sim.settle(members[0]!.cron.jobs())).toEqual([])
  })
})

describe('a node that differs from the members', () => {
  test('runs a job that needs its tags', async () => {
    await start(SIZE, [BEAT])
    const [{ cron }] = (await start(1, [BEAT], { tags: { disk: 'ssd' } })) as [CronNode]
    await sim.settle(cron.put({ name: 'work', runInMs: 0, tags: { disk: 'ssd' } }))
    await sim.run(100)
    expect(listRunners('work')).toEqual([cron.node])
  })

  test('runs a job whose handler it adds while it stands by', async () => {
    await start(SIZE, [BEAT])
    const [{ cron, worker }] = (await listSleepers()) as [CronNode]
    cron.handle('late', (run) => sim.record(worker, run, () => {}))
    await sim.put(sim.createNode('admin'), { name: 'late', runInMs: 0 })
    await sim.run(100)
    expect(listRunners('late')).toEqual([cron.node])
  })

  test('has its declaration stored until the last node of its version has left', async () => {
    const [{ cron }] = (await start(SIZE, [BEAT])) as [CronNode]
    const readSchedule = async () => (await sim.settle(cron.jobs()))[0]!.job.schedule
    for (const node of await start(SIZE, [{ ...BEAT, schedule: '@daily' }])) {
      expect(await readSchedule()).toBe('@daily')
      await sim.settle(node.cron.close())
      await sim.run(100)
    }
    expect(await readSchedule()).toBe(BEAT.schedule)
  })
})

test('a job keeps its history until a standby node is the last to withdraw it', async () => {
  await start(SIZE, [BEAT])
  const [last] = await listSleepers()
  const before = (await sim.settle(last!.cron.history('beat'))).at(-1)
  const others = nodes.filter((one) => one !== last)
  last!.worker.link.distanceMs = 100
  await sim.settle(Promise.all(others.map(({ cron }) => cron.withdraw('beat'))))
  await sim.run(3_000)
  expect((await sim.settle(last!.cron.history('beat'))).at(-1)).toEqual(before)
  expectEveryTickOnce(200)
  await sim.settle(last!.cron.withdraw('beat')!)
  expect(await sim.settle(last!.cron.jobs())).toEqual([])
})

test.each(['text', 'null', '{}', '{"node":"x","handlers":5}'])(
  'the standby record %s of another program is ignored',
  async (value) => {
    const [{ cron, worker }] = (await start(1, [BEAT])) as [CronNode]
    await sim.settle(worker.client.kv.put('cron/g/@standby/a/b', value))
    expect(await sim.settle(cron.jobs())).toMatchObject([{ nodes: [cron.node] }])
    await sim.settle(cron.withdraw('beat')!)
    expect(await sim.settle(cron.jobs())).toEqual([])
  },
)

describe('a node has one key', () => {
  const listNodeKeys = async () => (await sim.keys()).filter((key) => /members|@standby/.test(key))

  test('although an earlier registration arrives late', async () => {
    const { cron, worker } = sim.createNode('a')
    const sent = worker.injectFault('Txn', 'arrivesLate')
    await sim.settle(cron.start())
    await sim.settle((await sent)())
    expect(await listNodeKeys()).toEqual(['cron/g/members/a'])
  })

  test('although another client deletes all of them', async () => {
    await start(SIZE, [BEAT])
    const { kv } = sim.worker('neighbour').client
    for (const key of await listNodeKeys()) await sim.settle(kv.delete(key))
    await sim.run(3_000)
    expect(await listNodeKeys()).toHaveLength(SIZE)
    expect(await listSleepers()).toHaveLength(SIZE - 6)
  })
})

test('an emptied store gets back the job that a standby node has put', async () => {
  await start(SIZE, [BEAT])
  await sim.put((await listSleepers())[0]!, { ...BEAT, name: 'work' })
  await sim.run(3_000)
  const [machine] = sim.members.machines
  await sim.members.kill(machine!)
  Object.assign(machine!, { disk: new FaultDisk({ seed: 99 }), databases: new MemoryDatabases() })
  await sim.members.boot(machine!)
  await sim.run(30_000)
  expectEveryTickOnce(0)
  expect(sim.ticks('work')).toEqual(sim.ticks('beat').slice(-sim.ticks('work').length))
  expect(await listMembers()).toHaveLength(5)
})
