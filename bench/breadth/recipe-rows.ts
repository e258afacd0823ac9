/** The rows that compare calls of the recipes with BullMQ and Redis. */

import assert from 'node:assert/strict'
import { Queue as BullQueue, Worker } from 'bullmq'
import { Redis } from 'ioredis'
import { Coordinator, type CoordinatorQueueOptions } from '../../recipes/index.js'
import { type BreadthRow, repeat, type Trial } from './trial.js'

const ITEMS_PER_CALL = 500
const HANDLERS = 100
/** Calls of a row whose size is that of the stored data. */
const CALLS = 1_000
const TIME_ZONES = ['Europe/Berlin', 'America/New_York', 'Asia/Tokyo']

/** How the handler of each item ends. */
type Outcome = 'done' | 'dead'

/** The rows. Each checks that its call has done the work. */
export const RECIPE_ROWS: readonly BreadthRow[] = [
  {
    name: 'requeue',
    call: '`dead.requeueAll`',
    peerName: 'BullMQ',
    size: [500, 'items'],
    async ours(trial) {
      const queue = await finishItems(trial, 'dead')
      return async () => assert.equal(await queue.dead.requeueAll(), trial.size)
    },
    async peer(trial) {
      const queue = await finishBullJobs(trial, 'dead')
      return () => queue.retryJobs()
    },
  },
  {
    name: 'purge',
    call: '`purge`',
    peerName: 'BullMQ',
    size: [2_000, 'items'],
    async ours(trial) {
      const queue = await fillQueue(trial)
      return async () => assert.equal(await queue.purge(), trial.size)
    },
    async peer(trial) {
      const queue = await fillBullQueue(trial)
      return () => queue.drain()
    },
  },
  {
    name: 'delete-finished',
    call: '`deleteFinished`',
    peerName: 'BullMQ',
    size: [1_000, 'items'],
    async ours(trial) {
      const queue = await finishItems(trial, 'done')
      return async () => assert.equal(await queue.deleteFinished({ olderThanMs: 0 }), trial.size)
    },
    async peer(trial) {
      const queue = await finishBullJobs(trial, 'done')
      return async () => assert.equal((await queue.clean(0, 0)).length, trial.size)
    },
  },
  {
    name: 'queue-get',
    call: '`queue.get`, 1,000 calls',
    peerName: 'BullMQ',
    size: [2_000, 'items'],
    async ours(trial) {
      const queue = await fillQueue(trial)
      return repeat(CALLS, async () => assert(await queue.get(pickId(trial))))
    },
    async peer(trial) {
      const queue = await fillBullQueue(trial)
      return repeat(CALLS, async () => assert(await queue.getJob(pickId(trial))))
    },
  },
  {
    name: 'schedule',
    call: '`schedule`, one after another',
    peerName: 'BullMQ',
    size: [100, 'jobs'],
    async ours(trial) {
      const app = await openApp(trial)
      return repeat(trial.size, (n) => {
        const { pattern, tz } = pickSchedule(trial)
        return app.schedule(`job-${n}`, pattern, () => {}, { timeZone: tz })
      })
    },
    async peer(trial) {
      const queue = await openBullQueue(trial)
      return repeat(trial.size, (n) => queue.upsertJobScheduler(`job-${n}`, pickSchedule(trial)))
    },
  },
  {
    name: 'publish',
    call: '`publish`, 1,000 calls',
    peerName: 'Redis',
    size: [500, 'messages kept'],
    async ours(trial) {
      const topic = (await openApp(trial)).topic('events', { retention: { count: trial.size } })
      return fillAndPublish(trial, (text) => topic.publish(text))
    },
    async peer(trial) {
      const redis = new Redis(await getRedisAddress(trial))
      trial.cleanups.defer(() => redis.disconnect())
      return fillAndPublish(trial, (text) =>
        redis.xadd(trial.name, 'MAXLEN', '~', trial.size, '*', 'text', text),
      )
    },
  },
]

async function openApp(trial: Trial): Promise<Coordinator> {
  const member = await trial.shared.getMember()
  trial.servers.push(member)
  const options = { endpoints: [member.endpoint], clientOptions: { env: {} } }
  const app = new Coordinator({ ...options, service: 'bench', prefix: trial.name })
  await trial.cleanups.use(app).ready()
  return app
}

async function getRedisAddress(trial: Trial) {
  const redis = await trial.shared.getRedis()
  if (!trial.servers.includes(redis)) trial.servers.push(redis)
  return { host: redis.host, port: redis.port }
}

async function openBullQueue(trial: Trial): Promise<BullQueue> {
  const queue = new BullQueue(trial.name, { connection: await getRedisAddress(trial) })
  trial.cleanups.defer(() => queue.close())
  await queue.waitUntilReady()
  return queue
}

function createBatches(trial: Trial) {
  const items = Array.from({ length: trial.size }, (_, n) => ({
    id: `item-${n}`,
    value: { text: trial.createText() },
  }))
  return Map.groupBy(items, (_, n) => Math.floor(n / ITEMS_PER_CALL)).values()
}

function pickId({ random, size }: Trial): string {
  return `item-${random.int(size)}`
}

function pickSchedule({ random }: Trial) {
  return { pattern: `${random.int(60)} ${random.int(24)} * * *`, tz: random.pick(TIME_ZONES) }
}

async function fillQueue(trial: Trial, options?: CoordinatorQueueOptions<object, object>) {
  const queue = (await openApp(trial)).queue('mails', options)
  for (const batch of createBatches(trial)) await queue.enqueueMany(batch)
  return queue
}

async function fillBullQueue(trial: Trial): Promise<BullQueue> {
  const queue = await openBullQueue(trial)
  for (const batch of createBatches(trial))
    await queue.addBulk(
      batch.map(({ id, value }) => ({ name: id, data: value, opts: { jobId: id } })),
    )
  return queue
}

/** Returns a handler with this outcome, and a promise for `onFinished` of the last item. */
function trackItems({ size }: Trial, outcome: Outcome) {
  const { promise: finished, resolve } = Promise.withResolvers<void>()
  let count = 0
  return {
    finished,
    async handle() {
      if (outcome === 'dead') throw new Error('The mail server has refused the message')
    },
    onFinished() {
      if (++count === size) resolve()
    },
  }
}

async function finishItems(trial: Trial, outcome: Outcome) {
  const queue = await fillQueue(trial, { attemptsMax: 1, keep: { done: { count: trial.size } } })
  const { handle, onFinished, finished } = trackItems(trial, outcome)
  const consumer = queue.consume(handle, { concurrency: HANDLERS })
  // Without a listener, the consumer would log each failure.
  consumer.on('failed', () => {}).on(outcome === 'dead' ? 'dead' : 'acked', onFinished)
  await finished
  await consumer.close()
  return queue
}

async function finishBullJobs(trial: Trial, outcome: Outcome): Promise<BullQueue> {
  const queue = await fillBullQueue(trial)
  const { handle, onFinished, finished } = trackItems(trial, outcome)
  const connection = await getRedisAddress(trial)
  const worker = new Worker(trial.name, handle, { connection, concurrency: HANDLERS })
  worker.on(outcome === 'dead' ? 'failed' : 'completed', onFinished)
  await finished
  await worker.close()
  return queue
}

async function fillAndPublish(trial: Trial, publish: (text: string) => Promise<unknown>) {
  const texts = Array.from({ length: HANDLERS }, () => trial.createText())
  await repeat(trial.size / texts.length, () => Promise.all(texts.map(publish)))()
  return repeat(CALLS, (n) => publish(texts[n % texts.length]!))
}
