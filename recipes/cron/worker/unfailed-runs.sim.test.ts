/** Runs that never failed are neither lost nor charged an attempt. */

import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { CronSimulation } from '../../../test/support/simulated-cluster/cron-simulation.js'
import { Cron, type CronJob } from '../../index.js'

let sim: CronSimulation

beforeEach(async () => {
  sim = await CronSimulation.start()
})
afterEach(() => sim.stop())

test.each<Partial<CronJob>>([{ recover: 'rerun' }, { attemptsMax: 2 }])(
  'a run of a job with %j survives 12 deploys as its first attempt',
  async (options) => {
    await sim.put(sim.createNode('admin'), { name: 'work', runInMs: 0, ...options })
    for (let i = 1; i <= 12; i++) {
      const { cron } = await sim.startNode(`old-${i}`, { work: 60_000 })
      await sim.until('the run', () => sim.calls.length === i)
      await sim.settle(cron.close({ drainMs: 100 }))
    }
    await sim.put(sim.createNode('admin-2'), { name: 'work', schedule: '@yearly', ...options })
    const last = await sim.startNode('new', { work: 0 })
    await sim.run(1_500)
    expect(sim.calls.map(({ attempt }) => attempt)).toEqual(Array(13).fill(1))
    const history = await sim.settle(last.cron.history('work'))
    expect(history).toMatchObject([{ outcome: 'success', attempt: 1 }])
  },
)

test('a run that may start only once does not start again after close() aborted it', async () => {
  const a = await sim.startNode('a', { work: 60_000 })
  await sim.put(a, { name: 'work', runInMs: 0 })
  await sim.run(500)
  await sim.settle(a.cron.close({ drainMs: 0 }))
  const b = await sim.startNode('b', { work: 0 })
  await sim.run(2_000)
  expect(await sim.settle(b.cron.history('work'))).toMatchObject([{ outcome: 'aborted' }])
  expect(sim.calls).toHaveLength(1)
})

test.each<[Partial<CronJob>, boolean]>([
  [{}, true],
  [{ recover: 'rerun' }, false],
  [{ attemptsMax: 2 }, false],
])('the log of an aborted run with %j advises recover: %s', async (options, isAdvised) => {
  const cron = sim.createUnheardCron('a')
  cron.handle('work', () => new Promise(() => {}))
  await sim.settle(cron.start())
  await sim.settle(cron.put({ name: 'work', runInMs: 0, ...options }))
  await sim.run(500)
  await sim.settle(cron.close({ drainMs: 0 }))
  const lines = sim.logged.filter((line) => line.includes('was aborted'))
  expect(lines.map((line) => line.includes("recover: 'rerun'"))).toEqual([isAdvised])
})

test('a tick whose claim is in flight during close() runs on the next node', async () => {
  const a = await sim.startNode('a', { work: 1_000 })
  await sim.put(a, { name: 'work', runInMs: 1_000 })
  const send = await sim.settle(a.worker.injectFault('Txn', 'held'))
  const closing = a.cron.close({ drainMs: 0 })
  await send()
  await sim.settle(closing)
  const b = await sim.startNode('b', { work: 1_000 })
  await sim.run(3_000)
  expect(sim.calls).toMatchObject([{ node: 'b', attempt: 1 }])
  expect(await sim.settle(b.cron.history('work'))).toMatchObject([{ outcome: 'success' }])
})

test('a draining handler can put and trigger jobs, and its followers run', async () => {
  const jobs = { put: 0, triggered: 0, follower: 0 }
  const a = sim.createNode('a', jobs)
  a.cron.handle('work', async () => {
    await sim.sleep(a.worker, 2_000)
    await a.cron.put({ name: 'put', runInMs: 0 })
    await a.cron.trigger('triggered')
  })
  await sim.settle(a.cron.start())
  await sim.put(a, { name: 'triggered' })
  await sim.put(a, { name: 'follower', after: { job: 'work' } })
  await sim.put(a, { name: 'work', runInMs: 0 })
  await sim.run(500)
  await sim.settle(a.cron.close())
  await sim.startNode('b', jobs)
  await sim.run(2_000)
  const calls = sim.calls.map(({ job, node }) => `${job} ${node}`)
  expect(calls.sort()).toEqual(['follower b', 'put b', 'triggered b'])
})

test('a job that its own handler puts again runs again, even if it is due at once', async () => {
  const a = sim.createNode('a')
  let runs = 0
  a.cron.handle('poll', async () => {
    if (++runs < 5) await a.cron.put({ name: 'poll', runAtMs: Math.floor(sim.wallMs) + runs })
    await sim.sleep(a.worker, 500)
  })
  await sim.settle(a.cron.start())
  await sim.put(a, { name: 'poll', runInMs: 0 })
  await sim.run(5_000)
  expect(runs).toBe(5)
})

test('of two processes with one node name, only the one with the handler claims ticks', async () => {
  const old = new Cron(sim.worker('old').client, 'g', { node: 'a' })
  await sim.settle(old.start())
  const a = await sim.startNode('a', { work: 0 })
  await sim.run(2_000)
  await sim.put(a, { name: 'work', schedule: '* * * * * *' })
  await sim.run(10_000)
  expect(sim.calls).toHaveLength(10)
})

test('a run whose job is removed during the claim leaves no key behind', async () => {
  const a = await sim.startNode('a', { work: 0 })
  await sim.put(a, { name: 'work', runInMs: 1_000 })
  await sim.settle(a.worker.injectFault('Txn', 'answerLost'))
  await sim.settle(sim.createNode('admin').cron.remove('work'))
  await sim.run(2_000)
  expect(await sim.keys()).toEqual(['cron/g/members/a'])
})

test('a triggered run that is skipped is reported', async () => {
  const a = await sim.startNode('a', { work: 5_000 })
  await sim.put(a, { name: 'work', overlap: 'skip' })
  for (let i = 0; i < 2; i++) await sim.settle(a.cron.trigger('work'))
  await sim.run(1_000)
  expect(sim.eventsOf(a, 'skipped')).toMatchObject([{ job: 'work' }])
})

test('no tick runs twice or is lost if a node has to read the group again', async () => {
  const a = await sim.startNode('a', { beat: 300, late: 0 }, { ttlSeconds: 30 })
  const admin = sim.createNode('admin')
  await sim.put(a, { name: 'beat', schedule: '* * * * * *', catchUp: 'all' })
  await sim.run(2_000)
  sim.cut(a.worker)
  await sim.put(admin, { name: 'late', runInMs: 0 })
  await sim.put(admin, { name: 'gone' })
  await sim.settle(admin.cron.remove('gone'))
  const { kv } = admin.worker.client
  await sim.settle(kv.put('other', '').then(({ revision }) => kv.compact(revision)))
  await sim.run(3_000)
  sim.heal()
  await sim.run(15_000)
  const ticks = sim.ticks('beat')
  expect(ticks).toEqual(ticks.map((_, i) => ticks[0]! + i))
  expect(ticks.length).toBeGreaterThanOrEqual(19)
  expect(sim.ticks('late')).toHaveLength(1)
})
