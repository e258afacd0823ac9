/** Handlers and listeners that misbehave, and what is recorded and logged about failed runs. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import { CronSimulation } from '../../../test/support/simulated-cluster/cron-simulation.js'
import { ODD_THROWN_VALUES } from '../../core/thrown-values.test.fixture.js'
import { type CronJob, type JobHandler, type RunRecord, UnrecoverableError } from '../../index.js'

let sim: CronSimulation

beforeEach(async () => {
  sim = await CronSimulation.start()
})
afterEach(() => sim.stop())

/** Runs a job on a node without listeners, and returns its history. */
async function runJob(handler: JobHandler, job: Partial<CronJob> = {}): Promise<RunRecord[]> {
  const cron = sim.createUnheardCron('a').handle('work', handler)
  await sim.settle(cron.start())
  await sim.settle(cron.put({ name: 'work', schedule: '* * * * * *', runsMax: 2, ...job }))
  await sim.run(20_000)
  expect((await sim.keys()).filter((key) => /\/(runs|open)\//.test(key))).toEqual([])
  return sim.settle(cron.history('work'))
}

describe('a handler', () => {
  test.each(ODD_THROWN_VALUES)('that throws %s fails, is retried and logged', async (_, create) => {
    const retry = { attemptsMax: 2, backoffMinMs: 10 }
    const history = await runJob(({ attempt }) => {
      if (attempt === 1) throw create()
      return Promise.reject(create())
    }, retry)
    const failed = { outcome: 'failure', attempt: 2, failure: { message: expect.any(String) } }
    expect(history).toMatchObject([failed, failed])
    expect(JSON.stringify(history[0]).length).toBeLessThan(8_000)
    expect(sim.logged).toEqual([expect.stringMatching(/retried/), expect.stringMatching(/failed/)])
  })

  test('that fails waits for a backoffMinMs above the default of backoffMaxMs', async () => {
    let attempts = 0
    const cron = sim.createUnheardCron('a').handle('work', () => Promise.reject(++attempts))
    await sim.settle(cron.start())
    await sim.settle(cron.put({ name: 'work', runInMs: 1, attemptsMax: 2, backoffMinMs: 140_000 }))
    await sim.run(65_000)
    expect(attempts).toBe(1)
    await sim.run(80_000)
    expect(attempts).toBe(2)
  })

  test('that throws an UnrecoverableError is not retried', async () => {
    const job = { runsMax: 1, attemptsMax: 3 }
    const history = await runJob(() => Promise.reject(new UnrecoverableError('no account')), job)
    expect(history).toMatchObject([{ outcome: 'failure', attempt: 1 }])
    expect(sim.logged).toEqual([expect.not.stringContaining('retried')])
  })

  test('that fails leaves its message, code, causes and stack', async () => {
    const cause = Object.assign(new Error('no route'), { code: 'ECONNREFUSED' })
    const [record] = await runJob(() => Promise.reject(new TypeError('fetch failed', { cause })))
    expect(record!.error).toBe('TypeError: fetch failed; caused by Error: no route (ECONNREFUSED)')
    expect(record!.failure).toMatchObject({
      causes: [{ code: 'ECONNREFUSED' }],
      stack: expect.stringContaining('failed-runs.sim.test.ts'),
    })
  })

  test('that rejects with a plain object leaves its contents', async () => {
    const [record] = await runJob(() => Promise.reject({ status: 402, message: 'card_declined' }))
    expect(record).toMatchObject({ error: 'card_declined (402)', failure: { code: 402 } })
  })

  test('that hangs leaves the reason of its timeout', async () => {
    const [record] = await runJob(() => new Promise(() => {}), { handlerTimeoutMs: 100 })
    expect(record).toMatchObject({ outcome: 'timeout', failure: { code: 'deadline-exceeded' } })
    expect(sim.logged.join('\n')).toMatch(/skipped its run.*timed out.*100 ms/s)
  })

  test('that returns an object whose `then` throws fails', async () => {
    const hostile = new Proxy({}, { get: () => JSON.parse('') })
    expect(await runJob(() => hostile)).toMatchObject([{ outcome: 'failure' }, {}])
  })

  test('that changes its progress and its data afterwards affects nothing', async () => {
    const history = await runJob(
      ({ progress, data, log }) => {
        const state: Record<string, unknown> = { left: (data as number[]).splice(0) }
        progress(state)
        state.self = state
        log(Symbol('line') as never)
        return sim.sleep(sim.workers[0]!, 200)
      },
      { data: [1, 2] },
    )
    const success = { outcome: 'success', progress: { left: [1, 2] }, log: 'Symbol(line)\n' }
    expect(history).toMatchObject([success, success])
  })

  const cyclic: unknown[] = []
  cyclic.push(cyclic)
  test.each<[string, unknown]>([
    ['too long', 'x'.repeat(5_000)],
    ['cyclic', cyclic],
    ['a bigint', { rows: 1n }],
    ['a function', () => {}],
    ['a value whose toJSON throws', { toJSON: () => JSON.parse('') }],
  ])('whose progress is %s succeeds, with one warning', async (_, value) => {
    const late: (() => void)[] = []
    const history = await runJob(({ progress, log, guard }) => {
      for (const one of [undefined, 1, value, value]) progress(one)
      late.push(() => [progress(value), log(value as string), guard()])
    })
    for (const call of late) call()
    const success = { outcome: 'success', progress: 1 }
    expect(history).toMatchObject([success, success])
    expect(sim.logged).toEqual([expect.stringMatching(/progress.. ignored.*'work'.*4096/)])
  })

  test('that closes its own node and waits for that is aborted', async () => {
    const a = sim.createNode('a')
    a.cron.handle('work', () => a.cron.close({ drainMs: 100 }))
    await sim.settle(a.cron.start())
    await sim.put(a, { name: 'work', runInMs: 0 })
    await sim.run(10_000)
    expect(sim.eventsOf(a, 'finished')).toMatchObject([{ outcome: 'aborted' }])
    expect(await sim.keys()).not.toContain('cron/g/members/a')
  })
})

test.each(ODD_THROWN_VALUES)('listeners that throw %s are logged', async (_, create) => {
  let runs = 0
  const cron = sim.createUnheardCron('a').handle('work', () => runs++)
  for (const name of ['member', 'started', 'finished', 'error'] as const) {
    cron.on(name, () => Promise.reject(create()))
    cron.on(name, () => {
      throw create()
    })
  }
  await sim.settle(cron.start())
  await sim.settle(cron.put({ name: 'work', schedule: '* * * * * *' }))
  await sim.run(3_000)
  expect(runs).toBe(3)
  expect(sim.logged).toEqual([expect.stringMatching(/^A listener of the cron group 'g' failed/)])
})

describe('without a listener', () => {
  const hang = () => new Promise(() => {})

  async function startHangingRun() {
    const cron = sim.createUnheardCron('a').handle('work', hang)
    await sim.settle(cron.start())
    await sim.settle(cron.put({ name: 'work', runInMs: 0 }))
    await sim.run(500)
    return cron
  }

  test('a run that close() aborts is logged', async () => {
    await sim.settle((await startHangingRun()).close({ drainMs: 0 }))
    expect(sim.logged).toEqual([
      expect.stringMatching(/lost a tick.*'work'.*still running/),
      expect.stringMatching(/'work' was aborted.*recover: 'rerun'/),
    ])
  })

  test('a run whose node has crashed is logged by another node', async () => {
    await startHangingRun()
    sim.kill(sim.workers[0]!)
    await sim.settle(sim.createUnheardCron('b').handle('work', hang).start())
    await sim.run(10_000)
    expect(sim.logged).toEqual([expect.stringMatching(/'work' lost its node.*recover/)])
  })

  test('missed ticks are logged', async () => {
    const cron = sim.createUnheardCron('a').handle('work', () => {})
    await sim.settle(cron.put({ name: 'work', schedule: '*/10 * * * * *', catchUp: 'skip' }))
    await sim.run(60_000)
    await sim.settle(cron.start())
    await sim.run(2_000)
    expect(sim.logged).toEqual([expect.stringMatching(/'work' missed 5 /)])
  })

  test('many failing jobs do not flood the log', async () => {
    const cron = sim.createUnheardCron('a').handle('work', () => Promise.reject(new Error('no')))
    for (let i = 0; i < 30; i++)
      await sim.settle(cron.put({ name: `job-${i}`, handler: 'work', schedule: '* * * * * *' }))
    await sim.settle(cron.start())
    await sim.run(3_000)
    expect(sim.logged).toHaveLength(21)
    expect(sim.logged.at(-1)).toMatch(/the others are not logged/)
  })
})
