/** Which ticks of a job are due after its times, bounds or other options have changed. */

import { afterAll, beforeAll, describe, expect, test } from '@jest/globals'
import {
  type CronNode,
  CronSimulation,
} from '../../../test/support/simulated-cluster/cron-simulation.js'
import type { CronJob } from '../../index.js'

const EVERY_SECOND = '* * * * * *'
const NEW_YEAR = '0 0 0 1 1 *'
/** Returns a schedule that runs once a minute, and whose last tick was `seconds` before `atMs`. */
const secondsAgo = (atMs: number, seconds: number) =>
  `${new Date(atMs - 1_000 * seconds).getUTCSeconds()} * * * * *`

type Times = Omit<CronJob, 'name'>

interface Change {
  readonly name: string
  readonly before: Times | ((atMs: number) => Times)
  /** What to do between the two puts. */
  readonly between?: (node: CronNode, name: string) => Promise<unknown>
  readonly after: (atMs: number) => Times
  /** Ticks that must run in the five seconds after the change, in seconds relative to it. */
  readonly ticks: readonly number[]
}

const NONE: number[] = []
const NEXT_FIVE = [1, 2, 3, 4, 5]

/** Each job runs for at most three seconds, and is changed ten seconds later. */
const CHANGES: readonly Change[] = [
  {
    name: 'another schedule, whose last tick was before the change',
    before: { schedule: EVERY_SECOND, endMs: 0 },
    after: (atMs) => ({ schedule: secondsAgo(atMs, 3) }),
    ticks: NONE,
  },
  {
    name: 'another schedule, with catchUp all',
    before: { schedule: EVERY_SECOND, endMs: 0 },
    after: () => ({ schedule: '*/1 * * * * *', catchUp: 'all' }),
    ticks: NEXT_FIVE,
  },
  {
    name: 'another interval',
    before: { schedule: '@every 1s', endMs: 0 },
    after: () => ({ schedule: '@every 500ms', catchUp: 'all', overlap: 'buffer-all' }),
    ticks: [0.5, 1, 1.5, 2, 2.5, 3, 3.5, 4, 4.5, 5],
  },
  {
    name: 'another time zone',
    before: { schedule: EVERY_SECOND, endMs: 0, catchUp: 'all' },
    after: () => ({ schedule: EVERY_SECOND, timeZone: 'Asia/Tokyo', catchUp: 'all' }),
    ticks: NEXT_FIVE,
  },
  {
    name: 'a later end, set after the old one has passed',
    before: { schedule: EVERY_SECOND, endMs: 0, catchUp: 'all' },
    after: () => ({ schedule: EVERY_SECOND, catchUp: 'all' }),
    ticks: NEXT_FIVE,
  },
  {
    name: 'an earlier start',
    before: (atMs) => ({ schedule: EVERY_SECOND, startMs: atMs + 60_000, catchUp: 'all' }),
    after: (atMs) => ({ schedule: EVERY_SECOND, startMs: atMs - 8_000, catchUp: 'all' }),
    ticks: NEXT_FIVE,
  },
  {
    name: 'a later start',
    before: { schedule: EVERY_SECOND, endMs: 0 },
    after: (atMs) => ({ schedule: EVERY_SECOND, startMs: atMs + 3_000 }),
    ticks: [3, 4, 5],
  },
  {
    name: 'a higher runsMax, set after the last run',
    before: { schedule: EVERY_SECOND, runsMax: 2, catchUp: 'all' },
    after: () => ({ schedule: EVERY_SECOND, runsMax: 5, catchUp: 'all' }),
    ticks: [1, 2, 3],
  },
  {
    name: 'more nodes, with new lanes',
    before: { schedule: EVERY_SECOND, endMs: 0, catchUp: 'all' },
    after: () => ({ schedule: EVERY_SECOND, nodes: 2, catchUp: 'all' }),
    ticks: NEXT_FIVE,
  },
  {
    name: 'a one-time run in the past, before the last tick',
    before: { schedule: EVERY_SECOND, endMs: 0 },
    after: (atMs) => ({ runAtMs: atMs - 13_000 }),
    ticks: [-13],
  },
  {
    name: 'a one-time run, then another one in the past',
    before: (atMs) => ({ runAtMs: atMs - 12_000 }),
    after: (atMs) => ({ runAtMs: atMs - 14_000 }),
    ticks: [-14],
  },
  {
    name: 'a one-time run, then another one in the future',
    before: (atMs) => ({ runAtMs: atMs - 12_000 }),
    after: (atMs) => ({ runAtMs: atMs + 2_000 }),
    ticks: [2],
  },
  {
    name: 'a one-time run, then the same one with other data and bounds',
    before: (atMs) => ({ runAtMs: atMs - 12_000 }),
    after: (atMs) => ({ runAtMs: atMs - 12_000, data: 1, endMs: atMs + 9_000, runsMax: 9 }),
    ticks: NONE,
  },
  {
    name: 'a one-time run, then a schedule, then the same one-time run',
    before: (atMs) => ({ runAtMs: atMs - 12_000 }),
    between: (node, name) => node.cron.put({ name, schedule: NEW_YEAR }),
    after: (atMs) => ({ runAtMs: atMs - 12_000 }),
    ticks: [-12],
  },
  {
    name: 'a one-time run, then a delay',
    before: (atMs) => ({ runAtMs: atMs - 12_000 }),
    after: () => ({ runInMs: 2_000 }),
    ticks: [2],
  },
  {
    name: 'a delay that has passed, then another one',
    before: { runInMs: 1_000 },
    after: () => ({ runInMs: 2_000 }),
    ticks: NONE,
  },
  {
    name: 'a one-time run, then a schedule',
    before: (atMs) => ({ runAtMs: atMs - 12_000 }),
    after: () => ({ schedule: EVERY_SECOND, catchUp: 'all' }),
    ticks: NEXT_FIVE,
  },
  {
    name: 'a pause, then a one-time run',
    before: { schedule: EVERY_SECOND, endMs: 0 },
    between: async (node, job) => {
      await node.cron.pause({ job })
      await node.cron.resume({ job })
    },
    after: (atMs) => ({ runAtMs: atMs - 5_000 }),
    ticks: [-5],
  },
  {
    name: 'a removal, then the same schedule again',
    before: { schedule: EVERY_SECOND, catchUp: 'all', endMs: 0 },
    between: (node, name) => node.cron.remove(name),
    after: () => ({ schedule: EVERY_SECOND, catchUp: 'all' }),
    ticks: NEXT_FIVE,
  },
  {
    name: 'a removal, then the same one-time run again',
    before: (atMs) => ({ runAtMs: atMs - 12_000 }),
    between: (node, name) => node.cron.remove(name),
    after: (atMs) => ({ runAtMs: atMs - 12_000 }),
    ticks: [-12],
  },
]

let sim: CronSimulation
let node: CronNode
let atMs: number

const nameOf = (i: number) => `job-${i}`
const seconds = (name: string, since: number) =>
  sim.calls
    .slice(since)
    .filter(({ job }) => job === name)
    .map(({ scheduledMs }) => (scheduledMs - atMs) / 1_000)

beforeAll(async () => {
  sim = await CronSimulation.start()
  const handlers = Object.fromEntries(CHANGES.map((_, i) => [nameOf(i), 0]))
  node = await sim.startNode('a', handlers)
  await sim.startNode('b', handlers)
  const startMs = 1_000 * Math.ceil(sim.wallMs / 1_000) + 1_000
  atMs = startMs + 13_000
  await sim.run(startMs - sim.wallMs - 500)
  for (const [i, { before }] of CHANGES.entries()) {
    const times = typeof before === 'function' ? before(atMs) : before
    const bounded = times.endMs === 0 ? { ...times, endMs: startMs + 3_000 } : times
    await sim.put(node, { name: nameOf(i), ...bounded })
  }
  await sim.run(atMs - sim.wallMs)
})
afterAll(() => sim.stop())

describe('a job runs only at the expected ticks after this change:', () => {
  let since: number

  beforeAll(async () => {
    since = sim.calls.length
    for (const [i, { between }] of CHANGES.entries())
      if (between !== undefined) await sim.settle(between(node, nameOf(i)))
    for (const [i, { after }] of CHANGES.entries())
      await sim.put(node, { name: nameOf(i), ...after(atMs) })
    await sim.run(atMs + 5_400 - sim.wallMs)
  })

  test.each(CHANGES.map((change, i) => [change.name, i, change] as const))(
    '%s',
    (_what, i, { ticks, before }) => {
      const isLater = typeof before === 'function' && before(atMs).startMs !== undefined
      if (!isLater)
        expect(sim.calls.slice(0, since).some(({ job }) => job === nameOf(i))).toBe(true)
      expect([...new Set(seconds(nameOf(i), since))]).toEqual(ticks)
    },
  )
})

describe('a job stored by the first release', () => {
  /** Stores a job as the first release did, without recording which put set its schedule. */
  const store = (name: string, job: object) =>
    sim.settle(node.worker.client.kv.put(`cron/g/jobs/${name}`, JSON.stringify({ name, ...job })))

  test('runs each tick after its schedule change exactly once', async () => {
    const name = nameOf(0)
    const from = sim.calls.length
    const nowMs = 1_000 * Math.ceil(sim.wallMs / 1_000)
    await store(name, { schedule: EVERY_SECOND, catchUp: 'all', sinceMs: sim.wallMs })
    await sim.run(nowMs + 2_900 - sim.wallMs)
    expect(seconds(name, from).map((one) => one + (atMs - nowMs) / 1_000)).toEqual([0, 1, 2])
    // Putting the same job again leaves the record unchanged; putting it with other data keeps its
    // due ticks.
    const same = { name, schedule: EVERY_SECOND, catchUp: 'all', windowMs: 86_400_000 } as const
    expect(await sim.put(node, same)).toBe(false)
    expect(await sim.put(node, { name, schedule: EVERY_SECOND, data: 1 })).toBe(true)
    await sim.run(3_000)
    expect(seconds(name, from)).toHaveLength(6)
    expect(new Set(seconds(name, from)).size).toBe(6)
  })
})
