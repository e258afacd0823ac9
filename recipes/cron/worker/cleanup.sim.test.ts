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
  (await sim.keys()).filter((key) => key.startsWith(`cron/g/${kind}`))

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

describe('the last run and the last success', () => {
  const MANUAL = { name: 'work', historyAgeMs: 10_000 }

  /** Triggers a run for each letter, which succeeds for `s` and fails for `f`. */
  async function start(job: CronJob, letters: string) {
    const a = sim.createNode('a')
    let count = 0
    a.cron.handle('work', () => (letters[count++] === 's' ? 0 : Promise.reject(new Error('no'))))
    await sim.settle(a.cron.start())
    await sim.put(a, job)
    await sim.run(100)
    while (count < letters.length) {
      await sim.settle(a.cron.trigger('work'))
      await sim.run(100)
    }
    const read = async () =>
      (await sim.settle(a.cron.history('work', { limit: 100 })))
        .map(({ outcome }) => outcome[0])
        .reverse()
    return { ...a, read }
  }

  test.each<[string, string, Partial<CronJob>]>([
    ['ffss', 's', {}],
    ['sfsff', 'sf', {}],
    ['fff', 'f', {}],
    [`fs${'f'.repeat(40)}`, 'sf', {}],
    [`s${'f'.repeat(40)}s`, 's', {}],
    ['sf', 'sf', { historyMax: 1 }],
    ['sf', '', { historyMax: 0 }],
    ['f', 'f', { runInMs: 0 }],
    ['fs', '', { runInMs: 0 }],
  ])('of %s stay as "%s" with %j, until the job is removed', async (letters, kept, options) => {
    const { cron, worker, read } = await start({ ...MANUAL, ...options }, letters)
    await sim.run(15_000)
    expect((await read()).join('')).toBe(kept)
    const requests = worker.calls.get('Txn')
    await sim.run(15_000)
    expect(worker.calls.get('Txn')).toBe(requests)
    await sim.settle(cron.remove('work'))
    expect(await keysOf('history')).toEqual([])
  })

  test('go soon after a later run has replaced them', async () => {
    const { cron, read } = await start(MANUAL, 'fs')
    await sim.run(15_000)
    await sim.settle(cron.trigger('work'))
    await sim.run(15_000)
    expect((await read()).join('')).toBe('sf')
    await sim.settle(cron.trigger('work'))
    await sim.run(2_000)
    expect((await read()).join('')).toBe('sf')
  })

  test('include no old success if a later one follows many failures', async () => {
    const node = await start({ ...MANUAL, historyAgeMs: 60_000 }, 's')
    const { cron, read } = node
    await sim.run(40_000)
    for (let i = 0; i < 40; i++) await sim.settle(cron.trigger('work')).then(() => sim.run(100))
    cron.handle('other', () => {})
    await sim.put(node, { ...MANUAL, historyAgeMs: 60_000, handler: 'other' })
    await sim.run(100)
    await sim.settle(cron.trigger('work'))
    await sim.run(30_000)
    expect((await read()).join('')).toBe(`${'f'.repeat(40)}s`)
  })

  test.each<Partial<CronJob>>([{ runInMs: 30_000 }, { schedule: '0 * * * * *', runsMax: 2 }])(
    'stay during the final run of a job with %j, which then fails',
    async (options) => {
      const a = sim.createNode('a')
      let count = 0
      a.cron.handle('work', async () => {
        if (count++ === 0) return
        await sim.sleep(a.worker, 5_000)
        throw new Error('no')
      })
      await sim.settle(a.cron.start())
      await sim.put(a, { ...MANUAL, ...options })
      if (options.runInMs) await sim.settle(a.cron.trigger('work'))
      await sim.run(150_000)
      const runs = await sim.settle(a.cron.history('work'))
      expect(runs.map(({ outcome }) => outcome)).toEqual(['failure', 'success'])
    },
  )

  test.each([1e7, 0])('go when a job with runInMs %i gets removeWhenDone', async (runInMs) => {
    const node = await start({ ...MANUAL, runInMs }, 'sf')
    await sim.run(15_000)
    await sim.put(node, { ...MANUAL, runInMs: 1e7, removeWhenDone: true })
    await sim.run(2_000)
    expect(await node.read()).toEqual([])
  })

  test.each(['runAtMs', '@at'])('go when a paused job passes its %s', async (kind) => {
    const runAtMs = Math.ceil(sim.wallMs / 1_000) * 1_000 + 30_000
    const schedule = `@at ${new Date(runAtMs).toISOString().replace('.000', '')}`
    const job = kind === '@at' ? { schedule } : { runAtMs }
    const { cron, read } = await start({ ...MANUAL, ...job }, 's')
    await sim.settle(cron.pause({ job: 'work' }))
    await sim.run(15_000)
    expect(await read()).toEqual(['s'])
    await sim.run(20_000)
    expect(await read()).toEqual([])
  })

  describe.each([1, 'all'] as const)('after backfills on %s nodes', (nodes) => {
    test.each([
      ['fs', 'success'],
      ['fffffffs', 'success'],
      ['sssssssf', 'failure'],
    ])('of %s include the %s of the last one', async (letters, outcome) => {
      const a = sim.createNode('a')
      const ticks: number[] = []
      a.cron.handle('work', ({ scheduledMs }) => {
        if (letters[ticks.push(scheduledMs) - 1] === 'f') throw new Error('no')
      })
      await sim.settle(a.cron.start())
      await sim.put(a, { ...MANUAL, schedule: '@every 60s', nodes })
      await sim.until('the tick has run', () => ticks.length > 0)
      for (let i = 1; i < letters.length; i++) {
        await sim.run(200)
        await sim.settle(a.cron.backfill('work', ticks[0]! - 1, ticks[0]!))
      }
      await sim.run(20_000)
      const runs = await sim.settle(a.cron.history('work'))
      expect(new Set(runs.map((run) => run.outcome))).toEqual(new Set(['success', outcome]))
    })
  })

  test('stay when more than historyMax runs have failed', async () => {
    const { read } = await start({ name: 'work', historyMax: 2 }, `ss${'f'.repeat(30)}`)
    expect((await read()).join('')).toMatch(/^sf{2,4}$/)
  })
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
    await sim.put(a, JOB)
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
