/** Every cell of cron's table of calls and states, and every pair of calls, on real servers. */

import { describe, expect, test } from '@jest/globals'
import { nodeClock } from '../../../client/host/clock-node.js'
import { silentLog } from '../../../client/host/log.js'
import { Cron, type CronJob } from '../../../recipes/index.js'
import { MemberClock } from '../../../testing/member-clock.js'
import { sampleCases } from '../../support/depth.js'
import { waitFor } from '../../support/processes/process-cluster.js'
import { onBothServers } from './on-servers.js'

/** `due`: a tick is unclaimed. `retrying`: a run waits for its next attempt. A job can be in several. */
type JobState = 'due' | 'running' | 'retrying' | 'paused' | 'removed'

/** The methods of `Cron` that change a job. */
type JobCall = 'add' | 'put' | 'remove' | 'pause' | 'resume' | 'trigger' | 'backfill'

/**
 * - `none`, `refuse`: nothing is written; `refuse` fails with `not-found`.
 * - `store`: attempts that start later use the new definition. A pause stays.
 * - `delete`: all records go. An active run continues, but its end has no effect.
 * - `hold`, `release`: ticks and the retries of earlier runs wait, or go on.
 * - `run`: the requested run starts.
 * - `overlap`: it waits, unless the job or the call sets a policy, which may skip it. `wait`: the
 *   same, but it is never skipped.
 */
type JobEffect =
  ('none' | 'refuse' | 'store' | 'delete' | 'hold' | 'release') | ('run' | 'overlap' | 'wait')

/** The effect of each call in each state. docs/reference/recipes/cron.md shows a part. */
const JOB_CALLS: Readonly<Record<JobCall, Readonly<Record<JobState, JobEffect>>>> = {
  add: { due: 'none', running: 'none', retrying: 'none', paused: 'none', removed: 'store' },
  put: { due: 'store', running: 'store', retrying: 'store', paused: 'store', removed: 'store' },
  remove: {
    due: 'delete',
    running: 'delete',
    retrying: 'delete',
    paused: 'delete',
    removed: 'none',
  },
  pause: { due: 'hold', running: 'hold', retrying: 'hold', paused: 'hold', removed: 'refuse' },
  resume: { due: 'none', running: 'none', retrying: 'none', paused: 'release', removed: 'refuse' },
  trigger: { due: 'run', running: 'overlap', retrying: 'run', paused: 'run', removed: 'refuse' },
  backfill: { due: 'run', running: 'wait', retrying: 'run', paused: 'run', removed: 'refuse' },
}

const HOUR_MS = 3_600_000
const TICK_MS = Date.UTC(2030, 0, 1)
const JOB: CronJob = {
  ...{ name: 'j', schedule: '0 0 * * *', catchUp: 'all', data: 'old' },
  attemptsMax: 2,
  backoffMinMs: HOUR_MS,
  backoffMaxMs: HOUR_MS,
}

const CALLS: Record<JobCall, (cron: Cron) => Promise<unknown>> = {
  add: (cron) => cron.add({ ...JOB, data: 'new' }),
  put: (cron) => cron.put({ ...JOB, data: 'new' }),
  remove: (cron) => cron.remove('j'),
  pause: (cron) => cron.pause({ job: 'j' }),
  resume: (cron) => cron.resume({ job: 'j' }),
  trigger: (cron) => cron.trigger('j', { data: 'asked' }).then(() => true),
  backfill: (cron) => cron.backfill('j', TICK_MS - 1, TICK_MS, { data: 'asked' }),
}
const NAMES = Object.keys(CALLS) as JobCall[]

/** Returns the data of the attempts that start after a call, sorted. */
function listExpected(state: JobState, effect: JobEffect): string[] {
  const isOwed = state === 'due' || state === 'retrying' || effect === 'release'
  const runsTick = isOwed && effect !== 'delete' && effect !== 'hold'
  return [
    ...(['run', 'overlap', 'wait'].includes(effect) ? ['asked'] : []),
    ...(runsTick ? [effect === 'store' ? 'new' : 'old'] : []),
  ]
}

const send = (call: JobCall, cron: Cron) => CALLS[call](cron).catch((error) => error.code)

onBothServers((server) => {
  let groups = 0

  /** Brings a job into a state. The node has started only if the state needs that. */
  async function prepare(state: JobState, job = JOB) {
    const clock = new MemberClock(nodeClock)
    clock.stepWall(TICK_MS - HOUR_MS - clock.wall())
    const client = server.client({ clock, log: silentLog })
    const cron = new Cron(client, `g${groups++}`, { ttlSeconds: 600 })
    const handler = Promise.withResolvers<void>()
    const started: unknown[] = []
    const signals: AbortSignal[] = []
    cron
      .handle('probe', () => {})
      .handle('j', async ({ data, signal }) => {
        if (signals.push(signal) > 1 || (state !== 'running' && state !== 'retrying'))
          started.push(data)
        else if (state === 'retrying') throw new Error('again')
        else await handler.promise
      })
    const read = async () => (await cron.jobs()).find(({ job }) => job.name === 'j')
    /** Runs another job, so that the node has seen all earlier writes. */
    const probe = async () => {
      const finished = Promise.withResolvers<void>()
      cron.on('finished', ({ job }) => job === 'probe' && finished.resolve())
      await cron.start()
      await cron.trigger('probe', { overlap: 'allow' })
      await finished.promise
    }
    /** Lets the backoff pass, and waits for this many attempts and their ends. */
    const finish = async (count: number) => {
      clock.stepWall(2 * HOUR_MS)
      await probe()
      await waitFor('the attempts', () => started.length >= count)
      const markers = { prefix: `cron/${cron.group}/runs/` }
      await waitFor('their ends', async () => (await client.kv.count(markers)) === 0)
      await cron.close()
    }
    await Promise.all([cron.put(job), cron.put({ name: 'probe' })])
    clock.stepWall(HOUR_MS + 1_000)
    if (state === 'paused') await cron.pause({ job: 'j' })
    else if (state === 'removed') await cron.remove('j')
    else if (state !== 'due') {
      const reached = new Promise((done) =>
        cron.on(state === 'running' ? 'started' : 'retried', done),
      )
      await Promise.all([cron.start(), reached])
    }
    const readRevision = async () => (await client.kv.getAll({ prefix: 'none' })).revision
    return { cron, handler, started, signals, read, readRevision, probe, finish }
  }

  describe.each(sampleCases(NAMES, 3))('%s', (call) => {
    const cells = Object.entries(JOB_CALLS[call]) as [JobState, JobEffect][]
    test.each(cells)('on a job that is %s: %s', async (state, effect) => {
      const { cron, handler, started, signals, read, readRevision, probe, finish } =
        await prepare(state)
      const [before, revision] = [await read(), await readRevision()]
      const result = await send(call, cron)
      expect(typeof result === 'string' && result).toBe(effect === 'refuse' && 'not-found')
      const writes = effect === 'none' || effect === 'refuse' ? 0 : 1
      if (writes === 0) expect(await read()).toEqual(before)
      // A node that has started writes too.
      if (signals.length === 0) expect(await readRevision()).toBe(revision + writes)
      if (state === 'running') {
        await probe()
        expect([started, signals[0]!.aborted]).toEqual([[], false])
      }
      handler.resolve()
      const expected = listExpected(state, effect)
      await finish(expected.length)
      expect(started.sort()).toEqual(expected)
      const isGone = effect === 'delete' || (state === 'removed' && effect !== 'store')
      const isPaused = effect === 'hold' || (state === 'paused' && effect !== 'release')
      const { kvs } = await cron.client.kv.getAll({ prefix: `cron/${cron.group}/` })
      if (isGone) expect(kvs.filter((kv) => /\/j(\/|$)/.test(kv.keyString))).toEqual([])
      else expect((await read())!.paused !== undefined).toBe(isPaused)
    })

    test('that overlaps the call of another client acts as if one of them came first', async () => {
      const clients = [server.client(), server.client()]
      const observe = async (run: (a: Cron, b: Cron) => Promise<unknown[]>) => {
        const group = `g${groups++}`
        const [a, b] = clients.map((client) => new Cron(client, group)) as [Cron, Cron]
        await a.put(JOB)
        if (call === 'resume') await a.pause({ job: 'j' })
        const results = await run(a, b)
        const [info] = await a.jobs()
        const keys = await a.client.kv.count({ prefix: `cron/${group}/` })
        return { results, keys, data: info?.job.data, isPaused: info?.paused?.paused }
      }
      for (const other of NAMES.slice(0, NAMES.indexOf(call) + 1)) {
        const [overlapped, ...inOrder] = await Promise.all([
          observe((a, b) => Promise.all([send(call, a), send(other, b)])),
          observe(async (a, b) => [await send(call, a), await send(other, b)]),
          observe(async (a, b) => [await send(other, b), await send(call, a)].reverse()),
        ])
        expect(inOrder).toContainEqual(overlapped)
      }
    })
  })

  test.each([
    ['retry', JOB],
    ['pause or history', { ...JOB, attemptsMax: 1, pauseOnFailure: true }],
  ])('the run of a removed job leaves no %s to a new job of its name', async (_, job) => {
    const { cron, handler, read, finish } = await prepare('running', job)
    await cron.remove('j')
    await cron.put(job)
    const { running } = (await read())!
    handler.reject(new Error('late'))
    await finish(0)
    expect(await read()).toMatchObject({ paused: undefined, waiting: 0 })
    expect(await cron.history('j')).toEqual([])
    expect(running).toMatchObject([{ scheduledMs: TICK_MS }])
  })

  test('terminate-other also ends the run of a removed job of the same name', async () => {
    const { cron, handler, signals, probe, finish } = await prepare('running')
    await cron.remove('j')
    await cron.put(JOB)
    await cron.trigger('j', { overlap: 'terminate-other' })
    await probe()
    await probe()
    const isAborted = signals[0]!.aborted
    handler.resolve()
    await finish(1)
    expect(isAborted).toBe(true)
  })

  test('pauseOnFailure keeps the note of a pause that began during the run', async () => {
    const job = { ...JOB, attemptsMax: 1, pauseOnFailure: true }
    const { cron, handler, read, probe, finish } = await prepare('running', job)
    await cron.pause({ job: 'j', note: 'migration', by: 'ann' })
    await probe()
    handler.reject(new Error('late'))
    await finish(0)
    expect((await read())!.paused).toMatchObject({ note: 'migration', by: 'ann' })
  })

  test('a backfill of 1000 ticks is one transaction', async () => {
    const { cron, read, readRevision } = await prepare('paused')
    const revision = await readRevision()
    await cron.backfill('j', TICK_MS - 24_000 * HOUR_MS, TICK_MS)
    // The tick from before the pause waits too.
    expect([(await read())!.waiting, await readRevision()]).toEqual([1_001, revision + 1])
  })

  test('of two overlapping puts that would form a cycle, one is refused', async () => {
    const cron = new Cron(server.client(), 'cycle')
    const put = (name: string, job: string) =>
      cron.put({ name, after: { job } }).catch((error) => error.code)
    expect((await Promise.all([put('a', 'b'), put('b', 'a')])).sort()).toEqual([
      'invalid-argument',
      true,
    ])
    const chain = Array.from({ length: 30 }, (_, i) => put(`c${i + 1}`, `c${i}`))
    expect(new Set(await Promise.all(chain))).toEqual(new Set([true]))
  })
})
