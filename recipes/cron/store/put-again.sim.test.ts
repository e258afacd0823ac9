/** A job that runs once is put again before, during and after its run. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import { CronSimulation } from '../../../test/support/simulated-cluster/cron-simulation.js'
import type { Cron, CronJob, CronOptions } from '../../index.js'

let sim: CronSimulation
let ran: unknown[]

beforeEach(async () => {
  sim = await CronSimulation.start()
  ran = []
})
afterEach(() => sim.stop())

/** Starts a node whose runs take 500 ms. */
async function start(options?: CronOptions): Promise<Cron> {
  const cron = sim.createUnheardCron('a', options).handle('work', ({ data }) => {
    ran.push(data)
    return new Promise<void>((resolve) => cron.client.clock.after(500, resolve))
  })
  await sim.settle(cron.start())
  await sim.run(10)
  return cron
}

const put = (cron: Cron, job: Partial<CronJob>) => sim.settle(cron.put({ name: 'work', ...job }))

describe('with removeWhenDone', () => {
  test.each<Partial<CronJob>>([
    { runInMs: 0 },
    { runInMs: 0, nodes: 'all' },
    { runInMs: 1_000 },
    { runAtMs: 5 },
  ])('a put of %j during the run runs too', async (times) => {
    const cron = await start()
    const first = times.runInMs ? { runInMs: 0 } : times
    await put(cron, { ...first, data: 1, removeWhenDone: true })
    await sim.run(200)
    expect(await put(cron, { ...times, data: 2, removeWhenDone: true })).toBe(true)
    await sim.run(4_000)
    expect(ran).toEqual([1, 2])
    expect(await sim.keys()).toEqual(['cron/g/members/a'])
    expect(sim.logged).toEqual([])
  })

  test.each([0, 100])('a handler can put the same job with runInMs %i', async (runInMs) => {
    const job = { name: 'poll', runInMs, removeWhenDone: true }
    const cron = await start()
    cron.handle('poll', () => ran.push('poll') < 4 && cron.put(job))
    await put(cron, job)
    await sim.run(3_000)
    expect(ran).toHaveLength(4)
    expect(await sim.keys()).toEqual(['cron/g/members/a'])
  })

  test('a job that stayed after a failure runs again', async () => {
    const job = { name: 'bad', runInMs: 0, removeWhenDone: true }
    const cron = await start()
    cron.handle('bad', () => Promise.reject(ran.push('bad')))
    for (const runs of [1, 2]) {
      await put(cron, job)
      await sim.run(1_000)
      expect(ran).toHaveLength(runs)
    }
  })

  test('a put that the run overtakes is not lost', async () => {
    const job = { name: 'work', runInMs: 1_000, removeWhenDone: true }
    const admin = sim.createNode('admin')
    await put(await start(), { ...job, data: 1 })
    const holdNext = () => admin.worker.injectFault('Txn', 'held')
    const reading = holdNext()
    const putting = admin.cron.put({ ...job, data: 2 })
    const read = await sim.settle(reading)
    const [write] = await sim.settle(Promise.all([holdNext(), read()]))
    await sim.run(1_200)
    await sim.settle(Promise.all([write(), putting]))
    await sim.run(3_000)
    expect(ran).toEqual([1, 2])
  })
})

describe.each([false, true])('before the run (removeWhenDone: %s)', (removeWhenDone) => {
  test('another runInMs moves the job, and the same one does not', async () => {
    const cron = await start()
    await put(cron, { runInMs: 500, removeWhenDone })
    expect(await put(cron, { runInMs: 5_000, removeWhenDone })).toBe(true)
    await sim.run(4_000)
    expect(ran).toEqual([])
    expect(await put(cron, { runInMs: 5_000, removeWhenDone })).toBe(false)
    await sim.run(1_500)
    expect(ran).toHaveLength(1)
  })

  test('another runInMs moves a tick that waits for a full node', async () => {
    const cron = await start({ concurrency: 1 })
    await put(cron, { name: 'other', handler: 'work', runInMs: 0, data: 'other' })
    await sim.run(100)
    await put(cron, { runInMs: 0, data: 1, removeWhenDone })
    await sim.run(100)
    await put(cron, { runInMs: 2_000, data: 2, removeWhenDone })
    await sim.run(1_500)
    expect(ran).toEqual(['other'])
    await sim.run(1_500)
    expect(ran).toEqual(['other', 2])
  })
})

describe('without removeWhenDone', () => {
  test.each([
    ['the same job after the run', 1_000, {}, 0],
    ['the same job on the node that runs it', 200, {}, 1],
    ['another runInMs', 1_000, { runInMs: 10 }, 1],
    ['other data', 1_000, { data: 2 }, 1],
  ])('a put of %s does not run again', async (_what, afterMs, change, warnings) => {
    const cron = await start()
    await put(cron, { runInMs: 0 })
    await sim.run(afterMs)
    await put(cron, { runInMs: 0, ...change })
    await sim.run(2_000)
    expect(ran).toHaveLength(1)
    expect(sim.logged).toEqual(
      Array(warnings).fill(expect.stringMatching(/not run again.*runAtMs/)),
    )
  })

  test('only another runInMs moves a job that version 0.1 stored', async () => {
    const cron = await start()
    const [atMs, runAtMs] = [sim.wallMs, sim.wallMs + 5_000]
    const stored = { name: 'work', runAtMs, sinceMs: atMs, times: { atMs, isDelay: true } }
    await sim.settle(cron.client.kv.put('cron/g/jobs/work', JSON.stringify(stored)))
    await sim.run(1_000)
    expect(await put(cron, { runInMs: 5_000 })).toBe(false)
    expect(await put(cron, { runInMs: 9_000 })).toBe(true)
  })

  test('many nodes can put it at once, each with its own runInMs', async () => {
    const crons = Array.from({ length: 20 }, (_, i) => sim.createUnheardCron(`node-${i}`))
    await put(await start(), { runInMs: 5_000 })
    await sim.settle(
      Promise.all(crons.map((one, i) => one.put({ name: 'work', runInMs: 900 + i }))),
    )
    await sim.run(2_000)
    expect(ran).toHaveLength(1)
  })
})
