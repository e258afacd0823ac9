/** Which tick runs, with jitter and after an outage of all nodes. */

import { describe, expect, test } from '@jest/globals'
import fc from '../../../test/support/fast-check.js'
import type { CronJob } from '../store/job.js'
import { createJobRecord } from '../store/job-record.js'
import type { IndexedJob } from '../store/live-index.js'
import { computeStartMs, createTicks } from '../store/ticks.js'
import { checkMissedTicks } from './catch-up.js'

const BEGIN_MS = Date.UTC(2026, 0, 1)
const HOUR_MS = 3_600_000
const DAY_MS = 24 * HOUR_MS

function indexed(job: Omit<CronJob, 'name'>): IndexedJob {
  const value = createJobRecord({ name: 'work', ...job }, BEGIN_MS)
  const seen = { key: 'work', createRevision: 1, modRevision: 1, lease: 0n }
  return { value, ticks: createTicks(value), ...seen }
}

/** Returns the ticks that a continuously active node runs and misses up to a given time. */
function runTicks(job: IndexedJob, untilMs: number) {
  const started: { tickMs: number; atMs: number }[] = []
  let [lastMs, missed] = [job.value.sinceMs, 0]
  for (let wallMs = lastMs; wallMs <= untilMs;) {
    const due = checkMissedTicks(job, lastMs, wallMs)
    if (typeof due === 'number') {
      if (due <= wallMs) throw new Error(`The decision would repeat forever at ${wallMs}.`)
      wallMs = due
      continue
    }
    lastMs = due.upToMs
    missed += due.missed + (due.tickMs === undefined ? 1 : 0)
    if (due.tickMs !== undefined) started.push({ tickMs: due.tickMs, atMs: wallMs })
  }
  return { started, missed }
}

describe('with jitter', () => {
  test.each([
    ['longer than the grace period', '0 3 * * *', 600_000, 60 * DAY_MS, 60],
    ['as long as the interval', '* * * * *', 60_000, HOUR_MS, 60],
    ['longer than the interval', '* * * * *', 300_000, HOUR_MS, 60],
    ['much longer than the interval', '* * * * * *', HOUR_MS, 600_000, 600],
  ])('%s, every tick runs once, in order', (_what, schedule, jitterMs, forMs, count) => {
    const job = indexed({ schedule, jitterMs })
    const { started, missed } = runTicks(job, BEGIN_MS + forMs + Math.min(jitterMs, 600_000))
    const ticks = started.map(({ tickMs }) => tickMs).filter((ms) => ms <= BEGIN_MS + forMs)
    expect(missed).toBe(0)
    expect(ticks).toHaveLength(count)
    expect(ticks).toEqual([...ticks].sort((a, b) => a - b))
    for (const { tickMs, atMs } of started)
      expect(atMs).toBe(computeStartMs(job.value, job.ticks, tickMs))
  })

  test('runs are spread over the jitter, but start before the next tick', () => {
    const late = (jitterMs: number) => {
      const job = indexed({ schedule: '*/10 * * * *', jitterMs })
      return runTicks(job, BEGIN_MS + DAY_MS).started.map(({ tickMs, atMs }) => atMs - tickMs)
    }
    expect(Math.max(...late(120_000))).toBeGreaterThan(90_000)
    expect(Math.max(...late(120_000))).toBeLessThanOrEqual(120_000)
    expect(Math.max(...late(HOUR_MS))).toBeGreaterThan(450_000)
    expect(Math.max(...late(HOUR_MS))).toBeLessThan(600_000)
  })
})

test('by default, the ticks of the last minute run, or else the latest of the last day', async () => {
  const seconds = fc.oneof(fc.integer({ min: 1, max: 200 }), fc.integer({ min: 1, max: 300_000 }))
  await fc.assert(
    fc.property(seconds, seconds, (everySeconds, downSeconds) => {
      const job = indexed({ schedule: `@every ${everySeconds}s` })
      const wallMs = BEGIN_MS + 1_000 * downSeconds
      const due: number[] = []
      for (
        let ms = job.ticks.previous(wallMs + 1)!;
        ms > BEGIN_MS && due.length < 70;
        ms -= 1_000 * everySeconds
      )
        due.unshift(ms)
      const recent = due.filter((ms) => wallMs - ms <= 60_000)
      const latest = due.slice(-1).filter((ms) => wallMs - ms <= DAY_MS)
      const started: number[] = []
      let next = checkMissedTicks(job, BEGIN_MS, wallMs)
      for (; typeof next !== 'number'; next = checkMissedTicks(job, next.upToMs, wallMs))
        if (next.tickMs !== undefined) started.push(next.tickMs)
      expect(started).toEqual(recent.length > 0 ? recent : latest)
    }),
  )
})

describe('a job that runs once', () => {
  const job = indexed({ runAtMs: BEGIN_MS + HOUR_MS })

  test('runs when a node is available, however late', () => {
    const { sinceMs } = job.value
    const late = checkMissedTicks(job, sinceMs, BEGIN_MS + 30 * DAY_MS)
    expect(late).toMatchObject({ tickMs: BEGIN_MS + HOUR_MS, missed: 0 })
  })

  test('counts as missed with `catchUp: skip` if it is more than graceMs late', () => {
    const strict = indexed({ runAtMs: BEGIN_MS + HOUR_MS, catchUp: 'skip', graceMs: 1_000 })
    const late = checkMissedTicks(strict, BEGIN_MS, BEGIN_MS + HOUR_MS + 1_001)
    expect(late).toMatchObject({ tickMs: undefined, missed: 1 })
  })
})
