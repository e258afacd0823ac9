/** Individual runs: results, retries, lost nodes, triggers, chains and history. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import {
  type CronNode,
  CronSimulation,
} from '../../../test/support/simulated-cluster/cron-simulation.js'
import type { JobHandler, RunContext } from '../../index.js'
import { CronKeys, runName } from '../store/keys.js'
import type { OpenRunRecord } from '../store/records.js'

const EVERY_SECOND = '* * * * * *'
const UNSCHEDULED = { name: 'work' }

let sim: CronSimulation

beforeEach(async () => {
  sim = await CronSimulation.start()
})
afterEach(() => sim.stop())

/** Starts a node with this handler for the job `work`. */
async function startNodeWith(name: string, handler: JobHandler): Promise<CronNode> {
  const node = sim.createNode(name)
  node.cron.handle('work', (context) => sim.record(node.worker, context, () => handler(context)))
  await sim.settle(node.cron.start())
  return node
}

const history = (node: CronNode, job = 'work') => sim.settle(node.cron.history(job))

describe('a run', () => {
  test('passes a context to its handler, and records its log and progress', async () => {
    const given: RunContext[] = []
    const a = await startNodeWith('a', (context) => {
      given.push(context)
      context.log('hello')
      context.progress({ done: 1 })
    })
    await sim.put(a, { ...UNSCHEDULED, data: { n: 1 } })
    const run = await sim.settle(a.cron.trigger('work'))
    await sim.run(1_000)
    const [context] = given
    expect(context).toMatchObject({ job: 'work', lane: '', node: 'a', attempt: 1, data: { n: 1 } })
    const [record] = await history(a)
    expect(record).toMatchObject({
      ...{ run, outcome: 'success', log: 'hello\n', progress: { done: 1 } },
      ...{ cause: 'trigger', fencingToken: context!.fencingToken },
    })
  })

  test('has a guard that holds only while the run is active', async () => {
    const held: boolean[] = []
    const a = await startNodeWith('a', async ({ guard }) => {
      const { succeeded } = await a.worker.client
        .txn()
        .if(...guard())
        .commit()
      held.push(succeeded)
    })
    await sim.put(a, UNSCHEDULED)
    await sim.settle(a.cron.trigger('work'))
    await sim.run(1_000)
    const { context } = sim.calls[0]!
    expect(held).toEqual([true])
    expect(context.held).toBe(false)
    const after = a.worker.client.txn().if(...context.guard())
    expect((await sim.settle(after.commit())).succeeded).toBe(false)
  })

  test.each([null, undefined, 'text', Object.create(null)])(
    'fails if its handler throws, whatever the value (%#), but the next run still starts',
    async (thrown) => {
      const a = await startNodeWith('a', () => {
        throw thrown
      })
      await sim.put(a, { name: 'work', schedule: EVERY_SECOND })
      await sim.run(3_000)
      const outcomes = (await history(a)).map(({ outcome }) => outcome)
      expect(outcomes.length).toBeGreaterThanOrEqual(2)
      expect(new Set(outcomes)).toEqual(new Set(['failure']))
    },
  )

  test('that exceeds its time limit is aborted, and abandoned if it ignores the signal', async () => {
    const a = await startNodeWith('a', () => new Promise(() => {}))
    await sim.put(a, { ...UNSCHEDULED, handlerTimeoutMs: 1_000 })
    await sim.settle(a.cron.trigger('work'))
    await sim.run(2_000)
    expect(sim.calls[0]!.context.signal.aborted).toBe(true)
    expect((await sim.settle(a.cron.jobs()))[0]!.running).toHaveLength(1)
    await sim.run(5_000)
    expect((await history(a))[0]!.outcome).toBe('timeout')
    expect((await sim.settle(a.cron.jobs()))[0]!.running).toEqual([])
  })

  test('that fails is retried with growing delays, even on another node', async () => {
    const fails: JobHandler = () => {
      throw new Error('no luck')
    }
    const a = await startNodeWith('a', fails)
    const b = await startNodeWith('b', fails)
    await sim.put(a, { ...UNSCHEDULED, attemptsMax: 3, backoffMinMs: 4_000 })
    await sim.settle(a.cron.trigger('work'))
    await sim.run(1_000)
    const first = sim.calls[0]!
    sim.kill(first.node === 'a' ? a.worker : b.worker)
    await sim.run(60_000)
    expect(sim.calls.map(({ attempt }) => attempt)).toEqual([1, 2, 3])
    expect(sim.calls[1]!.node).not.toBe(first.node)
    expect(new Set(sim.calls.map(({ scheduledMs }) => scheduledMs)).size).toBe(1)
    const tokens = sim.calls.map(({ fencingToken }) => fencingToken)
    expect(tokens).toEqual([...tokens].sort((x, y) => x - y))
    const records = await history(first.node === 'a' ? b : a)
    expect(records).toHaveLength(1)
    expect(records[0]).toMatchObject({ outcome: 'failure', attempt: 3, error: 'Error: no luck' })
  })

  test('whose node crashes starts again with `recover: rerun`, and gets a higher fencing token', async () => {
    const nodes: CronNode[] = [
      await startNodeWith('a', ({ signal }) => sim.sleep(nodes[0]!.worker, 3_000, signal)),
      await startNodeWith('b', ({ signal }) => sim.sleep(nodes[1]!.worker, 3_000, signal)),
    ]
    await sim.put(nodes[0]!, { ...UNSCHEDULED, recover: 'rerun' })
    await sim.settle(nodes[0]!.cron.trigger('work'))
    await sim.run(1_000)
    const [first] = sim.calls
    const [dead, alive] = first!.node === 'a' ? nodes : [nodes[1]!, nodes[0]!]
    sim.kill(dead!.worker)
    await sim.run(15_000)
    expect(sim.calls).toHaveLength(2)
    expect(sim.calls[1]).toMatchObject({ attempt: 2, scheduledMs: first!.scheduledMs })
    expect(sim.calls[1]!.fencingToken).toBeGreaterThan(first!.fencingToken)
    expect((await history(alive!)).map(({ outcome }) => outcome)).toEqual(['success'])
  })

  test('whose marker key is deleted is aborted, and recorded as lost', async () => {
    const a = await startNodeWith('a', ({ signal }) => sim.sleep(a.worker, 60_000, signal))
    await sim.put(a, UNSCHEDULED)
    await sim.settle(a.cron.trigger('work'))
    await sim.run(500)
    await sim.settle(a.worker.client.kv.delete({ prefix: 'cron/g/runs/work/' }))
    await sim.run(1_000)
    expect(sim.calls[0]!.context.signal.aborted).toBe(true)
    expect((await history(a)).map(({ outcome }) => outcome)).toEqual(['lost'])
  })

  test('of a removed job finishes, and leaves nothing behind', async () => {
    const a = await startNodeWith('a', ({ signal }) => sim.sleep(a.worker, 1_000, signal))
    await sim.put(a, UNSCHEDULED)
    await sim.settle(a.cron.trigger('work'))
    await sim.run(500)
    expect(await sim.settle(a.cron.remove('work'))).toBe(true)
    await sim.run(2_000)
    expect(sim.calls[0]!.endMs! - sim.calls[0]!.startMs).toBe(1_000)
    expect(await sim.keys()).toEqual(['cron/g/members/a'])
    expect(await sim.settle(a.cron.remove('work'))).toBe(false)
  })
})

describe('a job', () => {
  test('does not run while it is paused, and does not catch up afterwards', async () => {
    const a = await startNodeWith('a', () => {})
    await sim.put(a, { name: 'work', schedule: EVERY_SECOND, catchUp: 'all' })
    await sim.run(3_000)
    await sim.settle(a.cron.pause({ note: 'maintenance', by: 'ann', job: 'work' }))
    const before = sim.calls.length
    await sim.run(10_000)
    expect(sim.calls).toHaveLength(before)
    const [info] = await sim.settle(a.cron.jobs())
    expect(info).toMatchObject({ nextMs: undefined, paused: { note: 'maintenance', by: 'ann' } })
    await sim.settle(a.cron.trigger('work'))
    await sim.run(500)
    expect(sim.calls).toHaveLength(before + 1)
    await sim.settle(a.cron.resume({ job: 'work' }))
    await sim.run(3_000)
    expect(sim.calls.length - before - 1).toBeLessThanOrEqual(4)
  })

  test('is paused when its group is paused', async () => {
    const a = await startNodeWith('a', () => {})
    await sim.put(a, { name: 'work', schedule: EVERY_SECOND })
    await sim.settle(a.cron.pause({ note: 'all of it' }))
    const before = sim.calls.length
    await sim.run(5_000)
    expect(sim.calls).toHaveLength(before)
    await sim.settle(a.cron.resume())
    await sim.run(5_000)
    expect(sim.calls.length).toBeGreaterThanOrEqual(before + 4)
  })

  test('is paused after a failed run if pauseOnFailure is set', async () => {
    const a = await startNodeWith('a', () => {
      throw new Error('broken')
    })
    await sim.put(a, { name: 'work', schedule: EVERY_SECOND, pauseOnFailure: true })
    await sim.run(5_000)
    expect(sim.calls).toHaveLength(1)
    const [info] = await sim.settle(a.cron.jobs())
    expect(info!.paused!.note).toMatch(/broken/)
  })

  test('with runAtMs or runInMs runs once, immediately if that time has passed', async () => {
    const a = await sim.startNode('a', { soon: 0, over: 0 })
    await sim.put(a, { name: 'soon', runInMs: 2_000 })
    await sim.put(a, { name: 'over', runAtMs: sim.wallMs - 1_000 })
    await sim.run(1_000)
    expect(sim.calls.map(({ job }) => job)).toEqual(['over'])
    // Putting the job again does not change it.
    await sim.put(a, { name: 'soon', runInMs: 2_000 })
    await sim.run(20_000)
    expect(sim.calls.map(({ job }) => job)).toEqual(['over', 'soon'])
  })

  test('stops after runsMax ticks', async () => {
    const a = await startNodeWith('a', () => {})
    await sim.put(a, { name: 'work', schedule: EVERY_SECOND, runsMax: 3 })
    await sim.run(10_000)
    expect(sim.calls).toHaveLength(3)
    expect((await sim.settle(a.cron.jobs()))[0]!.nextMs).toBeUndefined()
  })

  test('with `after` runs once for each run of the other job that has the required outcome', async () => {
    const a = sim.createNode('a', { report: 0, alarm: 0 })
    let fails = false
    a.cron.handle('work', () => {
      if (fails) throw new Error('no')
    })
    await sim.settle(a.cron.start())
    await sim.put(a, UNSCHEDULED)
    await sim.put(a, { name: 'report', after: { job: 'work' } })
    await sim.put(a, { name: 'alarm', after: { job: 'work', on: 'failure' } })
    await sim.settle(a.cron.trigger('work'))
    await sim.run(1_000)
    expect(sim.calls.map(({ job }) => job)).toEqual(['report'])
    fails = true
    await sim.settle(a.cron.trigger('work'))
    await sim.run(1_000)
    expect(sim.calls.map(({ job }) => job)).toEqual(['report', 'alarm'])
    const circle = await sim.failure(a.cron.put({ ...UNSCHEDULED, after: { job: 'report' } }))
    expect(circle).toMatchObject({ code: 'invalid-argument' })
  })

  test('with `after` also follows a run that was already active when the job was put', async () => {
    const a = await sim.startNode('a', { work: 5_000, report: 0 })
    await sim.put(a, UNSCHEDULED)
    await sim.settle(a.cron.trigger('work'))
    await sim.run(1_000)
    await sim.startNode('b', { report: 0 })
    await sim.put(a, { name: 'report', after: { job: 'work' } })
    await sim.run(10_000)
    expect(sim.calls.map(({ job }) => job)).toEqual(['work', 'report'])
  })

  test('runs each tick once on each of n nodes, or on every node', async () => {
    const jobs = { two: 0, all: 0, web: 0 }
    const a = await sim.startNode('a', jobs, { tags: { role: 'web' } })
    await sim.startNode('b', jobs)
    const c = await sim.startNode('c', jobs)
    await sim.put(a, { name: 'two', schedule: EVERY_SECOND, nodes: 2 })
    await sim.put(a, { name: 'all', schedule: EVERY_SECOND, nodes: 'all' })
    await sim.put(a, { name: 'web', schedule: EVERY_SECOND, tags: { role: 'web' } })
    await sim.run(10_500)
    const nodesOf = (job: string) => {
      const byTick = new Map<number, string[]>()
      for (const call of sim.calls.filter((one) => one.job === job))
        byTick.set(call.scheduledMs, [...(byTick.get(call.scheduledMs) ?? []), call.node])
      return [...byTick.values()].map((nodes) => nodes.sort().join())
    }
    expect(nodesOf('two').every((nodes) => nodes.length === 3)).toBe(true)
    expect(new Set(nodesOf('all'))).toEqual(new Set(['a,b,c']))
    expect(new Set(nodesOf('web'))).toEqual(new Set(['a']))
    // The other nodes continue without it.
    await sim.settle(c.cron.close())
    const from = sim.calls.length
    await sim.run(5_000)
    const after = sim.calls.slice(from)
    expect(new Set(after.filter(({ job }) => job === 'all').map(({ node }) => node))).toEqual(
      new Set(['a', 'b']),
    )
    expect(after.filter(({ job }) => job === 'two').length).toBeGreaterThanOrEqual(8)
  })

  test('keeps only historyMax runs', async () => {
    const a = await startNodeWith('a', () => {})
    await sim.put(a, { name: 'work', schedule: EVERY_SECOND, historyMax: 5 })
    await sim.run(40_000)
    expect((await history(a)).length).toBeLessThanOrEqual(5 + 8)
    await sim.put(a, { name: 'work', schedule: EVERY_SECOND, historyAgeMs: 4_000 })
    await sim.run(20_000)
    expect((await history(a)).length).toBeLessThanOrEqual(4 + 9)
  })

  test('keeps only historyMax runs if all nodes crash', async () => {
    const a = await startNodeWith('a', () => {})
    await sim.put(a, { ...UNSCHEDULED, historyMax: 5 })
    const keys = new CronKeys('cron', 'g')
    for (let i = 0; i < 30; i++) {
      const run = runName(sim.wallMs)
      const lane = { job: 'work', lane: '' }
      // What a crashed process leaves behind once its lease has expired.
      const left: OpenRunRecord = {
        ...{ ...lane, run, scheduledMs: sim.wallMs, dueMs: sim.wallMs, cause: 'tick' },
        ...{ overlap: 'skip', phase: 'running', attempt: 1, losses: 0, node: 'killed' },
      }
      await sim.settle(a.worker.client.kv.put(keys.openRun(lane, run), JSON.stringify(left)))
      await sim.run(1_000)
    }
    expect(a.reported.filter(({ name }) => name === 'recovered')).toHaveLength(30)
    const all = await history(a)
    expect(new Set(all.map(({ outcome }) => outcome))).toEqual(new Set(['lost']))
    expect(all.length).toBeGreaterThanOrEqual(5)
    expect(all.length).toBeLessThanOrEqual(5 + 8)
  })

  test('runs past ticks one at a time with backfill()', async () => {
    const a = await startNodeWith('a', ({ signal }) => sim.sleep(a.worker, 100, signal))
    await sim.put(a, { name: 'work', schedule: '0 * * * * *' })
    const fromMs = Math.floor(sim.wallMs / 3_600_000) * 3_600_000 - 7_200_000
    expect(await sim.settle(a.cron.backfill('work', fromMs, fromMs + 300_000))).toBe(5)
    await sim.run(2_000)
    const minutes = sim.calls.map(({ scheduledMs }) => (scheduledMs - fromMs) / 60_000)
    expect(minutes).toEqual([1, 2, 3, 4, 5])
  })
})

describe('if the response is lost', () => {
  test('to the claim of a tick, the tick runs once, with its own fencing token', async () => {
    const a = await startNodeWith('a', () => {})
    await sim.put(a, { name: 'work', schedule: EVERY_SECOND })
    for (let i = 0; i < 10; i++) {
      void a.worker
        .injectFault('Txn', i % 2 === 0 ? 'answerLost' : 'arrivesLate')
        .then((go) => (i % 4 === 1 ? go() : undefined))
      await sim.run(1_500)
    }
    const ticks = sim.ticks('work')
    expect(ticks.length).toBeGreaterThan(10)
    expect(new Set(ticks).size).toBe(ticks.length)
    expect(new Set(sim.calls.map(({ fencingToken }) => fencingToken)).size).toBe(ticks.length)
    expect((await sim.settle(a.cron.jobs()))[0]!.running).toEqual([])
  })

  test('to the transaction that records missed ticks, they are reported once', async () => {
    const a = sim.createNode('a', { work: 0 })
    await sim.put(a, { name: 'work', schedule: '*/10 * * * * *', catchUp: 'skip' })
    await sim.run(60_000)
    void a.worker.injectFault('Txn', 'answerLost')
    await sim.settle(a.cron.start())
    await sim.run(2_000)
    expect(a.reported.filter(({ name }) => name === 'missed')).toHaveLength(1)
    expect(sim.calls).toHaveLength(1)
  })

  test('to a put, it still succeeds', async () => {
    const a = sim.createNode('a')
    void a.worker.injectFault('Txn', 'answerLost')
    expect(await sim.put(a, UNSCHEDULED)).toBe(true)
    expect(await sim.put(a, UNSCHEDULED)).toBe(false)
  })

  test.each([
    ['creates', undefined],
    ['changes', UNSCHEDULED],
  ])('to a put that %s a job, it does not undo a later put', async (_, before) => {
    const [a, b] = [sim.createNode('a'), sim.createNode('b')]
    if (before) await sim.put(a, before)
    const lost = a.worker.injectFault('Txn', 'answerLost')
    const putting = a.cron.put({ ...UNSCHEDULED, data: 'earlier' })
    await sim.settle(lost)
    await sim.run(20)
    await sim.put(b, { ...UNSCHEDULED, data: 'later' })
    expect(await sim.settle(putting)).toBe(true)
    expect((await sim.settle(a.cron.jobs()))[0]!.job.data).toBe('later')
  })

  describe.each([
    ['creates', undefined],
    ['changes', UNSCHEDULED],
  ])('to a put that %s a job, which is removed before the retry', (_, before) => {
    test.each([
      ['answerLost', 'stays removed', []],
      ['arrivesLate', 'is stored', ['new']],
    ] as const)('after %s, the job %s', async (fault, _outcome, expected) => {
      const [a, b] = [sim.createNode('a'), sim.createNode('b')]
      if (before) await sim.put(a, before)
      const lost = a.worker.injectFault('Txn', fault)
      const putting = a.cron.put({ ...UNSCHEDULED, data: 'new' })
      await sim.settle(lost)
      await sim.run(20)
      await sim.settle(b.cron.remove('work'))
      expect(await sim.settle(putting)).toBe(true)
      expect((await sim.settle(a.cron.jobs())).map(({ job }) => job.data)).toEqual(expected)
    })
  })

  test('to a put with removeWhenDone, the job runs once', async () => {
    await startNodeWith('a', () => {})
    const admin = sim.createNode('admin')
    void admin.worker.injectFault('Txn', 'answerLost')
    await sim.put(admin, { name: 'work', runInMs: 0, removeWhenDone: true })
    await sim.run(5_000)
    expect(sim.calls).toHaveLength(1)
  })

  test('to a put that arrives after the removal of its job, the job stays removed', async () => {
    const a = sim.createNode('a')
    const late = a.worker.injectFault('Txn', 'arrivesLate')
    await sim.put(a, UNSCHEDULED)
    await sim.settle(a.cron.remove('work'))
    await sim.settle((await late)())
    expect(await sim.settle(a.cron.jobs())).toEqual([])
  })

  test('to a removal, a job that is put before the retry stays', async () => {
    const [a, b] = [sim.createNode('a'), sim.createNode('b')]
    await sim.put(a, UNSCHEDULED)
    const lost = a.worker.injectFault('Txn', 'answerLost')
    const removing = a.cron.remove('work')
    await sim.settle(lost)
    await sim.run(20)
    expect(await sim.settle(b.cron.put(UNSCHEDULED))).toBe(true)
    expect(await sim.settle(removing)).toBe(true)
    expect(await sim.settle(a.cron.jobs())).toHaveLength(1)
  })

  test('to a removal that arrives after the next put, the new job stays', async () => {
    const a = sim.createNode('a')
    await sim.put(a, UNSCHEDULED)
    const late = a.worker.injectFault('Txn', 'arrivesLate')
    expect(await sim.settle(a.cron.remove('work'))).toBe(true)
    await sim.put(a, UNSCHEDULED)
    await sim.settle((await late)())
    expect(await sim.settle(a.cron.jobs())).toHaveLength(1)
  })

  test('to a trigger, the job runs once', async () => {
    const a = await startNodeWith('a', () => {})
    await sim.put(a, UNSCHEDULED)
    const admin = sim.createNode('admin')
    void admin.worker.injectFault('Txn', 'answerLost')
    await sim.settle(admin.cron.trigger('work'))
    await sim.run(2_000)
    expect(sim.calls).toHaveLength(1)
  })
})

describe('invalid calls are rejected', () => {
  const INVALID_JOBS: [string, object][] = [
    ['no name', { name: '' }],
    ['a name of 200 KiB', { name: 'n'.repeat(200 * 1024) }],
    ['an invalid schedule', { name: 'a', schedule: 'soon' }],
    ['an unknown time zone', { name: 'a', schedule: '* * * * *', timeZone: 'Mars/Base' }],
    ['both a schedule and runAtMs', { name: 'a', schedule: '* * * * *', runAtMs: 1 }],
    ['zero nodes', { name: 'a', nodes: 0 }],
    ['zero attempts', { name: 'a', attemptsMax: 0 }],
    ['an unknown policy', { name: 'a', overlap: 'maybe' }],
    ['a time limit of zero', { name: 'a', handlerTimeoutMs: 0 }],
    ['an end before the start', { name: 'a', startMs: 2, endMs: 1 }],
    ['a job that runs after itself', { name: 'a', after: { job: 'a' } }],
  ]
  test.each(INVALID_JOBS)('%s', async (_what, job) => {
    const { cron } = sim.createNode('a')
    expect((await sim.failure(cron.put(job as never))).code).toBe('invalid-argument')
  })

  test('a second handler, unknown jobs, and start() after close()', async () => {
    const { cron } = sim.createNode('a', { work: 0 })
    expect(() => cron.handle('work', () => {})).toThrow(/already/)
    expect((await sim.failure(cron.trigger('none'))).code).toBe('not-found')
    expect((await sim.failure(cron.next('none'))).code).toBe('not-found')
    await sim.settle(cron.close())
    await sim.settle(cron.close())
    expect((await sim.failure(cron.start())).code).toBe('closed')
  })
})

test('a pending start() fails when the node is closed', async () => {
  const a = sim.createNode('a', { work: 0 })
  sim.cut(a.worker)
  const starting = a.cron.start()
  await sim.run(1_000)
  const failing = sim.failure(starting)
  await sim.settle(a.cron.close())
  expect((await failing).code).toBe('closed')
})

test('a node stops when its client is closed, and reports it', async () => {
  const a = await sim.startNode('a', { work: 0 })
  await sim.put(a, { name: 'work', schedule: EVERY_SECOND })
  await sim.run(2_000)
  a.worker.client.close()
  const before = sim.calls.length
  await sim.run(5_000)
  expect(sim.calls).toHaveLength(before)
  const [first] = a.reported.filter(({ name }) => name === 'error')
  expect(first!.event).toMatchObject({ code: 'closed' })
})

test('a failing handler does not affect other jobs', async () => {
  const a = sim.createNode('a', { good: 0 })
  a.cron.handle('bad', () => Promise.reject(undefined))
  await sim.settle(a.cron.start())
  await sim.put(a, { name: 'good', schedule: EVERY_SECOND })
  await sim.put(a, { name: 'bad', schedule: EVERY_SECOND })
  await sim.run(5_500)
  expect(sim.ticks('good').length).toBeGreaterThanOrEqual(5)
  expect((await history(a, 'bad'))[0]!.outcome).toBe('failure')
})
