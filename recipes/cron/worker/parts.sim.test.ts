/** A job that runs on several nodes finishes the parts of a node that has left. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import {
  type CronNode,
  CronSimulation,
} from '../../../test/support/simulated-cluster/cron-simulation.js'
import { readFindingLines, readFindings } from '../../../test/support/simulated-cluster/findings.js'
import { type CronJob, type CronOptions, Inspector } from '../../index.js'

let sim: CronSimulation
let operator: CronNode

beforeEach(async () => {
  sim = await CronSimulation.start()
})
afterEach(() => sim.stop())

const doctor = () => sim.settle(readFindingLines(operator.worker.client))
const trigger = () => sim.settle(operator.cron.trigger('work'))
const listSuccesses = async () =>
  (await sim.settle(operator.cron.history('work')))
    .flatMap(({ outcome, lane }) => (outcome === 'success' ? lane : []))
    .sort()
    .join('')

/** Starts nodes whose runs take 3 s, and one that cannot run the job. */
async function start(count: number, job: Partial<CronJob>, options: CronOptions = {}) {
  const nodes: CronNode[] = []
  const tags = { role: 'sync' }
  operator = await sim.startNode('operator', { work: 0 })
  for (let i = 0; i < count; i++)
    nodes.push(await sim.startNode(`n${i}`, { work: 3_000 }, { tags, ...options }))
  await sim.put(operator, { name: 'work', nodes: count, recover: 'rerun', tags, ...job })
  return (lane: string) => {
    const { node } = sim.calls.find((call) => call.lane === lane)!
    return nodes.find(({ worker }) => worker.name === node)!
  }
}

describe.each([
  ['is killed', async ({ worker }: CronNode) => sim.kill(worker)],
  ['closes', ({ cron }: CronNode) => sim.settle(cron.close({ drainMs: 0 }))],
])('if a node %s', (_, stop) => {
  test.each(['0', '1', '2', '12'])(
    'each part succeeds once, also after losing %s',
    async (lanes) => {
      const nodeOf = await start(3, {})
      await trigger()
      await sim.run(1_000)
      for (const lane of lanes) await stop(nodeOf(lane))
      await sim.run(20_000)
      expect([await listSuccesses(), await doctor()]).toEqual(['012', []])
      expect(sim.calls.filter(({ startMs, endMs }) => endMs === startMs + 3_000)).toHaveLength(3)
      expect(sim.calls.map(({ node }) => node)).not.toContain('operator')
    },
  )

  test('its buffered runs start, but later ticks run only on the nodes that are left', async () => {
    const job = { schedule: '@every 2s', runsMax: 4, overlap: 'buffer-all' } as const
    const nodeOf = await start(2, job, { concurrency: 1 })
    await sim.until('the first tick', () => sim.calls.length === 2, 5_000)
    await trigger()
    await sim.run(2_500)
    await stop(nodeOf('1'))
    await sim.run(60_000)
    expect(await listSuccesses()).toBe('00000111')
  })

  test.each(['0', '1'])('doctor names the part %s if that is not repeated', async (lane) => {
    const nodeOf = await start(2, { recover: 'mark-lost', historyAgeMs: 20_000 })
    await trigger()
    await sim.run(1_000)
    await stop(nodeOf(lane))
    for (const waitMs of [15_000, 30_000]) {
      await sim.run(waitMs)
      expect(await doctor()).toContainEqual(expect.stringMatching(/last run: (lost|aborted)/))
    }
  })

  test('its retry starts', async () => {
    const job = { recover: 'mark-lost', attemptsMax: 2, backoffMinMs: 20_000 } as const
    const nodeOf = await start(2, { ...job, handlerTimeoutMs: 100 })
    await trigger()
    await sim.run(1_000)
    await stop(nodeOf('1'))
    await sim.run(30_000)
    const attempts = sim.calls.map(({ lane, attempt }) => `${lane}#${attempt}`)
    expect(attempts.sort()).toEqual(['0#1', '0#2', '1#1', '1#2'])
  })

  test("with `nodes: 'all'`, doctor names its part until a later run succeeds", async () => {
    const nodeOf = await start(2, { nodes: 'all' })
    await trigger()
    await sim.run(1_000)
    await stop(nodeOf('n1'))
    await sim.run(15_000)
    expect(await listSuccesses()).toBe('n0')
    expect(await doctor()).toEqual([expect.stringContaining("The part 'n1' of its run")])
    await trigger()
    await sim.run(4_000)
    expect(await doctor()).toEqual([])
  })
})

test('a part that never had a node waits for one, and doctor says so', async () => {
  await start(1, { nodes: 2 })
  await trigger()
  await sim.run(10_000)
  expect(await listSuccesses()).toBe('0')
  expect(await doctor()).toEqual([expect.stringMatching(/part '1'.*Start more instances/)])
  expect(await sim.settle(readFindings(operator.worker.client))).toMatchObject([
    { severity: 'note' },
  ])
  await sim.startNode('late', { work: 0 }, { tags: { role: 'sync' } })
  await sim.run(4_000)
  expect([await listSuccesses(), await doctor()]).toEqual(['01', []])
})

test("a part that had no node for days runs each tick once with catchUp: 'all'", async () => {
  const skip = async (ms: number) => {
    for (const { clock } of sim.workers) clock.stepWall(ms)
    await sim.run(12_000)
  }
  const findNode = await start(2, { schedule: '@daily', catchUp: 'all' })
  await skip(86_400_000)
  await sim.settle(findNode('1').cron.close())
  await skip(3 * 86_400_000)
  const next = sim.createNode('next', { work: 0 }, { tags: { role: 'sync' } })
  next.worker.clock.stepWall(4 * 86_400_000)
  await sim.settle(next.cron.start())
  await sim.run(20_000)
  const runs = sim.calls.map(({ lane, scheduledMs }) => `${lane} ${scheduledMs}`)
  expect([runs.length, new Set(runs).size]).toEqual([8, 8])
})

test("parts that have never run catch up for days with catchUp: 'all'", async () => {
  await start(0, { schedule: '@daily', catchUp: 'all', nodes: 2 })
  const node = sim.createNode('a', { work: 0 }, { tags: { role: 'sync' } })
  for (const { clock } of sim.workers) clock.stepWall(3 * 86_400_000)
  await sim.settle(node.cron.start())
  await sim.run(12_000)
  expect(await listSuccesses()).toBe('000')
})

test.each([
  [1, [2], ['']],
  [1, [2, 3], ['']],
  [2, [1], ['0', '1']],
  [3, [2], ['0', '1', '2']],
  [2, ['all'], ['0', '1']],
] as const)(
  'a due tick for %j nodes runs in its parts after changes to %j',
  async (count, changes, parts) => {
    const job = { name: 'work', schedule: '*/10 * * * * *', tags: { role: 'sync' } }
    const findNode = await start(count, job)
    await sim.run(15_000 - (sim.wallMs % 10_000))
    for (const part of parts) await sim.settle(findNode(part).cron.close())
    await sim.run(10_000)
    const dueMs = sim.wallMs - (sim.wallMs % 10_000)
    for (const nodes of changes) await sim.put(operator, { ...job, nodes })
    for (const name of ['m0', 'm1']) await sim.startNode(name, { work: 0 }, { tags: job.tags })
    await sim.run(4_000)
    const calls = sim.calls.filter(({ scheduledMs }) => scheduledMs === dueMs)
    expect(calls.map(({ lane }) => lane).sort()).toEqual(parts)
  },
)

test('a tick for all nodes that waits for its jitter runs on each, after a change to one', async () => {
  const job = { name: 'work', schedule: '* * * * *', jitterMs: 59_000, tags: { role: 'sync' } }
  await start(2, { ...job, nodes: 'all' })
  await sim.run(120_100 - (sim.wallMs % 60_000))
  const before = sim.calls.length
  await sim.put(operator, job)
  await sim.run(4_000)
  const calls = sim.calls.slice(before).map(({ lane, node }) => `${lane} on ${node}`)
  expect(calls.sort()).toEqual(['n0 on n0', 'n1 on n1'])
})

describe('a part without a counter', () => {
  const job = { name: 'work', schedule: '*/10 * * * * *', nodes: 2, tags: { role: 'sync' } }
  let dueMs: number

  /** Lets a tick come due on a number of nodes, and stops them. */
  async function tick(count: number, options: Partial<CronJob>) {
    await sim.run(10_500 - (sim.wallMs % 10_000))
    dueMs = sim.wallMs + 9_500
    const findNode = await start(count, { ...job, ...options })
    await sim.run(14_000)
    for (let i = 0; i < count; i++) await sim.settle(findNode(String(i)).cron.close())
  }

  /** Returns the parts that have run the tick, and the rows of the others. */
  async function change(options: Partial<CronJob>) {
    await sim.put(operator, { ...job, ...options })
    for (const name of ['m0', 'm1']) await sim.startNode(name, { work: 0 }, { tags: job.tags })
    await sim.run(4_000)
    const calls = sim.calls.filter(({ scheduledMs }) => scheduledMs === dueMs)
    const { dropped } = await sim.settle(new Inspector(operator.worker.client).runs('work'))
    const rows = dropped.map(({ lane, cause }) => `${lane} ${cause}`)
    return [...calls.map(({ lane }) => lane), ...rows].sort()
  }

  test.each<[number, Partial<CronJob>, Partial<CronJob>, string[]]>([
    [0, {}, { schedule: '*/2 * * * * *' }, ['0', '1']],
    [0, {}, { schedule: '@manually' }, ['0 rescheduled', '1 rescheduled']],
    [0, {}, { nodes: 1 }, ['0', '1']],
    [0, { nodes: 1 }, {}, ['']],
    [1, {}, { schedule: '*/2 * * * * *' }, ['0', '1']],
    [1, {}, { schedule: '@manually' }, ['0', '1 rescheduled']],
  ])('handles its tick after %d nodes and a put from %j to %j', async (count, from, to, parts) => {
    await tick(count, from)
    expect(await change(to)).toEqual(parts)
  })

  test('does not repeat a tick if 0.7 has deleted the counter after windowMs', async () => {
    await tick(2, { windowMs: 2_000 })
    const deleted = operator.worker.client.kv.delete('cron/g/states/work@1')
    expect(await sim.settle(deleted)).toBeTruthy()
    expect(await change({ schedule: '*/2 * * * * *' })).toEqual(['0', '1', '1 late'])
  })

  test('does not repeat the ticks since a change, once catchUp has no window', async () => {
    await tick(0, {})
    const daily = { ...job, schedule: '@daily', catchUp: 'all' } as const
    const skipDays = async (days: number) => {
      for (const { clock } of sim.workers) clock.stepWall(days * 86_400_000)
      await sim.run(12_000)
    }
    await change({ ...daily, windowMs: 86_400_000 })
    await skipDays(1)
    await sim.settle(operator.cron.pause({ job: 'work' }))
    await skipDays(2)
    await sim.put(operator, daily)
    await sim.settle(operator.worker.client.kv.delete('cron/g/states/work@1'))
    await sim.settle(operator.cron.resume({ job: 'work' }))
    await sim.run(4_000)
    expect(sim.calls.map(({ lane }) => lane).sort()).toEqual(['0', '1'])
  })
})
