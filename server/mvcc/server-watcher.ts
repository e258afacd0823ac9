/** A watcher, with its filters and its position in the history. */

import { FilterType, type WatchCreateRequest } from '../../client/wire/generated/rpc.js'
import type { Interval } from './interval.js'
import type { EncodedWatchEvent, SharedEvent } from './watch-response.js'

/**
 * State of a watcher.
 *
 *   live      it has received all events and gets new ones immediately
 *   behind    it is reading history from `next` on
 *   waiting   like `behind`, but its stream is full
 *   closed    it was canceled or its stream was closed
 */
export type WatcherState = 'live' | 'behind' | 'waiting' | 'closed'

/** The part of a `ServerWatchStream` through which the hub reaches a watcher's client. */
export interface WatcherOutput {
  /** Sends events. Returns false if the stream is full. */
  offer(watcher: ServerWatcher, events: readonly EncodedWatchEvent[], revision: number): boolean
  /** Returns the watcher to the hub once the stream has room. */
  waitForRoom(watcher: ServerWatcher): void
  /** Cancels a watcher whose next revision has been compacted. */
  compacted(watcher: ServerWatcher, compactRevision: number): void
}

/** One watcher. Created by a stream; the hub changes its state. */
export class ServerWatcher {
  readonly prevKv: boolean
  readonly fragment: boolean
  readonly progressNotify: boolean
  /** Requested start revision; 0 means only new events. */
  readonly start: number
  readonly #withoutPuts: boolean
  readonly #withoutDeletes: boolean
  /** Changed by the hub only. */
  state: WatcherState = 'closed'
  /** Lowest revision that the watcher has not received. */
  next = 0
  /** Whether the watcher has received no events since the last progress notification was due. */
  isIdle = true

  constructor(
    readonly id: number,
    readonly stream: WatcherOutput,
    readonly interval: Interval,
    request: WatchCreateRequest,
  ) {
    this.prevKv = request.prevKv
    this.fragment = request.fragment
    this.progressNotify = request.progressNotify
    this.start = request.startRevision
    this.#withoutPuts = request.filters.includes(FilterType.NOPUT)
    this.#withoutDeletes = request.filters.includes(FilterType.NODELETE)
  }

  /**
   * Returns the event in the form that the watcher requested, or undefined if it is filtered out.
   */
  filterEvent(event: SharedEvent): EncodedWatchEvent | undefined {
    if (event.isPut ? this.#withoutPuts : this.#withoutDeletes) return undefined
    return event.toWatchEvent(this.prevKv)
  }
}
