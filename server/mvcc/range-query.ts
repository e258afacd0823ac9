/**
 * Executes range requests with all their options, as etcd does:
 *
 * 1. Read the interval at the requested revision. If no later step needs all keys, apply the limit
 *    here, but read one extra key to determine `more`.
 * 2. Filter by mod and create revision; 0 means no filter.
 * 3. Sort. With a sort target but no order, sort only the keys that step 1 has read, in ascending
 *    order. This is a quirk of etcd.
 * 4. Apply the limit.
 *
 * `count` is the number of keys in the interval, regardless of limit and filters.
 */

import { NO_BYTES } from '../../client/wire/codec.js'
import { type RangeRequest, SortOrder, SortTarget } from '../../client/wire/generated/rpc.js'
import { type Interval, isPoint, toInterval, toPointInterval } from './interval.js'
import { sortSteps } from './sort-steps.js'
import { runAtOnce, type Steps } from './steps.js'
import type { StoredKv } from './stored-kv.js'
import type { RangeQuery, RangeResult } from './version-reader.js'

/** A source of ranges: the store or a write transaction. */
export interface RangeSource {
  range(interval: Interval, query: RangeQuery): RangeResult
}

/** The response to a range request, without its header. */
export interface RangeAnswer {
  readonly kvs: StoredKv[]
  /** Whether the limit excluded keys. */
  readonly more: boolean
  readonly count: number
}

/**
 * Executes a validated request. Keys with equal sort values stay in key order; etcd does not
 * define their order.
 *
 * @throws etcdErrors.compacted, etcdErrors.futureRev
 */
export function executeRange(reader: RangeSource, request: RangeRequest): RangeAnswer {
  return runAtOnce(executeRangeSteps(reader, request, Number.POSITIVE_INFINITY))
}

/**
 * Executes a request in steps. The data that the reader returns must not change between steps.
 *
 * @param stepKeys maximum number of keys to read in one step.
 */
export function* executeRangeSteps(
  reader: RangeSource,
  request: RangeRequest,
  stepKeys: number,
): Steps<RangeAnswer> {
  const interval = toInterval(request.key, request.rangeEnd)
  const { revision, keysOnly, limit } = request
  if (request.countOnly)
    return {
      kvs: [],
      more: false,
      count: reader.range(interval, { revision, countOnly: true }).count,
    }
  if (isPoint(interval) && !hasFilters(request)) {
    const { kvs, count } = reader.range(interval, { revision, keysOnly })
    return { kvs, more: false, count }
  }
  const early = canLimitEarly(request)
  // If filters or the limit may exclude keys, values are read last, for the remaining keys only.
  const lateValues =
    !early && !keysOnly && request.sortTarget !== SortTarget.VALUE && mayShrink(request)
  const query = {
    revision,
    keysOnly: lateValues || (keysOnly && request.sortTarget !== SortTarget.VALUE),
    ...(early && limit > 0 && { limit: limit + 1 }),
  }
  const { kvs: read, count } = yield* readSteps(reader, interval, query, stepKeys)
  const passed = hasFilters(request) ? read.filter((kv) => matchesFilters(kv, request)) : read
  let kvs = yield* sortKvs(passed, request)
  const more = limit > 0 && kvs.length > limit
  if (more) kvs = kvs.slice(0, limit)
  if (lateValues) {
    for (const [at, { key }] of kvs.entries()) {
      if (at > 0 && at % stepKeys === 0) yield
      kvs[at] = reader.range(toPointInterval(key), { revision }).kvs[0]!
    }
  } else if (keysOnly)
    kvs = kvs.map((kv) => (kv.value.length > 0 ? { ...kv, value: NO_BYTES } : kv))
  return { kvs, more, count }
}

/** Reads an interval in steps. The data that the reader returns must not change between steps. */
export function* readSteps(
  reader: RangeSource,
  interval: Interval,
  query: RangeQuery,
  stepKeys: number,
): Steps<RangeResult> {
  const { revision = 0, limit = 0 } = query
  if (stepKeys === Number.POSITIVE_INFINITY || isPoint(interval))
    return reader.range(interval, query)
  const { count } = reader.range(interval, { revision, countOnly: true })
  const wanted = limit > 0 ? Math.min(limit, count) : count
  if (wanted <= stepKeys) return reader.range(interval, query)
  const kvs: StoredKv[] = []
  let rest = interval
  while (kvs.length < wanted) {
    if (kvs.length > 0) yield
    const page = { ...query, limit: Math.min(stepKeys, wanted - kvs.length), uncounted: true }
    for (const kv of reader.range(rest, page).kvs) kvs.push(kv)
    rest = { from: `${kvs.at(-1)!.key}\0`, to: interval.to }
  }
  return { kvs, count }
}

/** Number of keys in the first page, as in etcd's RangeStream. */
const FIRST_PAGE_KEYS = 10
/** Maximum number of keys in a page. A page is read in one turn of the event loop. */
const PAGE_KEYS_MAX = 1000

/**
 * Reads a range in pages, for RangeStream. All pages are read at the same revision. The number of
 * keys per page is doubled or halved to keep the size of a page near `bytesMax`.
 *
 * Supports only requests that {@link canLimitEarly}. As in etcd, a sort target without an order
 * sorts the keys within each page.
 */
export class RangePages {
  /** Revision of all pages. */
  readonly revision: number
  readonly #reader: RangeSource
  readonly #request: RangeRequest
  readonly #bytesMax: number
  readonly #count: number
  #remainingInterval: Interval
  #remainingKeys: number
  #pageKeys = FIRST_PAGE_KEYS

  /** @throws etcdErrors.compacted, etcdErrors.futureRev */
  constructor(
    reader: RangeSource & { readonly revision: number },
    request: RangeRequest,
    bytesMax: number,
  ) {
    if (!canLimitEarly(request))
      throw new Error('RangePages supports only requests in key order without filters')
    this.#reader = reader
    this.#request = request
    this.#bytesMax = bytesMax
    this.#remainingInterval = toInterval(request.key, request.rangeEnd)
    this.revision = request.revision > 0 ? request.revision : reader.revision
    this.#count = reader.range(this.#remainingInterval, {
      revision: this.revision,
      countOnly: true,
    }).count
    this.#remainingKeys = request.limit > 0 ? Math.min(request.limit, this.#count) : this.#count
    if (request.countOnly) this.#remainingKeys = 0
  }

  /**
   * Reads the next page. The last page has the totals in `last`.
   *
   * @throws etcdErrors.compacted if the revision has been compacted since the previous page.
   */
  next(): { kvs: StoredKv[]; last: { more: boolean; count: number } | undefined } {
    const { keysOnly, countOnly, limit, sortTarget } = this.#request
    const { revision } = this
    const page = Math.min(this.#pageKeys, this.#remainingKeys)
    const kvs =
      page === 0
        ? []
        : this.#reader.range(this.#remainingInterval, {
            revision,
            limit: page,
            keysOnly: keysOnly && sortTarget !== SortTarget.VALUE,
            uncounted: true,
          }).kvs
    this.#remainingKeys -= kvs.length
    if (this.#remainingKeys === 0) {
      const more = !countOnly && limit > 0 && this.#count > limit
      return { kvs: this.#sort(kvs), last: { more, count: this.#count } }
    }
    this.#remainingInterval = { from: `${kvs.at(-1)!.key}\0`, to: this.#remainingInterval.to }
    this.#adjustPageSize(kvs)
    return { kvs: this.#sort(kvs), last: undefined }
  }

  #sort(kvs: StoredKv[]): StoredKv[] {
    const { sortTarget, keysOnly } = this.#request
    if (sortTarget === SortTarget.KEY) return kvs
    kvs.sort(createComparator(sortTarget))
    return keysOnly ? kvs.map((kv) => ({ ...kv, value: NO_BYTES })) : kvs
  }

  #adjustPageSize(kvs: readonly StoredKv[]): void {
    let bytes = 0
    for (const { key, value } of kvs) bytes += key.length + value.length
    if (bytes > this.#bytesMax) this.#pageKeys = Math.max(1, this.#pageKeys >> 1)
    else if (bytes * 2 <= this.#bytesMax)
      this.#pageKeys = Math.min(PAGE_KEYS_MAX, this.#pageKeys * 2)
  }
}

/** Whether the limit can be applied while reading. Keys are read in ascending order. */
export function canLimitEarly(request: RangeRequest): boolean {
  if (hasFilters(request)) return false
  const { sortOrder, sortTarget } = request
  return (
    sortOrder === SortOrder.NONE ||
    (sortOrder === SortOrder.ASCEND && sortTarget === SortTarget.KEY)
  )
}

function mayShrink(request: RangeRequest): boolean {
  return request.limit > 0 || hasFilters(request)
}

/** Whether the request filters by revision. */
export function hasFilters(request: RangeRequest): boolean {
  return (
    request.maxModRevision !== 0 ||
    request.minModRevision !== 0 ||
    request.maxCreateRevision !== 0 ||
    request.minCreateRevision !== 0
  )
}

/** Whether a version passes the filters. */
export function matchesFilters(kv: StoredKv, request: RangeRequest): boolean {
  const { maxModRevision, minModRevision, maxCreateRevision, minCreateRevision } = request
  return (
    (maxModRevision === 0 || kv.modRevision <= maxModRevision) &&
    (minModRevision === 0 || kv.modRevision >= minModRevision) &&
    (maxCreateRevision === 0 || kv.createRevision <= maxCreateRevision) &&
    (minCreateRevision === 0 || kv.createRevision >= minCreateRevision)
  )
}

/** Sorts `kvs`, which are in key order. */
function* sortKvs(kvs: StoredKv[], request: RangeRequest): Steps<StoredKv[]> {
  const { sortOrder, sortTarget } = request
  const descending = sortOrder === SortOrder.DESCEND
  if (sortTarget === SortTarget.KEY) return descending ? kvs.reverse() : kvs
  const compare = createComparator(sortTarget)
  return yield* sortSteps(kvs, descending ? (a, b) => compare(b, a) : compare)
}

/** Returns a comparator for ascending order by a target other than the key. */
export function createComparator(target: SortTarget): (a: StoredKv, b: StoredKv) => number {
  switch (target) {
    case SortTarget.VERSION:
      return (a, b) => a.version - b.version
    case SortTarget.CREATE:
      return (a, b) => a.createRevision - b.createRevision
    case SortTarget.MOD:
      return (a, b) => a.modRevision - b.modRevision
    case SortTarget.VALUE:
      return (a, b) => Buffer.compare(a.value, b.value)
    default:
      throw new Error(`Unknown sort target ${target}`)
  }
}
