/** Pauses apply to the job or the group that the caller meant, and only to their own period. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import {
  type CronNode,
  CronSimulation,
} from '../../../test/support/simulated-cluster/cron-simulation.js'

const EVERY_SECOND = '* * * * * *'

let sim: CronSimulation
let node: CronNode

beforeEach(async () => {
  sim = await CronSimulation.start()
  node = await sim.startNode('a', { invoices: 0, reports: 0 })
  for (const name of ['invoices', 'reports']) await sim.put(node, { name, schedule: EVERY_SECOND })
})
afterEach(() => sim.stop())

const pausedJobs = async () =>
  (await sim.settle(node.cron.jobs()))
    .filter(({ paused }) => paused !== undefined)
    .map(({ job }) => job.name)

test('pause({ job }) pauses only that job, until resume({ job })', async () => {
  await sim.settle(node.cron.pause({ job: 'invoices', note: 'audit', by: 'ann' }))
  expect(await pausedJobs()).toEqual(['invoices'])
  const [invoices] = await sim.settle(node.cron.jobs())
  expect(invoices!.paused).toMatchObject({ note: 'audit', by: 'ann' })
  await sim.settle(node.cron.resume({ job: 'invoices' }))
  expect(await pausedJobs()).toEqual([])
})

test('pause() without a job pauses the whole group', async () => {
  await sim.settle(node.cron.pause({ note: 'maintenance' }))
  expect(await pausedJobs()).toEqual(['invoices', 'reports'])
  await sim.settle(node.cron.resume())
  expect(await pausedJobs()).toEqual([])
})

test('pausing or resuming a job that does not exist is rejected', async () => {
  expect(await sim.failure(node.cron.pause({ job: 'invoice' }))).toMatchObject({
    code: 'not-found',
    message: expect.stringContaining("'invoice'"),
  })
  expect((await sim.failure(node.cron.resume({ job: 'invoice' }))).code).toBe('not-found')
})

test.each([
  [['invoices']],
  [['audit', { job: 'invoices' }]],
  [[undefined, { job: 'invoices' }]],
  [[{}, { job: 'invoices' }]],
])('the arguments %j are refused, and change no job', async (args) => {
  await sim.settle(node.cron.pause({ job: 'reports' }))
  for (const method of [node.cron.pause, node.cron.resume]) {
    expect(await sim.failure(Reflect.apply(method, node.cron, args))).toMatchObject({
      code: 'invalid-argument',
      message: expect.stringContaining('{ job'),
    })
    expect(await pausedJobs()).toEqual(['reports'])
  }
})

test.each(['pause', 'resume'] as const)('%s({ job: undefined }) is refused', async (method) => {
  const cron = sim.createUnheardCron('admin')
  const options: object = { job: undefined }
  if (method === 'resume') await sim.settle(cron.pause())
  await expect(sim.settle(cron[method](options))).rejects.toThrow(/job: undefined.*leave out/)
  expect(await pausedJobs()).toHaveLength(method === 'resume' ? 2 : 0)
})

test.each([false, true])(
  'resume({ job }) says that the group is paused (job: %s)',
  async (both) => {
    const cron = sim.createUnheardCron('admin')
    await sim.settle(cron.resume({ job: 'reports' }))
    await sim.settle(cron.pause())
    if (both) await sim.settle(cron.pause({ job: 'invoices' }))
    await sim.settle(cron.resume({ job: 'invoices' }))
    expect(await pausedJobs()).toEqual(['invoices', 'reports'])
    expect(sim.logged).toEqual([expect.stringMatching(/'invoices' stays paused.*resume\(\)/)])
  },
)

describe.each([
  ['group', {}],
  ['job', { job: 'reminder' }],
])('a %s with a job that runs once', (_name, target) => {
  async function runNode(): Promise<CronNode> {
    const runner = await sim.startNode('b', { reminder: 0 })
    await sim.run(2_000)
    return runner
  }

  beforeEach(() => sim.put(node, { name: 'reminder', runInMs: 1_000 }))

  test.each([false, true])('is not changed by resume() (paused earlier: %s)', async (wasPaused) => {
    if (wasPaused) await sim.settle(node.cron.pause(target).then(() => node.cron.resume(target)))
    await sim.run(2_000)
    const readPauses = () => sim.settle(node.worker.client.kv.getAll('cron/g/paused/'))
    const { kvs } = await readPauses()
    await sim.settle(node.cron.resume(target))
    expect((await readPauses()).kvs).toEqual(kvs)
    await runNode()
    expect(sim.ticks('reminder')).toHaveLength(1)
  })

  test('still runs it if it was due before the pause began', async () => {
    await sim.run(2_000)
    for (const method of ['pause', 'pause', 'resume', 'pause', 'resume'] as const) {
      await sim.settle(node.cron[method](target))
      await sim.run(1_000)
    }
    await runNode()
    expect(sim.ticks('reminder')).toHaveLength(1)
  })

  test('runs it if it was due during one of many pauses', async () => {
    for (let i = 0; i < 12; i++) {
      await sim.settle(node.cron.pause(target))
      await sim.run(1_500)
      await sim.settle(node.cron.resume(target))
    }
    await runNode()
    expect(sim.ticks('reminder')).toHaveLength(1)
  })
})

test('many clients can pause and resume at the same time', async () => {
  const many = (call: (i: number) => Promise<void>) =>
    sim.settle(Promise.all(Array.from({ length: 30 }, (_, i) => call(i))))
  await many((i) => node.cron.pause({ note: `note ${i}` }))
  expect(await pausedJobs()).toEqual(['invoices', 'reports'])
  await many(() => node.cron.resume())
  expect(await pausedJobs()).toEqual([])
})
