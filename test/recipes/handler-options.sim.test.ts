/** Cron and queues use the same names for a handler's time limit and for retries. */

import { afterEach, beforeEach, expect, test } from '@jest/globals'
import {
  Cron,
  type CronJob,
  type ItemFailedEvent,
  Queue,
  type QueueItem,
} from '../../recipes/index.js'
import { CoordinatorSimulation } from '../support/simulated-cluster/coordinator-simulation.js'

let sim: CoordinatorSimulation

beforeEach(async () => {
  sim = await CoordinatorSimulation.start()
})
afterEach(() => sim.stop())

const RETRY = { backoffMinMs: 10, attemptsMax: 3, backoffMaxMs: 20 }
const CURRENT = { ...RETRY, jitterMs: 1, handlerTimeoutMs: 500 }
const OLDER = { retry: RETRY, jitterMs: 1, timeoutMs: 500 }

const readJob = async (cron: Cron) => (await sim.settle(cron.jobs()))[0]!.job

test('both spellings store the same job', async () => {
  const cron = new Cron(sim.worker('a').client, 'g')
  await sim.settle(cron.add({ name: 'j', ...CURRENT }))
  for (const options of [OLDER, CURRENT, { ...OLDER, ...CURRENT }])
    expect(await sim.settle(cron.put({ name: 'j', ...options }))).toBe(false)
})

test('both spellings declare the same job, which is limited and retried', async () => {
  let attempts = 0
  const declare = (name: string, options: object) =>
    sim.settle(
      sim.createInstance(name).app.schedule(
        'j',
        '0 0 1 1 *',
        ({ signal }) => {
          attempts++
          return new Promise<void>((end) => signal.addEventListener('abort', () => end()))
        },
        options,
      ),
    )
  const cron = await declare('new', CURRENT)
  const job = await readJob(cron)
  expect(await readJob(await declare('old', OLDER))).toEqual(job)
  await sim.settle(cron.trigger('j'))
  await sim.run(5_000)
  expect(attempts).toBe(3)
})

test.each<[Partial<CronJob>, unknown[]]>([
  [{}, [500, 3, 10]],
  [{ handlerTimeoutMs: 7, attemptsMax: 5 }, [7, 5, 10]],
  [{ handlerTimeoutMs: undefined }, [undefined, 3, 10]],
  [{ timeoutMs: 7, retry: { attemptsMax: 5 } }, [7, 5, undefined]],
])('a job that was read back can be put with %p', async (change, expected) => {
  const cron = new Cron(sim.worker('a').client, 'g')
  await sim.settle(cron.put({ name: 'j', ...CURRENT }))
  await sim.settle(cron.put({ ...(await readJob(cron)), ...change }))
  const { handlerTimeoutMs, attemptsMax, backoffMinMs } = await readJob(cron)
  expect([handlerTimeoutMs, attemptsMax, backoffMinMs]).toEqual(expected)
})

test.each([
  [{ handlerTimeoutMs: 1, timeoutMs: 2 }, /timeoutMs is 2. Pass only handlerTimeoutMs/],
  [{ attemptsMax: 1, retry: { attempts: 2 } }, /retry.attempts is 2. Pass only attemptsMax/],
  [{ attemptsMax: 0 }, /^attemptsMax must/],
  [{ handlerTimeoutMs: 0 }, /^handlerTimeoutMs must/],
])('a job with %j is refused', async (options, message) => {
  const cron = new Cron(sim.worker('a').client, 'g')
  await expect(cron.put({ name: 'j', ...options })).rejects.toThrow(message)
})

test.each<[object, RegExp]>([
  [{ retry: RETRY }, /Pass attemptsMax/],
  [{ timeoutMs: 5 }, /pass handlerTimeoutMs to consume/],
])('a queue names the option to use for %j', (options, message) => {
  const { app } = sim.createInstance('a')
  expect(() => new Queue(app.client, 'q', options)).toThrow(message)
  expect(() => app.queue('q', options)).toThrow(message)
  expect(() => app.queue('q').consume(() => {}, options)).toThrow(message)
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
