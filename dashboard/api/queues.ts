/** Queries and actions for work queues. `path` is the prefix of a queue's keys. */

import { ConclaveError } from '../../client/index.js'
import { hasCode } from '../../recipes/core/errors.js'
import { hasErrorPattern } from '../../recipes/inspect/queue/dead.js'
import { readStatus } from '../../recipes/inspect/queue/stats.js'
import { searchValues } from '../../recipes/inspect/queue/value-search.js'
import { Reader } from '../../recipes/inspect/reader.js'
import { countOf } from '../../recipes/inspect/wording.js'
import { QueueKeys } from '../../recipes/queue/store/keys.js'
import { createOutcomeDeletions } from '../../recipes/queue/store/outcomes.js'
import { type Context, toPage } from './context.js'
import type { Params } from './params.js'
import { readQueueHistory } from './queues/history.js'

/** Each has a value of up to 16 KiB. */
const ITEMS_PER_PAGE = 20
const ERRORS_PER_PAGE = 5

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

  deadLetters(context: Context, params: Params) {
    const [queue, page] = toList(context, params)
    return context.inspector.deadLetters(queue, { ...page, pattern: params.findText('pattern') })
  },

  deadLetterErrors: (context: Context, params: Params) =>
    context.inspector.deadLetterErrors(...toList(context, params, ERRORS_PER_PAGE)),

  /** One step of a search by value. A later step passes `next` as `after`, and the same `revision`. */
  async itemsContaining({ client, prefix, request, read, nowMs }: Context, params: Params) {
    const keys = new QueueKeys(params.text('path'))
    const present = new Reader(client, prefix, read)
    // Any read tells the current revision.
    await present.read(keys.one('live/paused'))
    const revision = params.findInteger('revision') ?? present.revision
    const reader = new Reader(client, prefix, {
      ...request,
      revision: revision || undefined,
      atMs: nowMs,
    })
    try {
      const step = await searchValues(reader, keys, params.text('search'), params.findText('after'))
      return { ...step, revision: reader.revision, isPartial: reader.isPartial }
    } catch (error) {
      if (!hasCode(error, 'compacted')) throw error
      const message = `The search began at revision ${revision}, which has been compacted. Search again.`
      throw new ConclaveError('compacted', message)
    }
  },

  queueHistory: (context: Context, params: Params) =>
    readQueueHistory(context, new QueueKeys(params.text('path')), params.findInteger('span')),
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
    if (params.flag('isFinished')) {
      const deletions = createOutcomeDeletions(new QueueKeys(queue.name), id)
      const { responses } = await context.client
        .txn()
        .then(...deletions)
        .commit(context.request)
      if (responses.some((one) => one.type === 'delete' && one.deleted > 0))
        return `Deleted '${id}' from '${name}'.`
      throw new ConclaveError(
        'not-found',
        `The queue '${name}' no longer has a finished item '${id}'.`,
      )
    }
    if (await queue.remove(id, context.request)) return `Deleted '${id}' from '${name}'.`
    throw new ConclaveError(
      'not-found',
      `The queue '${name}' no longer has a waiting item or dead letter '${id}'.`,
    )
  },

  // The next three make many requests. They time out only if the cluster stops responding.

  /** With `pattern`, only the letters that `deadLetters` lists for it. */
  async requeueDeadLetters(context: Context, params: Params) {
    const { queue, name } = await open(context, params)
    const pattern = params.findText('pattern')
    const count = await queue.dead.requeueAll({}, (record) => hasErrorPattern(record, pattern))
    return `Requeued ${countOf(count, 'dead letter')} in '${name}'.`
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
