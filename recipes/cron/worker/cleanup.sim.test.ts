/** History, finished jobs and the counters of departed nodes do not stay forever. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import { CronSimulation } from '../../../test/support/simulated-cluster/cron-simulation.js'
import type { CronJob } from '../../index.js'

let sim: CronSimulation

beforeEach(async () => {
  sim = await CronSimulation.start()
})
afterEach(() => sim.stop())

const keysOf = async (kind: string) =>
  (await sim.keys()).filter(
    (key) =>
      key.startsWith(`cron/g/${kind}`) && !(kind === 'history' && key.includes('/standing/')),
  )

describe('history past its age', () => {
  const ONCE = { name: 'work', runInMs: 0, historyAgeMs: 10_000 }

  test.each<[string, CronJob]>([
    ['has run once', ONCE],
    ['was due decades before its run', { name: 'work', runAtMs: 1_000, historyAgeMs: 10_000 }],
    [
      'has reached runsMax',
      { name: 'work', schedule: '@every 10ms', runsMax: 50, historyAgeMs: 10_000 },
    ],
  ])('is deleted, and no sooner, for a job that %s', async (_what, job) => {
    await sim.put(await sim.startNode('a', { work: 0 }), job)
    await sim.run(9_000)
    expect(await keysOf('history')).toHaveLength(sim.calls.length)
    await sim.run(5_000)
    expect(sim.calls).not.toEqual([])
    expect(await keysOf('history')).toEqual([])
  })

  test('is deleted by a later node, even one without the handler', async () => {
    const a = await sim.startNode('a', { work: 0 })
    await sim.put(a, ONCE)
    await sim.run(1_000)
    await sim.settle(a.cron.close())
    await sim.startNode('b')
    await sim.run(5_000)
    expect(await keysOf('history')).toHaveLength(1)
    await sim.run(6_000)
    expect(await keysOf('history')).toEqual([])
  })

  test('is deleted when a put shortens the age', async () => {
    const a = await sim.startNode('a', { work: 0 })
    await sim.put(a, { name: 'work', runInMs: 0 })
    await sim.run(20_000)
    await sim.put(a, ONCE)
    await sim.run(1_000)
    expect(await keysOf('history')).toEqual([])
  })

  test('is deleted after a failed attempt to delete it', async () => {
    const a = await sim.startNode('a', { work: 0 })
    await sim.put(a, ONCE)
    await sim.run(1_000)
    void a.worker.injectFault('Txn', 'refused')
    await sim.run(20_000)
    expect(sim.eventsOf(a, 'error')).toMatchObject([{ code: 'no-space' }])
    expect(await keysOf('history')).toEqual([])
  })
})

test('a full history keeps the runs that ended last, whatever their scheduled times', async () => {
  const a = await sim.startNode('a', { work: 0 })
  await sim.put(a, { name: 'work', schedule: '0 0 1 1 *', historyMax: 5 })
  for (let i = 0; i < 5; i++) await sim.settle(a.cron.trigger('work'))
  await sim.run(1_000)
  await sim.settle(a.cron.backfill('work', Date.UTC(2001, 0), Date.UTC(2006, 0)))
  await sim.run(1_000)
  const runs = await sim.settle(a.cron.history('work'))
  expect(runs.map(({ cause }) => cause)).toEqual(Array(5).fill('backfill'))
})

describe('a job with removeWhenDone', () => {
  const JOB = { name: 'work', runInMs: 1_000, removeWhenDone: true, historyAgeMs: 10_000 }

  test.each([1, 2, 'all'] as const)('on %s nodes leaves no key after its runs', async (nodes) => {
    const a = await sim.startNode('a', { work: 0, next: 0 })
    await sim.startNode('b', { work: 1_000 })
    await sim.put(a, { name: 'next', after: { job: 'work' }, overlap: 'buffer-all' })
    await sim.put(a, { ...JOB, nodes })
    await sim.run(3_000)
    expect(sim.ticks('work')).toHaveLength(nodes === 1 ? 1 : 2)
    expect(sim.ticks('next')).toEqual(sim.ticks('work'))
    expect((await keysOf('')).filter((key) => !/members|\/next/.test(key))).toEqual([])
  })

  test('stays through its retries, and after a failure until its history expires', async () => {
    const a = sim.createNode('a')
    a.cron.handle('work', () => Promise.reject(new Error('no paper')))
    await sim.settle(a.cron.start())
    await sim.put(a, { ...JOB, attemptsMax: 2 })
    await sim.run(9_000)
    expect(await sim.settle(a.cron.history('work'))).toMatchObject([{ attempt: 2 }])
    await sim.run(5_000)
    expect(await sim.keys()).toEqual(['cron/g/members/a'])
  })

  test('that was missed stays for historyAgeMs, so that it can be triggered', async () => {
    const a = await sim.startNode('a', { work: 0 })
    await sim.put(a, { ...JOB, catchUp: 'skip', graceMs: 100 })
    await sim.settle(a.cron.pause())
    await sim.run(2_000)
    await sim.settle(a.cron.resume())
    await sim.run(5_000)
    expect(await keysOf('jobs')).toHaveLength(1)
    await sim.run(6_000)
    expect(await keysOf('jobs')).toEqual([])
  })

  test.each(['put', 'trigger'])('is not removed if a %s overtakes the removal', async (call) => {
    const a = await sim.startNode('a', { work: 0 })
    const admin = sim.createNode('admin').cron
    await sim.put(a, JOB)
    const holdNext = () => a.worker.injectFault('Txn', 'held')
    const reading = new Promise<() => Promise<void>>((resolve) =>
      a.cron.on('finished', () => sim.calls.length === 1 && resolve(holdNext())),
    )
    const read = await sim.settle(reading)
    const [send] = await sim.settle(Promise.all([holdNext(), read()]))
    await sim.settle(a.cron.close({ drainMs: 0 }))
    if (call === 'trigger') await sim.settle(admin.trigger('work'))
    else await sim.settle(admin.put({ name: 'work', schedule: '@yearly' }))
    await send()
    await sim.run(100)
    await sim.startNode('b', { work: 0 })
    await sim.run(2_000)
    expect(sim.calls).toHaveLength(call === 'trigger' ? 2 : 1)
    expect(await keysOf('jobs')).toHaveLength(call === 'trigger' ? 0 : 1)
  })

  test('must run only once', async () => {
    const job = { name: 'work', schedule: '@daily', removeWhenDone: true }
    expect((await sim.failure(sim.createNode('a').cron.put(job))).code).toBe('invalid-argument')
  })
})

test("the counter of a departed node is deleted after windowMs with `nodes: 'all'`", async () => {
  const a = await sim.startNode('a', { work: 0 })
  const b = await sim.startNode('b', { work: 0 })
  await sim.put(a, {
    name: 'work',
    schedule: '@every 2s',
    nodes: 'all',
    windowMs: 5_000,
    runsMax: 1,
  })
  await sim.run(3_000)
  await sim.settle(b.cron.close())
  await sim.run(6_000)
  expect(await keysOf('states')).toEqual(['cron/g/states/work@a'])
})
