/** A service that runs an item, a tick, a `once`, a lock and a BullMQ job, and takes no signal. */

import { setTimeout as sleep } from 'node:timers/promises'
import { silentLog } from '../../client/host/log.js'
import { Coordinator } from '../../recipes/index.js'
import { waitFor } from '../../test/support/processes/process-cluster.js'
import { serveParent } from '../worker-process.js'
import type { Kind, WorkerSetup } from './matrix.js'

const RETRY_MS = 500
const WAIT_MS = 300_000

const finished = Promise.withResolvers<void>()
/** For each kind, the times at which its callback has started, in milliseconds since 1970. */
const starts: Partial<Record<Kind, number[]>> = {}
const closers: (() => unknown)[] = []
const doneChecks: (() => Promise<boolean>)[] = []

async function start({ name, isHolder, variables, outageMsMax, redis }: WorkerSetup) {
  Object.assign(process.env, variables)
  const app = new Coordinator({ service: 'wiki', outageMsMax, clientOptions: { log: silentLog } })
  // A queue's handler with any other number of parameters gets the signal.
  const work = (kind: Kind) => async (_: unknown) => {
    starts[kind] = [...(starts[kind] ?? []), Date.now()]
    if (isHolder) await finished.promise
  }
  const retry = (call: () => Promise<unknown>): Promise<boolean> =>
    call().then(
      () => true,
      () => isHolder || sleep(RETRY_MS).then(() => retry(call)),
    )
  await app.ready({ timeoutMs: WAIT_MS })
  const queue = app.queue(name)
  queue.consume(work('item'))
  const once = retry(() => app.once(name, work('once')))
  const lock = retry(() => app.lock(name, work('lock'), { waitMs: WAIT_MS }))
  const cron = await app.schedule(name, '*/2 * * * * *', work('tick'))
  if (isHolder) await queue.enqueue(1, { timeoutMs: WAIT_MS })
  closers.push(() => app.close())
  doneChecks.push(async () => (await once) && (await lock) && (await queue.length()) === 0)
  doneChecks.push(async () => (await cron.history(name)).length > 1)
  if (redis === undefined) return
  const { Queue, Worker } = await import('bullmq')
  const jobs = new Queue(name, { connection: redis }).on('error', () => {})
  const worker = new Worker(name, work('BullMQ'), { connection: redis }).on('error', () => {})
  if (isHolder) await jobs.add('job', {})
  closers.push(() => worker.close())
  doneChecks.push(async () => (await jobs.getCompletedCount()) > 0)
}

serveParent({
  start,
  getStarts: () => starts,
  block: (ms: number) => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms),
  async close(workMs: number) {
    for (const close of closers) close()
    await sleep(workMs)
    finished.resolve()
    return Date.now()
  },
  finish() {
    finished.resolve()
    return Date.now()
  },
  async waitUntilDone() {
    for (const isDone of doneChecks)
      await waitFor('the work', () => isDone().catch(() => false), WAIT_MS)
    return starts
  },
})
