/** Finds the earlier holders of a lock. */

import type { KeyValue } from '../../client/index.js'
import { hasCode } from '../core/errors.js'
import { SemaphoreLimit } from '../locks/semaphore-limit.js'
import { findShape, markContenders, type Untimed } from './contenders.js'
import { findContenderPath } from './lock-search.js'
import { OLDEST, type Reader } from './reader.js'
import { replay, skipCompacted } from './replay.js'

/** The period in which one contender held a lock. Times are undefined if unknown, as on etcd. */
export interface Term extends Untimed {
  /** The revision that granted the lock, or with `isCut` the first one searched. */
  readonly fromRevision: number
  /** Whether the term may have begun before the searched history. */
  readonly isCut: boolean
  /** The revision that ended the term. Undefined if it lasts. */
  readonly toRevision: number | undefined
  readonly fromMs: number | undefined
  readonly toMs: number | undefined
}

/** Some terms of a lock, newest first. */
export interface Terms {
  readonly items: readonly Term[]
  /** The revision at which to search for earlier terms. Undefined where the history ends. */
  readonly before: number | undefined
  /** The search went back to this revision. */
  readonly firstRevision: number
  readonly revision: number
  readonly isPartial: boolean
}

type Span = Untimed & { fromRevision: number; toRevision: number | undefined }

const ITEMS_MAX = 50
/** Revisions to search. A member reads every one of them, so the longer search comes second. */
export const WINDOWS = [1_000, 20_000]
/** Upper bound on the contenders at the start of a search. */
const CONTENDERS_MAX = 10_000
/** Upper bound on the holders of a read-write lock or semaphore at one revision. */
const HOLDERS_MAX = 100

/** Lists the terms of the lock or election at `path`, up to the reader's revision. */
export async function listTerms(reader: Reader, path: string): Promise<Terms> {
  const prefix = `${path}/`
  const { kvs } = await reader.read({ prefix }, { ...OLDEST, limit: 16 })
  // The terms of an exclusive lock end with its holder's, however long that has held it.
  const holder = findShape(path, kvs) === 'exclusive' ? kvs[0] : undefined
  let [spans, firstRevision, isLast]: [Span[], number, boolean] = [[], 0, reader.revision === 0]
  for (const window of WINDOWS) {
    if (isLast || spans.length > ITEMS_MAX) break
    const wanted = (holder?.createRevision ?? reader.revision) - window
    firstRevision = await skipCompacted(reader, prefix, wanted)
    isLast = firstRevision > wanted || firstRevision === 1
    spans = await readSpans(reader, path, firstRevision, holder)
  }
  const kept = spans.slice(-ITEMS_MAX).reverse()
  const times = await reader.readTimes(
    kept.flatMap((one) => [one.fromRevision, one.toRevision ?? one.fromRevision]),
  )
  const items = kept.map((span) => ({
    ...span,
    isCut: span.fromRevision === firstRevision && span.fencingToken < firstRevision,
    fromMs: times.get(span.fromRevision),
    toMs: span.toRevision === undefined ? undefined : times.get(span.toRevision),
  }))
  const isFull = spans.length > ITEMS_MAX
  const before = isFull ? kept.at(-1)!.fromRevision - 1 : isLast ? undefined : firstRevision
  return { items, before, firstRevision, revision: reader.revision, isPartial: reader.isPartial }
}

/** Replays a lock's keys after the revision `from`. Returns one more span than a page has. */
async function readSpans(
  reader: Reader,
  path: string,
  from: number,
  last: KeyValue | undefined,
): Promise<Span[]> {
  const prefix = `${path}/`
  const keys = new Map<string, KeyValue>()
  const stored = new SemaphoreLimit(reader.client, path)
  const limitKeys = [stored.key, `${stored.key}-option`]
  const limits = new Map<string, KeyValue>()
  const decodeLimit = () => {
    try {
      return stored.decode(limitKeys.flatMap((key) => limits.get(key) ?? []))
    } catch (error) {
      if (hasCode(error, 'invalid-value')) return undefined
      throw error
    }
  }
  const add = (kv: KeyValue) => {
    if (findContenderPath(kv)) keys.set(kv.keyString, kv)
    else if (limitKeys.includes(kv.keyString)) limits.set(kv.keyString, kv)
  }
  const spans: Span[] = []
  let open = new Map<string, Span>()
  const update = (revision: number) => {
    const oldest: KeyValue[] = []
    for (const kv of keys.values())
      if (oldest.push(kv) === HOLDERS_MAX || findContenderPath(kv) === path) break
    const held = new Map<string, Span>()
    const shape = findShape(path, oldest)
    const limit = shape === 'semaphore' ? decodeLimit() : undefined
    for (const one of markContenders(reader, { path, shape, limit }, oldest)) {
      if (one.state !== 'holding') continue
      const id = `${one.fencingToken}/${one.key}`
      const span = open.get(id) ?? { ...one, fromRevision: revision, toRevision: undefined }
      if (!open.has(id) && spans.push(span) > ITEMS_MAX + 1) spans.shift()
      held.set(id, span)
    }
    for (const [id, span] of open) if (!held.has(id)) span.toRevision = revision
    open = held
    return !open.has(`${last?.createRevision}/${last?.keyString}`)
  }
  const start = await reader.readMany([
    [{ prefix }, { ...OLDEST, revision: from, limit: CONTENDERS_MAX }],
    [stored.range, { revision: from }],
  ])
  for (const kv of start.flatMap(({ kvs }) => kvs)) add(kv)
  if (!update(from)) return spans
  const isComplete = await replay(reader, prefix, from, (events, revision) => {
    for (const { type, kv } of events)
      if (type === 'put') add(kv)
      else if (!keys.delete(kv.keyString)) limits.delete(kv.keyString)
    return update(revision)
  })
  // A term whose end has not been read must not look as if it lasts.
  return isComplete ? spans : spans.filter(({ toRevision }) => toRevision !== undefined)
}
