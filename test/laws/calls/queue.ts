/** Queues, their items, consumers and dead letters. */

import { Queue, type QueueItem } from '../../../recipes/index.js'
import { type Call, rows } from '../row.js'
import type { Scene, Side } from '../scene.js'

const WAIT = { whenFull: 'wait' } as const
const HOUR_MS = 3_600_000

/** Returns the row's queue, which keeps its finished items. */
function queue(s: Side, isBounded = s.choose().chance(0.5)): Queue<unknown> {
  const options = { keep: { done: { count: 1_000 } }, lengthMax: isBounded ? 500 : undefined }
  return s.isStandalone ? new Queue(s.keyspace, s.name, options) : s.app.queue(s.name, options)
}

const bounded = (s: Side) => queue(s, true)
const unbounded = (s: Side) => queue(s, false)

/** Enqueues an item for each call. */
export async function fill(s: Scene, item = {}) {
  const toItem = (id: string) => ({ id, value: 'old', priority: s.random.int(3), ...item })
  await queue(s.other).enqueueMany(s.ids.map(toItem))
  return queue(s)
}

const fillDelayed = (s: Scene) => fill(s, { delayMs: s.random.pick([0, HOUR_MS]) })

/** Lets a process claim an item for each call, and returns them in the order of the ids. */
async function claimAll(s: Scene, side: Side = s) {
  await fill(s)
  const [claimer, items] = [queue(side), new Map<string, QueueItem<unknown>>()]
  while (items.size < s.ids.length)
    for (const item of await claimer.claim({ max: s.ids.length })) items.set(item.id, item)
  return s.ids.map((id) => items.get(id)!)
}

const endAll = (end: (item: QueueItem<unknown>) => unknown) => async (s: Scene) => {
  await Promise.all((await claimAll(s, s.other)).map(end))
  return queue(s)
}
/** Leaves a finished item for each call. */
export const finishAll = endAll((item) => item.ack({ result: 'done' }))
/** Leaves a dead letter for each call. */
export const failAll = endAll((item) => item.nack({ retry: false, reason: 'declined' }))

/** Starts a consumer, and resolves when it has finished an item. */
async function consume(s: Scene, side: Side = s) {
  const one = queue(side)
  const consumer = one.consume(() => 'done')
  await queue(s.other).run('first')
  return { one, consumer }
}

const consumeElsewhere = (s: Scene) => consume(s, s.other).then(() => unbounded(s))
const pause = (s: Scene) =>
  queue(s.other)
    .pause()
    .then(() => fill(s))
const readItem = (c: Call) => queue(c.other).get(c.id)
const readValue = async (_: unknown, c: Call) => (await readItem(c))?.value

const awaitResult = (_: unknown, c: Call) => queue(c.other).result(c.id)
const readResult = async (_: unknown, c: Call) => (await readItem(c))?.result
const readProgress = async (_: unknown, c: Call) => (await readItem(c))?.progress

export const QUEUE_ROWS = [
  ...rows('Queue', 'produces timeoutMs input', unbounded, readValue, {
    enqueue: (q, c) => q.enqueue(c.value, { id: c.id, ...c.options }),
    'enqueue (group)': (q, c) => q.enqueue(c.value, { id: c.id, group: 'g', ...c.options }),
    enqueueMany: (q, c) => q.enqueueMany([{ value: 1 }, { id: c.id, value: c.value }], c.options),
    upsert: (q, c) => q.upsert(c.id, c.value, c.options),
  }),
  ...rows('Queue', 'produces timeoutMs input', bounded, readValue, {
    'enqueue (lengthMax)': (q, c) => q.enqueue(c.value, { id: c.id, ...c.options }),
    'upsert (lengthMax)': (q, c) => q.upsert(c.id, c.value, c.options),
  }),
  ...rows('Queue', 'produces waitMs input', bounded, readValue, {
    'enqueue (waits for room)': (q, c) => q.enqueue(c.value, { id: c.id, ...WAIT, ...c.options }),
    'enqueueMany (waits for room)': (q, c) =>
      q.enqueueMany([{ id: c.id, value: c.value }], { ...WAIT, ...c.options }),
  }),
  ...rows('Queue', 'produces waitMs input', consumeElsewhere, readValue, {
    run: (q, c) => q.run(c.value, { id: c.id, ...c.options }),
  }),
  ...rows('Queue', 'produces timeoutMs input', fillDelayed, readValue, {
    'replace (larger value)': (q, c) => q.replace(c.id, c.value, c.options),
    'upsert (larger value)': (q, c) => q.upsert(c.id, c.value, c.options),
  }),
  ...rows('Queue', 'writes timeoutMs', fillDelayed, {
    'replace (smaller value)': (q, c) => q.replace(c.id, 1, c.options),
    'upsert (smaller value)': (q, c) => q.upsert(c.id, 1, c.options),
    cancel: (q, c) => q.cancel(c.id, c.options),
    remove: (q, c) => q.remove(c.id, c.options),
    changeDelay: (q, c) => q.changeDelay(c.id, 2 * HOUR_MS, c.options),
    purge: (q, c) => q.purge(c.options),
    pause: (q, c) => q.pause(c.options),
    setLimits: (q, c) => q.setLimits({ concurrency: 1 + c.i }, c.options),
  }),
  ...rows('Queue', 'writes timeoutMs', pause, { resume: (q, c) => q.resume(c.options) }),
  ...rows('Queue', 'writes timeoutMs', finishAll, {
    deleteFinished: (q, c) => q.deleteFinished({ ids: [c.id], ...c.options }),
  }),
  ...rows('Queue', 'reads waitMs', finishAll, { result: (q, c) => q.result(c.id, c.options) }),
  ...rows('Queue', 'reads timeoutMs', fillDelayed, {
    get: (q, c) => q.get(c.id, c.options),
    isPaused: (q, c) => q.isPaused(c.options),
    getLimits: (q, c) => q.getLimits(c.options),
    length: (q, c) => q.length(c.options),
    inspect: (q, c) => q.inspect(c.options),
    participants: (q, c) => q.participants(c.options),
  }),
  ...rows('Queue', 'writes waitMs', fill, {
    claim: (q, c) => q.claim({ max: 1, ...c.options }),
    receive: (q, c) => q.receive(c.options),
  }),
  ...rows('Queue', 'writes signal handler result', fill, awaitResult, {
    consume: (q, c) => q.consume(c.callback, c.options),
  }),
  ...rows('Queue', 'writes', consume, { close: ({ one }) => one.close() }),

  ...rows('Consumer', 'writes', consume, {
    setConcurrency: ({ consumer }, c) => consumer.setConcurrency(2 + c.i),
  }),
  ...rows('Consumer', 'writes 3s', consume, { close: ({ consumer }) => consumer.close() }),

  ...rows('QueueItem', 'local', claimAll, { guard: (items, c) => items[c.i]!.guard() }),
  ...rows('QueueItem', 'writes', claimAll, {
    nack: async (items, c) => void (await items[c.i]!.nack()),
    'nack (dead letter)': (items, c) => items[c.i]!.nack({ retry: false }),
    release: (items, c) => items[c.i]!.release(),
  }),
  ...rows('QueueItem', 'writes result', claimAll, readResult, {
    ack: (items, c) => items[c.i]!.ack({ result: c.value }),
  }),
  ...rows('QueueItem', 'writes result', claimAll, readProgress, {
    progress: (items, c) => items[c.i]!.progress(c.value),
  }),

  ...rows('DeadLetters', 'reads timeoutMs', failAll, {
    count: ({ dead }, c) => dead.count(c.options),
    list: ({ dead }, c) => dead.list(c.options),
  }),
  ...rows('DeadLetters', 'writes timeoutMs', failAll, {
    requeue: ({ dead }, c) => dead.requeue(c.id, c.options),
    requeueAll: ({ dead }, c) => dead.requeueAll(c.options),
    purge: ({ dead }, c) => dead.purge(c.id, c.options),
    purgeAll: ({ dead }, c) => dead.purgeAll(c.options),
  }),
]
