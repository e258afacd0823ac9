/** Overlap policies for ticks that are due during a run, and catch-up policies for missed ticks. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import {
  type CronNode,
  CronSimulation,
  type HandlerCall,
} from '../../../test/support/simulated-cluster/cron-simulation.js'
import type { CronJob } from '../../index.js'

const EVERY_SECOND = '* * * * * *'

let sim: CronSimulation
let node: CronNode

beforeEach(async () => {
  sim = await CronSimulation.start()
})
afterEach(() => sim.stop())

/** For ten seconds, schedules a job every second. Each run takes `ms` milliseconds. */
async function runSlowJob(job: Partial<CronJob>, ms = 2_500): Promise<readonly HandlerCall[]> {
  node = await sim.startNode('a', { slow: ms })
  await sim.put(node, { name: 'slow', schedule: EVERY_SECOND, ...job })
  await sim.run(10_500)
  return sim.calls
}

/** Returns the highest number of concurrent runs. */
function countConcurrent(calls: readonly HandlerCall[]): number {
  const at = (ms: number) =>
    calls.filter(({ startMs, endMs = Number.POSITIVE_INFINITY }) => startMs <= ms && ms < endMs)
  return Math.max(...calls.map(({ startMs }) => at(startMs).length))
}

const outcomes = async () =>
  (await sim.settle(node.cron.history('slow'))).map(({ outcome }) => outcome)

describe('a tick that is due during a run', () => {
  test('does not run with `skip`, and is reported', async () => {
    const calls = await runSlowJob({})
    expect(countConcurrent(calls)).toBe(1)
    const [first] = sim.ticks('slow')
    expect(sim.ticks('slow').map((tick) => tick - first!)).toEqual([0, 3, 6, 9])
    const skipped = node.reported.filter(({ name }) => name === 'skipped')
    expect(skipped.length).toBeGreaterThanOrEqual(6)
    const [{ counters }] = (await sim.settle(node.cron.jobs())) as [never]
    expect((counters as Record<string, { skipped: number }>)['']!.skipped).toBe(skipped.length)
  })

  test('waits with `buffer-one` unless another tick is waiting, and runs when the run has ended', async () => {
    const calls = await runSlowJob({ overlap: 'buffer-one' })
    expect(countConcurrent(calls)).toBe(1)
    for (const [i, { startMs }] of calls.slice(1).entries())
      expect(startMs - calls[i]!.endMs!).toBeLessThan(50)
  })

  test('waits behind earlier ones with `buffer-all`', async () => {
    await runSlowJob({ overlap: 'buffer-all', runsMax: 4 })
    const [first] = sim.ticks('slow')
    expect(sim.ticks('slow').map((tick) => tick - first!)).toEqual([0, 1, 2, 3])
    expect(countConcurrent(sim.calls)).toBe(1)
  })

  test('aborts the active run with `cancel-other`, and then runs', async () => {
    const calls = await runSlowJob({ overlap: 'cancel-other' })
    expect(countConcurrent(calls)).toBe(1)
    expect(calls.length).toBeGreaterThanOrEqual(9)
    expect(calls[0]!.endMs! - calls[0]!.startMs).toBeLessThan(1_200)
    expect(await outcomes()).toContain('cancelled')
  })

  test('immediately takes the claim away from the active run with `terminate-other`', async () => {
    const calls = await runSlowJob({ overlap: 'terminate-other' })
    expect(calls.length).toBeGreaterThanOrEqual(9)
    expect(calls[0]!.context.held).toBe(false)
    const { client } = node.worker
    const guarded = client.txn().if(...calls[0]!.context.guard())
    expect((await sim.settle(guarded.commit())).succeeded).toBe(false)
    expect(await outcomes()).toContain('terminated')
  })

  test('runs immediately with `allow`', async () => {
    expect(countConcurrent(await runSlowJob({ overlap: 'allow' }))).toBe(3)
  })
})

describe('if no node ran some ticks in time', () => {
  /** Stores a job that is due every ten seconds, and starts a node only after a minute. */
  async function startLate(job: Partial<CronJob>, delayMs = 60_000): Promise<number[]> {
    const admin = sim.createNode('admin')
    await sim.put(admin, { name: 'late', schedule: '*/10 * * * * *', ...job })
    await sim.run(delayMs)
    node = await sim.startNode('a', { late: 100 })
    await sim.run(3_000)
    return sim.ticks('late')
  }
  const missed = () =>
    node.reported
      .filter(({ name }) => name === 'missed')
      .reduce((sum, { event }) => sum + (event as { count: number }).count, 0)

  test('`skip` runs only the latest one', async () => {
    expect(await startLate({ catchUp: 'skip' })).toHaveLength(1)
    expect(missed()).toBe(5)
  })

  test('`skip` runs none if even the latest one is more than graceMs late', async () => {
    expect(await startLate({ schedule: '0 0 * * * *', graceMs: 1_000 }, 3_700_000)).toEqual([])
    expect(missed()).toBe(1)
  })

  test('`one` runs the latest one if it is at most windowMs late', async () => {
    const ticks = await startLate({ schedule: '0 0 * * * *', catchUp: 'one' }, 3 * 3_600_000)
    expect(ticks).toHaveLength(1)
    expect(missed()).toBe(2)
  })

  test('`all` runs all of them, one at a time, oldest first', async () => {
    const ticks = await startLate({ catchUp: 'all' })
    expect(ticks).toHaveLength(6)
    expect(ticks).toEqual([...ticks].sort((a, b) => a - b))
    expect(countConcurrent(sim.calls)).toBe(1)
    expect(missed()).toBe(0)
  })

  test('`all` runs at most the latest catchUpMax', async () => {
    expect(await startLate({ catchUp: 'all', catchUpMax: 2 })).toHaveLength(2)
    expect(missed()).toBe(4)
  })

  test('`all` does not run those that are more than windowMs late', async () => {
    expect(await startLate({ catchUp: 'all', windowMs: 25_000 })).toHaveLength(3)
  })
})
