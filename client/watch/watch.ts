/** Creates watches, and defines their options. */

import type { Calls } from '../calls/calls.js'
import { LimitedCalls } from '../calls/limited-calls.js'
import { toBoolean, toCount, toPositiveCount } from '../checks.js'
import type { Connection } from '../connection/connection.js'
import { describeValue } from '../describe-value.js'
import { invalidArgument } from '../errors.js'
import type { Bytes } from '../kv/bytes.js'
import { type Range, toRange } from '../kv/range.js'
import { checkOptions, checkSignal } from '../kv/request-checks.js'
import type { Known } from '../options/known-names.js'
import { FilterType } from '../wire/generated/rpc.js'
import type { FeedRequest, FeedSink, FeedSource, WatchFeed } from './feed.js'
import { WatchHub } from './hub.js'
import { RelistingFeed } from './relist.js'
import { Watcher } from './watcher.js'

/** Options for a watch. */
export interface WatchOptions {
  /** First revision to report, at least 1. Default: the next revision. */
  readonly startRevision?: number | undefined
  /** Whether to report the previous key-value pair of each change. */
  readonly prevKv?: boolean | undefined
  /** `no-put` or `no-delete`. The server applies them. */
  readonly filters?: readonly ('no-put' | 'no-delete')[] | undefined
  /** Whether to request progress notifications (empty batches) while nothing changes. */
  readonly progressNotify?: boolean | undefined
  /** Whether the server may split a large revision into several messages. The client joins them. */
  readonly fragment?: boolean | undefined
  /** Whether to move to another member if the current one has no leader. Default true. */
  readonly requireLeader?: boolean | undefined
  /**
   * What to do if the next revision is compacted before it has been delivered. `fail` (default):
   * fail with `compacted`. `relist`: list the range, report the differences as synthetic events,
   * and continue. With `relist`, the client also lists the keys at the start, needs about a hundred
   * bytes of memory for each key in addition to the key itself, and applies `filters` itself.
   */
  readonly onCompacted?: 'fail' | 'relist' | undefined
  /**
   * Maximum number of buffered events. When it is reached, the watch is paused on the server.
   * Default 10,000.
   */
  readonly bufferEventsMax?: number | undefined
  /**
   * Maximum number of buffered bytes of keys and values. Default 4 MiB. A single message may exceed
   * it.
   */
  readonly bufferBytesMax?: number | undefined
  /** Aborts the watch with `cancelled`, or `deadline-exceeded` for `AbortSignal.timeout()`. */
  readonly signal?: AbortSignal | undefined
}

/** Option names for a watch. */
const WATCH_NAMES: Known<keyof WatchOptions> = Object.freeze({
  startRevision: true,
  prevKv: true,
  filters: true,
  progressNotify: true,
  fragment: true,
  requireLeader: true,
  onCompacted: true,
  bufferEventsMax: true,
  bufferBytesMax: true,
  signal: true,
})

/** With a tenth of this limit, reading 100,000 past events takes three times as long. */
const BUFFER_EVENTS_MAX = 10_000
const BUFFER_BYTES_MAX = 4 * 1024 * 1024

/**
 * Maximum number of watches with `onCompacted: 'relist'` that list their keys at the same time,
 * since a compaction may affect all of them at once.
 */
const CONCURRENT_LISTS_MAX = 16

/**
 * Returns the source of watches. With `requireLeader`, its watches move to another member if theirs
 * has no leader.
 */
export type FeedSourceProvider = (requireLeader: boolean) => FeedSource

/**
 * Creates the sources of a client's watches: one stream for watches with `requireLeader`, and one
 * for those without it.
 */
export function createFeedSourceProvider(connection: Connection): FeedSourceProvider {
  const hub = new WatchHub(connection, true)
  let leaderless: WatchHub | undefined
  return (requireLeader) => {
    if (requireLeader) return hub
    leaderless ??= new WatchHub(connection, false)
    return leaderless
  }
}

/** Creates watchers. */
export class WatchClient {
  readonly #connection: Connection
  readonly #lists: LimitedCalls
  readonly #feeds: FeedSourceProvider

  /** @param calls sends the reads that watches with `onCompacted: 'relist'` need. */
  constructor(connection: Connection, calls: Calls, feeds: FeedSourceProvider) {
    this.#connection = connection
    this.#lists = new LimitedCalls(calls, CONCURRENT_LISTS_MAX)
    this.#feeds = feeds
  }

  /** Creates a watcher; see `Client.watch`. */
  watch(range: Bytes | Range, options: WatchOptions): Watcher {
    checkOptions(options, WATCH_NAMES, 'watch()')
    const { bufferEventsMax = BUFFER_EVENTS_MAX, bufferBytesMax = BUFFER_BYTES_MAX } = options
    const request = createFeedRequest(range, options)
    const limits = {
      eventsMax: toPositiveCount(bufferEventsMax, 'bufferEventsMax'),
      bytesMax: toPositiveCount(bufferBytesMax, 'bufferBytesMax'),
    }
    checkSignal(options.signal)
    const feeds = this.#feeds(toBoolean(options.requireLeader, 'requireLeader', true))
    const relisting = shouldRelist(options.onCompacted ?? 'fail')
    this.#connection.assertOpen()
    const start = (sink: FeedSink): WatchFeed =>
      relisting ? this.#relist(feeds, request, sink) : feeds.add(request, sink)
    return new Watcher(start, this.#connection.clock, limits, options.signal)
  }

  #relist(feeds: FeedSource, request: FeedRequest, sink: FeedSink): WatchFeed {
    const sleep = (ms: number, signal: AbortSignal) => this.#connection.sleep(ms, signal)
    const epoch = () => this.#connection.store.epoch
    return new RelistingFeed({ calls: this.#lists, sleep, epoch, feeds }, request, sink)
  }
}

function createFeedRequest(range: Bytes | Range, options: WatchOptions): FeedRequest {
  const { key, rangeEnd } = toRange(range)
  return {
    key,
    rangeEnd,
    startRevision: toCount(options.startRevision, 'startRevision'),
    filters: toFilters(options.filters),
    progressNotify: toBoolean(options.progressNotify, 'progressNotify'),
    prevKv: toBoolean(options.prevKv, 'prevKv'),
    fragment: toBoolean(options.fragment, 'fragment'),
  }
}

const NO_FILTERS: readonly FilterType[] = []

function toFilters(filters: WatchOptions['filters']): readonly FilterType[] {
  if (filters === undefined) return NO_FILTERS
  if (Array.isArray(filters)) return filters.map(toFilter)
  throw invalidArgument(
    `The filters must be an array such as ['no-put'], not ${describeValue(filters)}.`,
  )
}

function toFilter(filter: string): FilterType {
  if (filter === 'no-put') return FilterType.NOPUT
  if (filter === 'no-delete') return FilterType.NODELETE
  throw invalidArgument(`The filter must be 'no-put' or 'no-delete', not ${describeValue(filter)}.`)
}

function shouldRelist(onCompacted: 'fail' | 'relist'): boolean {
  if (onCompacted === 'relist' || onCompacted === 'fail') return onCompacted === 'relist'
  throw invalidArgument(
    `The onCompacted must be 'fail' or 'relist', not ${describeValue(onCompacted)}.`,
  )
}
