/**
 * Reads history for watchers that are behind, one slice per turn of the event loop.
 *
 *   1. Cancel watchers that need a compacted revision. If only a few watchers are behind, skip the
 *      revisions that changed none of their keys.
 *   2. Read a slice of history, starting at the next revision of the watcher that has waited
 *      longest. All watchers whose next revision is in the slice take part, so that many
 *      watchers can resume from nearby revisions with a single read.
 *   3. Deliver events in batches that end at revision boundaries.
 *   4. A watcher whose stream is full waits. One that has reached the newest revision becomes
 *      live in the same turn. The others go to the end of the queue.
 */

import type { Clock } from '../../client/host/clock.js'
import { DatabaseDamaged } from '../host/database/database-damaged.js'
import type { ServerWatcher } from './server-watcher.js'
import type { Store } from './store.js'
import type { Change } from './store-backend.js'
import { appendEvent, type EncodedWatchEvent, SharedEvent } from './watch-response.js'
import { WatcherIndex } from './watcher-index.js'

/** With more watchers or keys, the search in the index would cost more than a slice. */
const SKIP_WATCHERS_MAX = 8
const SKIP_KEYS_MAX = 4_096

/** Limits on the work in one turn. */
export interface CatchUpLimits {
  /**
   * Number of events read from history. The slice ends with the revision that reaches this limit.
   */
  readonly sliceEventsMax: number
  /** Number of events delivered. The slice ends with the revision that reaches this limit. */
  readonly sliceDeliveriesMax: number
  /** Size in bytes at which the events collected for a watcher are sent as one response. */
  readonly responseBytes: number
}

/** The part of a store that {@link WatcherCatchUp} uses. */
export type HistorySource = Pick<
  Store,
  'revision' | 'compactRevision' | 'history' | 'skipUnchanged'
>

/** Upper bound on the watchers in one slice, each of which needs heap for its batch. */
const PARTICIPANTS_MAX = 8_192

/** Options for {@link WatcherCatchUp}. */
export interface WatcherCatchUpOptions {
  readonly clock: Clock
  readonly limits: CatchUpLimits
  /** Returns the store; undefined while it is being replaced. */
  readonly source: () => HistorySource | undefined
  /** Called when a watcher has received all events up to the newest revision. */
  readonly onCaughtUp: (watcher: ServerWatcher) => void
}

/** Events of whole revisions to be delivered to one watcher. */
interface Batch {
  readonly events: EncodedWatchEvent[]
  readonly firstRevision: number
  bytes: number
}

/** State of the current slice. */
interface Slice {
  /** Watchers that get all events of the slice. Fixed at its start. */
  readonly participants: Set<ServerWatcher>
  readonly batches: Map<ServerWatcher, Batch>
}

/** Delivers past events to watchers until they have caught up with the store. */
export class WatcherCatchUp {
  readonly #options: WatcherCatchUpOptions
  /** Watchers in the order of their turns, all in state `behind`. */
  readonly #behindWatchers = new Set<ServerWatcher>()
  readonly #index = new WatcherIndex<ServerWatcher>()
  #isScheduled = false

  constructor(options: WatcherCatchUpOptions) {
    this.#options = options
  }

  /** Number of watchers that are reading history. */
  get size(): number {
    return this.#behindWatchers.size
  }

  /** Adds a watcher that needs all events from `next` on. */
  add(watcher: ServerWatcher): void {
    watcher.state = 'behind'
    this.#behindWatchers.add(watcher)
    this.#index.add(watcher.interval, watcher)
    this.schedule()
  }

  /** Removes a watcher. */
  remove(watcher: ServerWatcher): void {
    if (this.#behindWatchers.delete(watcher)) this.#index.delete(watcher.interval, watcher)
  }

  /** Schedules the next slice. */
  schedule(): void {
    if (this.#isScheduled || this.#behindWatchers.size === 0) return
    this.#isScheduled = true
    this.#options.clock.soon(() => {
      this.#isScheduled = false
      try {
        this.#readSlice()
      } catch (error) {
        // The database has reported it, and the member stops.
        if (error instanceof DatabaseDamaged) return
        throw error
      }
      if (this.#options.source() !== undefined) this.schedule()
    })
  }

  #readSlice(): void {
    const store = this.#options.source()
    if (store === undefined) return
    this.#cancelCompacted(store.compactRevision)
    const [first] = this.#behindWatchers
    if (first === undefined) return
    if (this.#behindWatchers.size <= SKIP_WATCHERS_MAX) this.#skipUnchanged(store)
    const from = first.next
    const { changes, next } = store.history(from, this.#options.limits.sliceEventsMax)
    const slice: Slice = { participants: new Set(), batches: new Map() }
    for (const watcher of this.#behindWatchers) {
      if (watcher.next >= from && watcher.next < next) slice.participants.add(watcher)
      if (slice.participants.size === PARTICIPANTS_MAX) break
    }
    const end = this.#distribute(changes, next, slice)
    for (const watcher of slice.participants) {
      // If the slice ended early, it might not contain the next revision of this participant.
      if (watcher.next > end || !this.#deliver(watcher, slice, end - 1)) continue
      this.#behindWatchers.delete(watcher)
      if (end <= store.revision) this.#behindWatchers.add(watcher)
      else {
        this.#index.delete(watcher.interval, watcher)
        this.#options.onCaughtUp(watcher)
      }
    }
  }

  #cancelCompacted(compactRevision: number): void {
    for (const watcher of [...this.#behindWatchers])
      if (watcher.next < compactRevision) watcher.stream.compacted(watcher, compactRevision)
  }

  /** All watchers skip to the same revision, so that they can still share a read. */
  #skipUnchanged(store: HistorySource): void {
    const watchers = [...this.#behindWatchers]
    const keysMax = Math.floor(SKIP_KEYS_MAX / watchers.length)
    const to = Math.min(
      ...watchers.map(({ interval, next }) => store.skipUnchanged(interval, next, keysMax)),
    )
    for (const watcher of watchers) watcher.next = Math.max(watcher.next, to)
  }

  /** Fills the batches and delivers large ones. Returns the first revision that was not read. */
  #distribute(changes: readonly Change[], next: number, slice: Slice): number {
    const { sliceDeliveriesMax, responseBytes } = this.#options.limits
    let deliveries = 0
    for (const { revision, events } of changes) {
      const large = new Set<ServerWatcher>()
      for (const source of events) {
        const found = this.#index.find(source.kv.key)
        const shared = found.length > 0 ? new SharedEvent(source) : undefined
        for (const watcher of found) {
          if (!slice.participants.has(watcher) || watcher.next > revision) continue
          const event = watcher.filterEvent(shared!)
          if (event === undefined) continue
          deliveries++
          if (appendToBatch(slice, watcher, event, revision) >= responseBytes) large.add(watcher)
        }
      }
      for (const watcher of large) this.#deliver(watcher, slice, revision)
      if (deliveries >= sliceDeliveriesMax) return revision + 1
    }
    return next
  }

  /**
   * Delivers a watcher's batch, which contains all its events up to `revision`. Returns false if
   * the watcher drops out of the slice because its stream is full or closed.
   */
  #deliver(watcher: ServerWatcher, slice: Slice, revision: number): boolean {
    const batch = slice.batches.get(watcher)
    slice.batches.delete(watcher)
    if (watcher.state !== 'behind') return false
    if (batch !== undefined && !watcher.stream.offer(watcher, batch.events, revision)) {
      watcher.next = batch.firstRevision
      slice.participants.delete(watcher)
      this.remove(watcher)
      watcher.state = 'waiting'
      watcher.stream.waitForRoom(watcher)
      return false
    }
    watcher.next = revision + 1
    // Delivery may have closed the stream.
    return watcher.state === 'behind'
  }
}

/** Adds an event to a watcher's batch. Returns the size of the batch in bytes. */
function appendToBatch(
  { batches }: Slice,
  watcher: ServerWatcher,
  event: EncodedWatchEvent,
  revision: number,
): number {
  let batch = batches.get(watcher)
  if (batch === undefined) {
    batch = { events: [], firstRevision: revision, bytes: 0 }
    batches.set(watcher, batch)
  }
  appendEvent(batch.events, event)
  batch.bytes += event.encoded.length
  return batch.bytes
}
