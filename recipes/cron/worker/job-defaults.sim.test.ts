/** What a job does by default after downtime, on a second trigger, and with only a backoff. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import { CronSimulation } from '../../../test/support/simulated-cluster/cron-simulation.js'
import type { CronJob, TriggerOptions } from '../../index.js'

let sim: CronSimulation

beforeEach(async () => {
  sim = await CronSimulation.start()
})
afterEach(() => sim.stop())

describe('a tick that is two minutes late', () => {
  async function countRuns(options: Partial<CronJob>, isPaused = false): Promise<number> {
    const admin = sim.createNode('admin')
    const schedule = `@at ${new Date(sim.wallMs + 5_000).toISOString()}`
    await sim.put(admin, { name: 'backup', schedule, ...options })
    if (isPaused) await sim.settle(admin.cron.pause({ job: 'backup' }))
    await sim.run(125_000)
    await sim.settle(admin.cron.resume({ job: 'backup' }))
    await sim.startNode('a', { backup: 0 })
    await sim.run(3_000)
    return sim.calls.length
  }

  test.each<[Partial<CronJob>, number]>([
    [{}, 1],
    [{ windowMs: 180_000 }, 1],
    [{ windowMs: 90_000 }, 0],
    [{ catchUp: 'skip' }, 0],
    [{ graceMs: 90_000 }, 0],
    [{ catchUp: 'all', windowMs: 60_000 }, 0],
  ])('with %j runs %i times', async (options, count) => {
    expect(await countRuns(options)).toBe(count)
  })

  test('does not run after the endMs of its job', async () => {
    expect(await countRuns({ endMs: sim.wallMs + 60_000 })).toBe(0)
  })

  test('runs after a pause, if it is the only one', async () => {
    expect(await countRuns({}, true)).toBe(1)
  })
})

test('up to 100 runs from `after` wait for an earlier run', async () => {
  const node = await sim.startNode('a', { load: 0, index: 60_000 })
  await sim.put(node, { name: 'load' })
  await sim.put(node, { name: 'index', after: { job: 'load' } })
  await sim.settle(Promise.all(Array.from({ length: 103 }, () => node.cron.trigger('load'))))
  await sim.run(2_000)
  expect((await sim.settle(node.cron.jobs()))[0]!.waiting).toBe(100)
  expect(sim.eventsOf(node, 'skipped')).toHaveLength(2)
})

describe('triggers during a run', () => {
  async function listData(count: number, job: Partial<CronJob>, call: TriggerOptions = {}) {
    const node = await sim.startNode('a', { export: 100 })
    await sim.put(node, { name: 'export', ...job })
    const trigger = (_: unknown, data: number) => node.cron.trigger('export', { data, ...call })
    await sim.settle(Promise.all(Array.from({ length: count }, trigger)))
    await sim.run(1_000 + 200 * count)
    for (const [i, { startMs }] of sim.calls.entries())
      expect(startMs).toBeGreaterThanOrEqual(sim.calls[i - 1]?.endMs ?? 0)
    return sim.calls.map(({ context }) => context.data)
  }

  test('wait their turn with their data, also beyond the limit for ticks', async () => {
    const data = await listData(110, {})
    expect([data.length, new Set(data).size]).toEqual([110, 110])
  })

  test.each<[Partial<CronJob>, TriggerOptions]>([
    [{ overlap: 'skip' }, {}],
    [{}, { overlap: 'skip' }],
  ])('are skipped if the job has %j and the call %j', async (job, call) => {
    expect(await listData(2, job, call)).toHaveLength(1)
  })

  test('run before a job with removeWhenDone is removed', async () => {
    const node = await sim.startNode('a', { mail: 2_000 })
    await sim.put(node, { name: 'mail', runInMs: 0, removeWhenDone: true })
    await sim.until('the run', () => sim.calls.length === 1)
    await sim.settle(node.cron.trigger('mail'))
    await sim.run(6_000)
    expect(sim.calls).toHaveLength(2)
  })
})

test.each<[Partial<CronJob>, number]>([
  [{ backoffMinMs: 10 }, 5],
  [{ backoffMaxMs: 10 }, 5],
  [{ backoffMaxMs: 10, attemptsMax: 20 }, 20],
])('a job with %j fails after %i attempts', async (options, attempt) => {
  const cron = sim.createUnheardCron('a').handle('report', () => Promise.reject('no ink'))
  await sim.settle(cron.put({ name: 'report', ...options }))
  await sim.settle(cron.start())
  await sim.settle(cron.trigger('report'))
  await sim.run(5_000)
  expect(await sim.settle(cron.history('report'))).toMatchObject([{ outcome: 'failure', attempt }])
})

test('the data of a job or a trigger is refused if JSON would lose a part of it', async () => {
  const cron = sim.createUnheardCron('a')
  const data = { to: new Set(['ann']) }
  await expect(cron.put({ name: 'j', data })).rejects.toThrow('Set at data.to')
  await expect(cron.trigger('j', { data })).rejects.toThrow('Set at data.to')
  await expect(cron.backfill('j', 0, 1, { data })).rejects.toThrow('Set at data.to')
})
