/** A first run, `reschedule`, `unschedule`, and the cancellation of a running tick. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import type { Client } from '../../client/index.js'
import { CoordinatorSimulation } from '../../test/support/simulated-cluster/coordinator-simulation.js'
import { readFindingLines } from '../../test/support/simulated-cluster/findings.js'
import { type Coordinator, Inspector, type JobOptions, type RunContext } from '../index.js'

let sim: CoordinatorSimulation
let operator: Client

beforeEach(async () => {
  sim = await CoordinatorSimulation.start()
  operator = sim.worker('operator').client
})
afterEach(() => sim.stop())

const never = () => new Promise<never>(() => {})
const doctor = () => sim.settle(readFindingLines(operator))
const listJobs = async () => (await sim.settle(new Inspector(operator).jobs())).items
const YEARLY = '0 0 1 1 *'
const FIRST = { firstRun: 'now' } as const

describe('firstRun', () => {
  let count: number
  beforeEach(() => {
    count = 0
  })
  const work = () => void count++

  /** Starts three instances at once, and closes them later. */
  async function deploy(
    when: string,
    options: JobOptions,
    handler: () => unknown = work,
  ): Promise<void> {
    const apps = [0, 1, 2].map(() => sim.createInstance(`i${sim.workers.length}`).app)
    await sim.settle(Promise.all(apps.map((app) => app.schedule('job', when, handler, options))))
    await sim.run(7_000)
    await sim.settle(Promise.all(apps.map((app) => app.close())))
  }

  test.each([
    ['succeeds', {}, work],
    ['fails', {}, () => Promise.reject(new Error(`${++count}`))],
    ['leaves no history', { historyMax: 0 }, work],
  ])('runs once among all instances and restarts, if it %s', async (_, options, handler) => {
    for (const when of [YEARLY, YEARLY, '0 0 2 1 *']) {
      await deploy(when, { ...FIRST, ...options }, handler)
      expect(count).toBe(1)
    }
  })

  test('is for a job that has only missed ticks too, but only once', async () => {
    const now = new Date(operator.clock.wall() + 15_000)
    const when = `${now.getUTCSeconds()} * * * * *`
    await deploy(when, { graceMs: 0 })
    for (const _ of [1, 2, 3]) {
      await sim.run(10_000)
      await deploy(when, { ...FIRST, graceMs: 0 })
      await sim.run(43_000)
    }
    expect(count).toBe(1)
  })

  test('is not for a job that has run, or has not reached its startMs', async () => {
    await deploy(YEARLY, { ...FIRST, startMs: operator.clock.wall() + 600_000 })
    expect(count).toBe(0)
    await deploy('* * * * * *', {})
    await deploy(YEARLY, {})
    count = 0
    await deploy(YEARLY, FIRST)
    expect(count).toBe(0)
  })

  test.each<[string | Date, object]>([
    [YEARLY, { firstRun: true }],
    [YEARLY, { ...FIRST, nodes: 'all' }],
    [new Date(4e12), FIRST],
  ])('is refused with %p and %j', async (when, options) => {
    const call = sim.createInstance('a').app.schedule('job', when, work, options)
    expect((await sim.failure(call)).message).toContain('firstRun')
  })
})

describe('reschedule', () => {
  const [A, B, C] = ['0 1 1 1 *', '0 2 1 1 *', '0 3 1 1 *']
  const JOB_KEYS = { from: 'conclave', to: 'conclavf' }
  const move = (app: Coordinator, when: string) => sim.settle(app.reschedule('job', when, never))
  const readSchedule = async () => (await listJobs())[0]!.job.schedule
  const readKeys = async () => (await sim.settle(operator.kv.getAll(JOB_KEYS))).kvs
  const countWrites = async () =>
    (await readKeys()).find(({ keyString }) => keyString.endsWith('/jobs/job'))!.version

  async function startThree() {
    const instances = ['a', 'b', 'c'].map((name) => sim.createInstance(name))
    for (const { app } of instances) await move(app, A)
    return [instances[0]!, instances[1]!, instances[2]!] as const
  }

  test('replaces the schedule, options and handler, and keeps the pause and the history', async () => {
    const { app } = sim.createInstance('a')
    const calls: unknown[] = []
    const cron = await sim.settle(app.schedule('job', A, () => calls.push('old'), FIRST))
    await sim.run(1_000)
    const handler = ({ data }: RunContext) => calls.push(data)
    await sim.settle(app.reschedule('job', B, handler, FIRST))
    await sim.run(1_000)
    await sim.settle(cron.pause({ job: 'job' }))
    await sim.settle(app.reschedule('job', '* * * * * *', handler, { ...FIRST, data: 'new' }))
    await sim.run(5_000)
    expect([calls, (await sim.settle(cron.history('job'))).length]).toEqual([['old'], 1])
    await sim.settle(cron.resume({ job: 'job' }))
    await sim.run(2_000)
    expect(calls).toEqual(['old', 'new', 'new'])
  })

  test('writes nothing for the same declaration, and interrupts no run', async () => {
    const { app } = sim.createInstance('a')
    const runs: RunContext[] = []
    const options = { ...FIRST, overlap: 'allow' } as const
    await sim.settle(app.reschedule('job', A, (run) => runs.push(run) && never(), options))
    await sim.run(5_000)
    const before = await readKeys()
    const cron = await sim.settle(app.reschedule('job', A, (run) => runs.push(run), options))
    await sim.run(1_000)
    expect(await readKeys()).toEqual(before)
    await sim.settle(cron.trigger('job'))
    await sim.run(1_000)
    await move(app, B)
    expect(await sim.settle(cron.history('job'))).toMatchObject([{ outcome: 'success' }])
    expect(runs[0]!.signal.aborted).toBe(false)
  })

  test.each([
    ['61 * * * *', {}],
    [B, { data: 'x'.repeat(3_000_000) }],
  ])('leaves the earlier declaration in effect if %p is refused', async (when, options) => {
    const { app } = sim.createInstance('a')
    let count = 0
    await sim.settle(app.schedule('job', A, never))
    const good = app.reschedule('job', '* * * * * *', () => count++)
    for (const name of ['job', 'new']) await sim.failure(app.reschedule(name, when, never, options))
    await sim.settle(good)
    count = 0
    await sim.run(3_000)
    const { status } = await sim.settle(app.health())
    expect([count, status, await sim.settle(app.unschedule('new'))]).toEqual([3, 'up', false])
  })

  test('takes effect at once while a tick waits for its jitter', async () => {
    const { app } = sim.createInstance('a')
    const options = { jitterMs: 72_000_000 }
    const when = `@at ${new Date(operator.clock.wall() + 1_000).toISOString()}`
    await sim.settle(app.reschedule('job', when, never, options))
    await sim.run(2_000)
    expect(await sim.time(app.reschedule('job', A, never, options))).toBeLessThan(500)
    await sim.run(500)
    const [job] = await listJobs()
    expect([job, await doctor()]).toMatchObject([{ dropped: { cause: 'rescheduled' } }, []])
  })

  test('applies concurrent calls in their order, also back to an earlier schedule', async () => {
    const [a, b] = await startThree()
    for (const { app } of [a, b]) await move(app, B)
    const settled: number[] = []
    const calls = [C, B, C, A, A].map((when, i) =>
      a.app.reschedule('job', when, never).then(() => settled.push(i)),
    )
    await sim.settle(Promise.all(calls))
    expect([settled, await readSchedule()]).toEqual([[0, 1, 2, 3, 4], A])
  })

  test('runs no tick twice, and stores each edit once, while instances reload in turn', async () => {
    const apps = ['a', 'b', 'c'].map((name) => sim.createInstance(name).app)
    const ticks: number[] = []
    for (const when of ['* * * * * *', '*/2 * * * * *', '* * * * * *', '*/2 * * * * *'])
      for (const app of apps.reverse()) {
        await sim.settle(app.reschedule('job', when, (run) => ticks.push(run.scheduledMs)))
        await sim.run(1_300)
        expect(await readSchedule()).toBe(when)
      }
    expect([ticks, await countWrites()]).toEqual([[...new Set(ticks)], 4])
    expect(ticks.length).toBeGreaterThan(9)
  })

  test('is not undone by an instance that is one edit behind', async () => {
    const [a, b] = await startThree()
    for (const when of [B, C]) await move(a.app, when)
    await move(b.app, B)
    await sim.run(5_000)
    expect([await readSchedule(), await countWrites()]).toEqual([C, 3])
  })

  test('follows the order in which the calls reach the store, whatever the clocks say', async () => {
    const [a, b] = await startThree()
    b.worker.clock.stepWall(-900)
    await move(a.app, B)
    await move(b.app, C)
    await sim.run(5_000)
    expect([await readSchedule(), await countWrites()]).toEqual([C, 3])
  })

  test('outlives its instance, until a later call asks for the earlier schedule', async () => {
    const [a, b] = await startThree()
    await sim.run(1_000)
    await move(a.app, B)
    sim.kill(a.worker)
    await sim.run(20_000)
    expect([await readSchedule(), await countWrites()]).toEqual([B, 2])
    await move(b.app, A)
    await sim.run(1_000)
    expect(await readSchedule()).toBe(A)
  })

  test('types the data of a job', async () => {
    const { app } = sim.createInstance('a')
    type Mail = { to: string }
    const sent: string[] = []
    const send = ({ data }: RunContext<Mail>) => sent.push(data.to)
    // @ts-expect-error The data does not fit the handler.
    await sim.settle(app.schedule('job', A, send, { data: { to: 1 } }))
    // @ts-expect-error Without a type, the data is unknown: a trigger can pass any.
    await sim.settle(app.reschedule('job', A, ({ data }) => data.to, { data: { to: 'ann' } }))
    const options = { ...FIRST, data: { to: 'ann' } }
    const cron = await sim.settle(
      app.reschedule<Mail>('job', A, ({ data }) => sent.push(data.to), options),
    )
    cron.handle<Mail>('mail', ({ data }) => sent.push(data.to))
    // @ts-expect-error The data does not fit the type.
    await sim.settle(cron.put<Mail>({ name: 'mail', data: {} }))
    await sim.run(1_000)
    expect(sent).toEqual(['ann'])
  })
})

describe('unschedule', () => {
  test('keeps a paused job, which stays paused until an operator resumes or removes it', async () => {
    const { app } = sim.createInstance('a')
    let count = 0
    const schedule = () => sim.settle(app.schedule('job', '* * * * * *', () => count++))
    const cron = await schedule()
    await sim.settle(cron.pause({ job: 'job', note: 'audit' }))
    await sim.settle(app.unschedule('job'))
    await sim.run(20_000)
    expect(await listJobs()).toMatchObject([{ paused: { note: 'audit' } }])
    expect(sim.logged).toEqual([expect.stringContaining("remove it with 'conclave cron rm'")])
    expect((await sim.settle(app.health())).ok).toBe(true)
    await schedule()
    await sim.run(3_000)
    expect(count).toBe(0)
    await sim.settle(cron.resume({ job: 'job' }))
    await sim.run(3_000)
    await sim.settle(app.unschedule('job'))
    expect([count, await listJobs()]).toEqual([3, []])
  })

  test('leaves the job to other instances, and the last ones remove it', async () => {
    const nodes: string[] = []
    const apps = ['a', 'b', 'c'].map((name) => sim.createInstance(name).app)
    for (const app of apps)
      await sim.settle(app.schedule(['job', 1], '* * * * * *', ({ node }) => void nodes.push(node)))
    const first = apps.find(({ instance }) => instance === 'a')!
    expect(await sim.settle(first.unschedule(['job', 1]))).toBe(true)
    expect(await sim.settle(first.unschedule(['job', 1]))).toBe(false)
    nodes.length = 0
    await sim.run(5_000)
    expect([nodes.length, nodes.includes('a')]).toEqual([5, false])
    await sim.settle(Promise.all(apps.map((app) => app.unschedule(['job', 1]))))
    await sim.run(10_000)
    expect([await listJobs(), await doctor(), sim.logged]).toEqual([[], [], []])
  })

  test('lets schedule take the name at once, also with an earlier time beside others', async () => {
    const [a, b] = ['a', 'b'].map((name) => sim.createInstance(name).app)
    await sim.settle(a!.schedule('job', '0 1 1 1 *', never))
    await sim.settle(b!.schedule('job', '0 2 1 1 *', never))
    for (const when of ['0 3 1 1 *', '0 1 1 1 *', '0 2 1 1 *', '0 3 1 1 *']) {
      await sim.settle(Promise.all([a!.unschedule('job'), a!.schedule('job', when, never)]))
      await sim.run(1_000)
      expect((await listJobs()).map(({ job }) => job.schedule)).toEqual([when])
    }
  })

  test('stops the job at once in an outage, and removes it afterwards', async () => {
    const { app, worker } = sim.createInstance('a')
    let count = 0
    await sim.settle(app.schedule('job', '*/2 * * * * *', () => void count++))
    sim.cut(worker)
    expect(await sim.time(app.unschedule('job'))).toBeLessThan(3_500)
    count = 0
    await sim.run(20_000)
    sim.heal()
    await sim.run(20_000)
    expect([count, await listJobs(), (await sim.settle(app.health())).ok]).toEqual([0, [], true])
  })
})

test.each([[['flow', 7]], [['a,b', 'c/d']], [['50%2C', 1]], ['a,b'], ['a%2Fb']])(
  'the name that is shown for %j leads back to that job on every instance',
  async (name) => {
    const [a, b] = ['a', 'b'].map((one) => sim.createInstance(one).app)
    const cron = await sim.settle(a!.schedule(name, YEARLY, never))
    const shown = (await sim.settle(cron.jobs()))[0]!.job.name
    expect((await sim.failure(a!.schedule(shown, YEARLY, never))).code).toBe('already-exists')
    for (const app of [a!, b!]) await sim.settle(app.reschedule(shown, '@daily', never))
    await sim.settle(cron.pause({ job: shown }).then(() => cron.resume({ job: shown })))
    expect(await listJobs()).toMatchObject([{ job: { name: shown, schedule: '@daily' } }])
    const removed = await sim.settle(Promise.all([a!.unschedule(shown), b!.unschedule(name)]))
    expect([removed, await listJobs()]).toEqual([[true, true], []])
  },
)

describe("the names 'a,b' and ['a', 'b']", () => {
  const NAMES = ['a,b', ['a', 'b']] as const

  test.each([0, 1])('are one job, if name %d comes first', async (first) => {
    const [a, b] = ['a', 'b'].map((one) => sim.createInstance(one).app)
    let runs = 0
    const cron = await sim.settle(a!.schedule(NAMES[first]!, YEARLY, () => runs++))
    await sim.settle(b!.schedule(NAMES[1 - first]!, YEARLY, () => runs++))
    for (const name of NAMES) await sim.settle(cron.trigger(name))
    await sim.run(1_000)
    expect([runs, await listJobs()]).toMatchObject([2, [{ job: { name: 'a,b' } }]])
  })

  test('stay two jobs that can be told apart, if both are stored', async () => {
    const { app } = sim.createInstance('a')
    const declaration = { digest: 'old', replaced: [] }
    for (const name of ['a%2Cb', 'a,b']) {
      const record = JSON.stringify({ name, schedule: YEARLY, sinceMs: 1, declaration })
      await sim.settle(operator.kv.put(`conclave/cron/${app.service}/jobs/${name}`, record))
    }
    const runs: number[] = []
    const [cron] = await sim.settle(
      Promise.all(NAMES.map((name, i) => app.schedule(name, YEARLY, () => runs.push(i)))),
    )
    for (const name of NAMES) await sim.settle(cron!.trigger(name).then(() => cron!.jobs()))
    for (const { name } of await listJobs()) {
      await sim.run(1_000)
      const opened = await sim.settle(new Inspector(operator).openJob(name))
      await sim.settle(opened.cron.trigger(opened.job))
      expect(opened.name).toBe(name)
    }
    await sim.run(1_000)
    expect(runs).toEqual([0, 1, 0, 1])
  })

  test('are checked at once, also while the cluster is down', async () => {
    const { app, worker } = sim.createInstance('a')
    void worker.injectFault('Txn', 'held')
    const call = app.schedule(NAMES[1], 'often', never)
    await expect(call).rejects.toMatchObject({ code: 'invalid-argument' })
  })
})

describe('cancel', () => {
  /** Starts a run with attempts left, and returns the `Cron` of another process. */
  async function startRun(work: (run: RunContext) => unknown) {
    const instance = sim.createInstance('a')
    const runs: RunContext[] = []
    const options = { attemptsMax: 3, backoffMinMs: 10, recover: 'rerun' } as const
    const handler = (run: RunContext) => runs.push(run) && work(run)
    await sim.settle(instance.app.schedule('job', YEARLY, handler, options))
    const { cron } = await sim.settle(new Inspector(operator).openJob('job'))
    const run = await sim.settle(cron.trigger('job'))
    await sim.until('the start', () => runs.length > 0)
    const listOutcomes = async () =>
      (await sim.settle(cron.history('job'))).map((one) => one.outcome)
    return { ...instance, cron, run, runs, listOutcomes }
  }

  test('aborts the signal, waits for the handler, and does not retry', async () => {
    let fail = () => {}
    const { cron, run, runs, listOutcomes } = await startRun(
      () => new Promise((_, reject) => (fail = () => reject(new Error('stopped')))),
    )
    expect(await sim.settle(cron.cancel('job', { run: 'another' }))).toBe(0)
    expect(await sim.settle(cron.cancel('job', { run }))).toBe(1)
    await sim.run(20_000)
    expect(runs[0]!.signal.reason).toMatchObject({ code: 'cancelled' })
    expect((await sim.settle(cron.jobs()))[0]!.running).toMatchObject([{ isCancelled: true }])
    fail()
    await sim.run(5_000)
    expect([runs.length, await listOutcomes()]).toEqual([1, ['cancelled']])
    expect(await sim.settle(cron.cancel('job'))).toBe(0)
    expect(await sim.failure(cron.cancel('other'))).toMatchObject({ code: 'not-found' })
  })

  test('holds if the handler fails before its node has heard of it', async () => {
    let fail = () => {}
    const { cron, worker, runs, listOutcomes } = await startRun(
      () => new Promise((_, reject) => (fail = () => reject(new Error('failed')))),
    )
    await sim.run(1_000)
    const held = worker.injectFault('Txn', 'held')
    fail()
    const send = await sim.settle(held)
    await sim.settle(cron.cancel('job'))
    await sim.settle(send())
    await sim.run(5_000)
    expect([runs.length, await listOutcomes()]).toEqual([1, ['cancelled']])
  })

  test('holds if the node dies', async () => {
    const { cron, worker, listOutcomes } = await startRun(never)
    sim.kill(worker)
    await sim.settle(cron.cancel('job'))
    await sim.settle(
      sim.createInstance('b').app.schedule('job', YEARLY, never, { recover: 'rerun' }),
    )
    await sim.run(15_000)
    expect(await listOutcomes()).toEqual(['cancelled'])
  })
})
