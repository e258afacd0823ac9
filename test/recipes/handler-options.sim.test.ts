/** Cron and queues use the same names for a handler's time limit and for retries. */

import { afterEach, beforeEach, expect, test } from '@jest/globals'
import {
  Cron,
  type CronJob,
  type ItemFailedEvent,
  type Queue,
  type QueueItem,
  type RunContext,
} from '../../recipes/index.js'
import { CoordinatorSimulation } from '../support/simulated-cluster/coordinator-simulation.js'

let sim: CoordinatorSimulation

beforeEach(async () => {
  sim = await CoordinatorSimulation.start()
})
afterEach(() => sim.stop())

const OPTIONS = { backoffMinMs: 10, attemptsMax: 3, backoffMaxMs: 20, handlerTimeoutMs: 500 }

const readJob = async (cron: Cron) => (await sim.settle(cron.jobs()))[0]!.job

test('a declared job is limited and retried', async () => {
  let attempts = 0
  const hang = ({ signal }: RunContext) => {
    attempts++
    return new Promise<void>((end) => signal.addEventListener('abort', () => end()))
  }
  const { app } = sim.createInstance('a')
  const cron = await sim.settle(app.schedule('j', '0 0 1 1 *', hang, OPTIONS))
  await sim.settle(cron.trigger('j'))
  await sim.run(5_000)
  expect(attempts).toBe(3)
})

test.each<[Partial<CronJob>, unknown[]]>([
  [{}, [500, 3, 10]],
  [{ handlerTimeoutMs: 7, attemptsMax: 5 }, [7, 5, 10]],
  [{ handlerTimeoutMs: undefined }, [undefined, 3, 10]],
])('a job that was read back can be put with %p', async (change, expected) => {
  const cron = new Cron(sim.worker('a').client, 'g')
  await sim.settle(cron.put({ name: 'j', ...OPTIONS }))
  await sim.settle(cron.put({ ...(await readJob(cron)), ...change }))
  const { handlerTimeoutMs, attemptsMax, backoffMinMs } = await readJob(cron)
  expect([handlerTimeoutMs, attemptsMax, backoffMinMs]).toEqual(expected)
})

test.each([
  [{ attemptsMax: 0 }, /^attemptsMax must/],
  [{ handlerTimeoutMs: 0 }, /^handlerTimeoutMs must/],
])('a job with %j is refused', async (options, message) => {
  const cron = new Cron(sim.worker('a').client, 'g')
  await expect(cron.put({ name: 'j', ...options })).rejects.toThrow(message)
})

test('the types of a queue need no argument, and a union narrows in a handler', async () => {
  type Task = { kind: 'mail'; to: string } | { kind: 'page'; id: number }
  const { app } = sim.createInstance('a')
  const handle = ({ value }: QueueItem<Task>) => (value.kind === 'mail' ? value.to : value.id)
  app
    .queue<Task>('q')
    .consume(handle)
    .on('failed', (_: ItemFailedEvent) => {})
  const untyped: Queue = app.queue('q')
  expect(await sim.settle(untyped.run({ kind: 'page', id: 7 }))).toBe(7)
})
