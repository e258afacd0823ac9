/** Groups with many members, and nodes with many declared jobs. */

import { afterEach, beforeEach, describe, expect, jest, test } from '@jest/globals'
import {
  type CronNode,
  CronSimulation,
} from '../../../test/support/simulated-cluster/cron-simulation.js'
import { Placement } from '../store/placement.js'

/** A node with a limit on its runs never stands by. */
const MEMBER = { ttlSeconds: 600, concurrency: 10 }

let sim: CronSimulation

beforeEach(async () => {
  sim = await CronSimulation.start()
})
afterEach(() => sim.stop())

/** Returns the number and the size of the changes that each node receives because of `work`. */
async function measure(work: () => Promise<unknown>) {
  const cost = { writes: 0, bytes: 0 }
  const watcher = sim.worker(`observer-${sim.workers.length}`).client.watch({ all: true })
  for (const type of ['put', 'delete'] as const)
    watcher.on(type, ({ kv }) => {
      cost.writes++
      cost.bytes += kv.key.length + kv.value.length
    })
  await sim.settle(watcher.created)
  await work()
  await sim.run(5_000)
  watcher.close()
  return cost
}

describe('in a large group', () => {
  async function startNodes(count: number) {
    const nodes: CronNode[] = []
    for (let i = 0; i < count; i++) {
      nodes.push(await sim.startNode(`n${i}`, {}, MEMBER))
      await sim.run(200)
    }
    await sim.run(11_000)
    return nodes
  }

  async function replace({ cron }: CronNode) {
    await sim.settle(cron.close())
    await sim.startNode(`next-${cron.node}`, {}, MEMBER)
  }

  test('replacing one of 40 nodes takes at most 20 writes', async () => {
    for (const node of (await startNodes(40)).slice(0, 3))
      expect((await measure(() => replace(node))).writes).toBeLessThanOrEqual(20)
  })

  test.each([40_000, -4_000])(
    'a clock that is off by %d ms stays known through a deploy',
    async (byMs) => {
      const nodes = await startNodes(12)
      const wrong = sim.createNode('wrong', {}, MEMBER)
      wrong.worker.clock.stepWall(byMs)
      await sim.settle(wrong.cron.start())
      for (const node of nodes) {
        await sim.run(6_000)
        await replace(node)
      }
      await sim.run(2_000)
      expect(sim.eventsOf(wrong, 'clock-skew')).toEqual([
        { node: 'wrong', byMs: expect.closeTo(byMs, -2) },
      ])
      expect(nodes.flatMap((node) => sim.eventsOf(node, 'clock-skew'))).toEqual([])
    },
  )
})

describe('a node that declares jobs one after the other', () => {
  async function declare({ cron }: CronNode, count: number, schedule = '@yearly', from = 0) {
    const declareAll = async () => {
      for (let i = from; i < from + count; i++)
        await cron.declare({ name: `job-${i}`, schedule }, () => {})
    }
    await sim.settle(declareAll())
  }
  const listMemberKeys = async () => (await sim.keys()).filter((key) => key.includes('/members/'))

  test('writes bytes in proportion to their number, and ends with one key', async () => {
    const few = await measure(() => declare(sim.createNode('a', {}, { prefix: 'x' }), 20))
    const many = await measure(() => declare(sim.createNode('b', {}, { prefix: 'y' }), 200))
    expect(many.bytes / few.bytes).toBeLessThanOrEqual(12)
    expect(await listMemberKeys()).toEqual(['x/g/members/a', 'y/g/members/b'])
  })

  test('takes two requests for each, and does not examine the others again', async () => {
    const node = sim.createNode('a')
    await declare(node, 100)
    const assign = jest.spyOn(Placement.prototype, 'assign')
    const before = node.worker.calls.get('Txn')!
    await declare(node, 100, '@yearly', 100)
    expect(node.worker.calls.get('Txn')! - before).toBeLessThanOrEqual(202)
    expect(assign.mock.calls.length).toBeLessThan(1_000)
    assign.mockRestore()
  })

  test('runs at once a waiting job that names one of them as its handler', async () => {
    const node = sim.createNode('a')
    await declare(node, 20)
    await sim.put(node, { name: 'other', handler: 'job-20', runInMs: 0 })
    await sim.run(5_000)
    await declare(node, 1, '@yearly', 20)
    await sim.run(100)
    expect(await sim.settle(node.cron.history('other'))).toHaveLength(1)
  })

  test('has them respected at once, and only until it leaves', async () => {
    const [old, next] = [sim.createNode('old'), sim.createNode('next')]
    const readJobs = async () => {
      await sim.run(300)
      const jobs = await sim.settle(old.cron.jobs())
      return jobs.map(({ job, nodes }) => `${job.schedule} on ${nodes.toSorted()}`)
    }
    await declare(old, 20)
    await declare(next, 20, '@monthly')
    expect(await readJobs()).toEqual(Array(20).fill('@monthly on next,old'))
    await sim.settle(next.cron.close())
    expect(await readJobs()).toEqual(Array(20).fill('@yearly on old'))
  })

  test('does not pass them on to a later process with its name', async () => {
    const first = sim.createNode('a')
    await declare(first, 20)
    sim.kill(first.worker)
    const { cron } = await sim.startNode('restarted', {}, { node: 'a' })
    expect((await sim.settle(cron.jobs())).flatMap(({ nodes }) => nodes)).toEqual([])
  })

  test.each(['refused', 'answerLost', 'arrivesLate'] as const)(
    'recovers from the fault %s',
    async (fault) => {
      const node = sim.createNode('a')
      await declare(node, 20)
      await sim.run(200)
      const sent = node.worker.injectFault('Txn', fault)
      await declare(node, 1, '@yearly', 20)
      await sim.run(5_000)
      await sim.settle((await sent)())
      expect(await listMemberKeys()).toEqual(['cron/g/members/a'])
      expect((await sim.settle(node.cron.jobs())).flatMap(({ nodes }) => nodes)).toHaveLength(21)
    },
  )
})

describe('on a slow cluster', () => {
  test.each([1_300, 4_000])('members that hear %i ms late write nothing unasked', async (ms) => {
    const start = (name: string) => {
      const { worker, cron } = sim.createNode(name, {}, MEMBER)
      worker.link.distanceMs = ms
      void cron.start()
      return sim.run(12_000)
    }
    for (let i = 0; i < 12; i++) await start(`n${i}`)
    await sim.run(10_000)
    const { writes } = await measure(async () => {
      for (let i = 0; i < 3; i++) await start(`new${i}`)
    })
    // A node takes three writes to join, and up to five to compare clocks.
    expect(writes).toBeLessThanOrEqual(3 * 8)
  })

  test('a clock that is ahead by more than the delay is still noticed', async () => {
    const nodes = ['wrong', 'b', 'c'].map((name) => sim.createNode(name, {}, MEMBER))
    nodes[0]!.worker.clock.stepWall(10_000)
    for (const { worker, cron } of nodes) {
      worker.link.distanceMs = 1_300
      void cron.start()
      await sim.run(60_000)
    }
    expect(sim.eventsOf(nodes[0]!, 'clock-skew').at(-1)!.byMs).toBeGreaterThan(7_000)
  })
})
