/** Queries and actions for work queues. `path` is the prefix of a queue's keys. */

import { ConclaveError } from '../../client/index.js'
import { hasCode } from '../../recipes/core/errors.js'
import { findRevisionAt, readKeptHistory } from '../../recipes/inspect/kept-history.js'
import { countOf } from '../../recipes/inspect/wording.js'
import { type Context, toPage } from './context.js'
import type { Params } from './params.js'

/** Each has a value of up to 16 KiB. */
const ITEMS_PER_PAGE = 20
const SAMPLED_MS = 15 * 60_000
/** The samples are 2 to the power of this. */
const SAMPLE_BITS = 5
/** No further sample is read after this time. */
const SAMPLING_MS_MAX = 750

export const queries = {
  queues: (context: Context, params: Params) => context.inspector.queues(toPage(context, params)),

  queue: ({ inspector, read }: Context, params: Params) =>
    inspector.queue(params.text('name'), read),

  async queueItems(context: Context, params: Params) {
    const path = params.text('path')
    const options = { ...toPage(context, params), limit: ITEMS_PER_PAGE }
    return context.inspector.items(`./${path}`, options)
  },

  async deadLetters(context: Context, params: Params) {
    const path = params.text('path')
    const options = { ...toPage(context, params), limit: ITEMS_PER_PAGE }
    return context.inspector.deadLetters(`./${path}`, options)
  },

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

async function open({ inspector, request }: Context, params: Params) {
  const exact = `./${params.text('path')}`
  const { name } = await inspector.queue(exact, request)
  return { name, queue: await inspector.openQueue(exact, request) }
}

/** Returns no sample for a time that the history lacks. A queue without keys is empty. */
async function readSample({ client, inspector, request }: Context, path: string, atMs: number) {
  try {
    const revision = await findRevisionAt(client, atMs, request)
    const { depth, dead, oldestMs } = await inspector.queue(`./${path}`, { ...request, revision })
    return [{ atMs, depth, dead, oldestMs }]
  } catch (error) {
    if (hasCode(error, 'not-found')) return [{ atMs, depth: 0, dead: 0, oldestMs: undefined }]
    if (hasCode(error, 'compacted')) return []
    throw error
  }
}
