/** Queries and actions for work queues. `path` is the prefix of a queue's keys. */

import { ConclaveError } from '../../client/index.js'
import { hasCode } from '../../recipes/core/errors.js'
import { findRevisionAt, readKeptHistory } from '../../recipes/inspect/kept-history.js'
import { readStatus } from '../../recipes/inspect/queue/stats.js'
import { Reader } from '../../recipes/inspect/reader.js'
import { countOf } from '../../recipes/inspect/wording.js'
import { QueueKeys } from '../../recipes/queue/store/keys.js'
import { type Context, toPage } from './context.js'
import type { Params } from './params.js'

/** Each has a value of up to 16 KiB. */
const ITEMS_PER_PAGE = 20
const ERRORS_PER_PAGE = 5
const SAMPLED_MS = 15 * 60_000
/** The samples are 2 to the power of this. */
const SAMPLE_BITS = 5
/** No further sample is read after this time. */
const SAMPLING_MS_MAX = 750

export const queries = {
  queues: (context: Context, params: Params) => context.inspector.queues(toPage(context, params)),

  queue: (context: Context, params: Params) => readQueue(context, params.text('name')),

  queueItem: ({ inspector, read }: Context, params: Params) =>
    inspector.item(`./${params.text('path')}`, params.text('id'), read),

  queueItems: (context: Context, params: Params) =>
    context.inspector.items(...toList(context, params)),

  finishedItems: (context: Context, params: Params) =>
    context.inspector.finishedItems(...toList(context, params)),

  itemGroups: (context: Context, params: Params) =>
    context.inspector.itemGroups(...toList(context, params)),

  deadLetters: (context: Context, params: Params) =>
    context.inspector.deadLetters(...toList(context, params)),

  deadLetterErrors: (context: Context, params: Params) =>
    context.inspector.deadLetterErrors(...toList(context, params, ERRORS_PER_PAGE)),

  /** States of a queue in the 15 minutes before the shown moment, oldest first. None on etcd. */
  async queueSamples(context: Context, params: Params) {
    const { client, prefix, request, nowMs } = context
    const endMs = client.clock.now() + SAMPLING_MS_MAX
    const { earliestMs } = await readKeptHistory(client, `${prefix}/`, request)
    if (earliestMs === undefined) return []
    const fromMs = Math.max(nowMs - SAMPLED_MS, earliestMs)
    const samples = []
    for (let i = 0; i < 2 ** SAMPLE_BITS && fromMs < nowMs; i++) {
      // With its bits reversed, the count halves the gaps, so an early end leaves an even spread.
      const bits = [...i.toString(2).padStart(SAMPLE_BITS, '0')].reverse().join('')
      const share = Number.parseInt(bits, 2) / 2 ** SAMPLE_BITS
      const atMs = Math.round(fromMs + share * (nowMs - fromMs))
      samples.push(...(await readSample(context, params.text('path'), atMs)))
      if (i > 0 && client.clock.now() > endMs) break
    }
    return samples.sort((a, b) => a.atMs - b.atMs)
  },
}

export const actions = {
  async pauseQueue(context: Context, params: Params) {
    const { queue, name } = await open(context, params)
    await queue.pause(context.request)
    return `Paused '${name}'.`
  },

  async resumeQueue(context: Context, params: Params) {
    const { queue, name } = await open(context, params)
    await queue.resume(context.request)
    return `Resumed '${name}'.`
  },

  async requeueDeadLetter(context: Context, params: Params) {
    const id = params.text('id')
    const { queue, name } = await open(context, params)
    if (await queue.dead.requeue(id, context.request)) return `Requeued '${id}' in '${name}'.`
    throw new ConclaveError('not-found', `The queue '${name}' no longer has a dead letter '${id}'.`)
  },

  async runItem(context: Context, params: Params) {
    const id = params.text('id')
    const { queue, name } = await open(context, params)
    if (await queue.changeDelay(id, 0, context.request)) return `Made '${id}' ready in '${name}'.`
    throw new ConclaveError(
      'not-found',
      `The queue '${name}' no longer has a waiting item '${id}'.`,
    )
  },

  async cancelItem(context: Context, params: Params) {
    const id = params.text('id')
    const { queue, name } = await open(context, params)
    if (await queue.cancel(id, context.request)) return `Cancelled '${id}' in '${name}'.`
    throw new ConclaveError(
      'not-found',
      `The queue '${name}' no longer has a waiting or running item '${id}'.`,
    )
  },

  async deleteItem(context: Context, params: Params) {
    const id = params.text('id')
    const { queue, name } = await open(context, params)
    if (await queue.remove(id, context.request)) return `Deleted '${id}' from '${name}'.`
    throw new ConclaveError(
      'not-found',
      `The queue '${name}' no longer has a waiting item or dead letter '${id}'.`,
    )
  },

  // The next three make many requests. They time out only if the cluster stops responding.

  async requeueDeadLetters(context: Context, params: Params) {
    const { queue, name } = await open(context, params)
    return `Requeued ${countOf(await queue.dead.requeueAll(), 'dead letter')} in '${name}'.`
  },

  async purgeDeadLetters(context: Context, params: Params) {
    const { queue, name } = await open(context, params)
    return `Deleted ${countOf(await queue.dead.purgeAll(), 'dead letter')} from '${name}'.`
  },

  async purgeQueue(context: Context, params: Params) {
    const { queue, name } = await open(context, params)
    return `Deleted ${countOf(await queue.purge(), 'waiting item')} from '${name}'.`
  },
}

function toList(context: Context, params: Params, limit = ITEMS_PER_PAGE) {
  return [`./${params.text('path')}`, { ...toPage(context, params), limit }] as const
}

async function readQueue({ client, prefix, inspector, read }: Context, name: string) {
  const queue = await inspector.queue(name, read)
  const { limits, workers } = await readStatus(
    new Reader(client, prefix, read),
    new QueueKeys(queue.path),
  )
  return {
    ...queue,
    limits,
    workers: workers.map(({ id, acked, failed }) => ({ id, acked, failed })),
  }
}

async function open({ inspector, request }: Context, params: Params) {
  const exact = `./${params.text('path')}`
  const { name } = await inspector.queue(exact, request)
  return { name, queue: await inspector.openQueue(exact, request) }
}

/** Returns no sample for a time that the history lacks. A queue without keys is empty. */
async function readSample(context: Context, path: string, atMs: number) {
  const { client, request } = context
  try {
    const revision = await findRevisionAt(client, atMs, request)
    const { depth, dead, oldestMs, workers } = await readQueue(
      { ...context, read: { ...request, revision } },
      `./${path}`,
    )
    return [{ atMs, depth, dead, oldestMs, workers }]
  } catch (error) {
    if (hasCode(error, 'not-found'))
      return [{ atMs, depth: 0, dead: 0, oldestMs: undefined, workers: [] }]
    if (hasCode(error, 'compacted')) return []
    throw error
  }
}
