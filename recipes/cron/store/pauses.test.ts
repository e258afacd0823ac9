/** Pausing one job and pausing the whole group cannot be confused. */

import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { type CronNode, CronSimulation } from '../../../test/sim/cron-simulation.js'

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

test('a note that is the name of a job is rejected, and any other note pauses the group', async () => {
  for (const call of [node.cron.pause('invoices'), node.cron.resume('invoices')])
    expect(await sim.failure(call)).toMatchObject({
      code: 'invalid-argument',
      message: expect.stringContaining("{ job: 'invoices' }"),
    })
  expect(await pausedJobs()).toEqual([])
  expect(await sim.settle(node.cron.pause('maintenance'))).toBe(true)
  expect(await pausedJobs()).toEqual(['invoices', 'reports'])
})

test('resume(undefined, { job }), which the first release allows, resumes only that job', async () => {
  const released = node.cron.resume as (note?: string, options?: object) => Promise<boolean>
  await sim.settle(node.cron.pause({ job: 'invoices' }))
  await sim.settle(node.cron.pause({ job: 'reports' }))
  await sim.settle(released.call(node.cron, undefined, { job: 'invoices' }))
  expect(await pausedJobs()).toEqual(['reports'])
})
