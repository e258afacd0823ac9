/** The subcommands of `conclave queue`. */

import type { QueuedItem, QueueSummary } from '../../../recipes/inspect/summaries.js'
import { countOf, formatWhen } from '../../../recipes/inspect/wording.js'
import type { DeadLetter } from '../../../recipes/queue/manage/dead-letters.js'
import { badArguments, CliError, ExitCode } from '../cli-error.js'
import type { Columns, Inspection } from './inspection.js'
import { shorten } from './text.js'

const QUEUES: Columns<QueueSummary> = {
  QUEUE: ({ name }) => name,
  DEPTH: ({ depth }) => depth,
  INFLIGHT: ({ inflight }) => inflight,
  OLDEST: ({ depth, oldestMs }, nowMs) => (depth === 0 ? undefined : formatWhen(oldestMs, nowMs)),
  DEAD: ({ dead }) => dead,
  CONSUMERS: ({ consumers }) => consumers,
  STATE: ({ paused, error }) => {
    if (paused) return 'paused'
    return error === undefined ? 'active' : `failing: ${shorten(error)}`
  },
}

const ITEMS: Columns<QueuedItem> = {
  ID: ({ id }) => id,
  STATE: ({ state, owner, dueMs }, nowMs) => {
    if (state === 'delayed') return `delayed, due ${formatWhen(dueMs, nowMs)}`
    return owner ? `${state} on ${owner}` : state
  },
  ENQUEUED: ({ enqueuedMs }, nowMs) => formatWhen(enqueuedMs, nowMs),
  PRIORITY: ({ priority }) => priority,
  ATTEMPTS: ({ attempts }) => attempts,
  VALUE: ({ value, bytes }) => shorten(value ?? `(${bytes} bytes)`),
  ERROR: ({ error = '' }) => shorten(error),
}

const DEAD_LETTERS: Columns<DeadLetter<string>> = {
  ID: ({ id }) => id,
  DIED: ({ diedMs }, nowMs) => formatWhen(diedMs || undefined, nowMs),
  ATTEMPTS: ({ attempts }) => attempts,
  VALUE: ({ value = '' }) => shorten(value),
  ERROR: ({ error }) => error,
}

/** Lists the queues, or shows one. */
export async function list(inspection: Inspection): Promise<void> {
  const { inspector } = inspection
  const name = inspection.findName()
  return inspection.show(async (page) => {
    if (name === undefined) return inspection.toView(await inspector.queues(page), 'queues', QUEUES)
    const queue = await inspector.queue(name, { revision: page.revision })
    return { data: queue, lines: inspection.tabulate([queue], QUEUES) }
  })
}

/** Lists the items. */
export async function peek(inspection: Inspection): Promise<void> {
  const name = inspection.getName('queue')
  return inspection.show(async (page) =>
    inspection.toView(await inspection.inspector.items(name, page), 'items', ITEMS),
  )
}

/** Lists the dead letters. */
export async function dead(inspection: Inspection): Promise<void> {
  const name = inspection.getName('queue')
  return inspection.show(async (page) => {
    const letters = await inspection.inspector.deadLetters(name, page)
    return inspection.toView(letters, 'dead letters', DEAD_LETTERS)
  })
}

/** Puts dead letters back into their queue. */
export async function requeue(inspection: Inspection): Promise<void> {
  const ids = inspection.args.slice(1)
  if (ids.length > 0 === !!inspection.flags.all)
    throw badArguments('give a queue, and either the ids of dead letters or --all')
  const { queue, name } = await open(inspection, inspection.args[0])
  const wait = { timeoutMs: inspection.context.options.commandTimeout }
  const done = await filterIds(ids, (id) => queue.dead.requeue(id, wait))
  const requeued = ids.length > 0 ? done.length : await queue.dead.requeueAll()
  inspection.report(
    { name, requeued },
    `Requeued ${countOf(requeued, 'dead letter')} in '${name}'.`,
  )
  checkAllDone(ids, done, 'dead letter')
}

/** Pauses a queue. */
export async function pause(inspection: Inspection): Promise<void> {
  const { queue, name } = await open(inspection, inspection.findName())
  await queue.pause()
  inspection.report({ name, paused: true }, `Paused '${name}'.`)
}

/** Resumes a queue. */
export async function resume(inspection: Inspection): Promise<void> {
  const { queue, name } = await open(inspection, inspection.findName())
  await queue.resume()
  inspection.report({ name, paused: false }, `Resumed '${name}'.`)
}

/** Deletes waiting items or dead letters. */
export async function purge(inspection: Inspection): Promise<void> {
  const { args, flags } = inspection
  const ids = args.slice(1)
  const { queue, name, depth, inflight, dead } = await open(inspection, args[0])
  const noun = flags.dead ? 'dead letter' : 'waiting item'
  const count = ids.length || (flags.dead ? dead : depth - inflight)
  await inspection.confirm(`Delete ${countOf(count, noun)} from the queue '${name}'?`)
  const wait = { timeoutMs: inspection.context.options.commandTimeout }
  const done = await filterIds(ids, async (id) => {
    if (flags.dead) return queue.dead.purge(id, wait)
    return (await queue.get(id))?.state !== 'dead' && queue.remove(id, wait)
  })
  const purgeAll = () => (flags.dead ? queue.dead.purgeAll() : queue.purge())
  const purged = ids.length > 0 ? done.length : await purgeAll()
  inspection.report({ name, purged }, `Deleted ${countOf(purged, noun)} from '${name}'.`)
  checkAllDone(ids, done, noun)
}

async function open({ inspector }: Inspection, name: string | undefined) {
  if (name === undefined) throw badArguments('the name of a queue is missing')
  const summary = await inspector.queue(name)
  return { ...summary, queue: await inspector.openQueue(`./${summary.path}`) }
}

async function filterIds(ids: readonly string[], change: (id: string) => Promise<boolean>) {
  const done: string[] = []
  for (const id of ids) if (await change(id)) done.push(id)
  return done
}

function checkAllDone(ids: readonly string[], done: readonly string[], noun: string): void {
  const missing = ids.filter((id) => !done.includes(id)).map((id) => `'${id}'`)
  if (missing.length > 0)
    throw new CliError(ExitCode.ERROR, `the queue has no ${noun} ${missing.join(', ')}`)
}
