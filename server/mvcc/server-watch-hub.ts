/**
 * Delivers changes in the store to watchers.
 *
 * A change is published in the same turn of the event loop in which it is applied. Watchers share
 * the encoded events, and each watcher gets all its events from a revision in one response. A
 * watcher whose stream is full reads the missed events from history later ({@link WatcherCatchUp}),
 * so writes never wait for watchers.
 */

import { type Clock, nextTurn } from '../../client/host/clock.js'
import type { Random } from '../../client/host/random.js'
import {
  ServerWatchStream,
  type ServerWatchStreamDependencies,
  type WatchLimits,
  type WatchSink,
} from './server-watch-stream.js'
import type { ServerWatcher } from './server-watcher.js'
import type { Store } from './store.js'
import type { Change } from './store-backend.js'
import type { StoreEvent } from './stored-kv.js'
import {
  appendEvent,
  type EncodedWatchEvent,
  ResponseEncoder,
  SharedEvent,
} from './watch-response.js'
import { type CatchUpLimits, type HistorySource, WatcherCatchUp } from './watcher-catch-up.js'
import { WatcherIndex } from './watcher-index.js'

export type { ServerWatchStream, WatchSink } from './server-watch-stream.js'

/** The part of a store that the hub uses. */
export type WatchedStore = HistorySource & Pick<Store, 'onChange'>

/** Options for {@link ServerWatchHub}. Omitted limits get their defaults. */
export interface ServerWatchHubOptions extends Partial<WatchLimits & CatchUpLimits> {
  readonly store: WatchedStore
  readonly clock: Clock
  readonly random: Random
}

/** Values for metrics. */
export interface WatchStats {
  readonly streams: number
  readonly watchers: number
  /** Watchers that are reading history or waiting for their client. */
  readonly slowWatchers: number
  /** Events delivered since startup, counted once per watcher. */
  readonly events: number
  /** Size in bytes of the events that are waiting for slow clients. */
  readonly queueBytes: number
  /** Number of the queued events. */
  readonly queueEvents: number
}

const DEFAULT_LIMITS: WatchLimits & CatchUpLimits = {
  // etcd's max-request-bytes plus 512 KiB.
  fragmentBytes: 2 * 1024 * 1024,
  // As in etcd.
  progressIntervalMs: 600_000,
  queueResponsesMax: 1_024,
  queueBytesMax: 4 * 1024 * 1024,
  // As in etcd, except that etcd counts revisions.
  sliceEventsMax: 1_000,
  sliceDeliveriesMax: 10_000,
  responseBytes: 1024 * 1024,
}

/** Number of watchers that are checked or notified in one turn of the event loop. */
const WATCHERS_PER_TURN = 500

/** All watch streams of a member. */
export class ServerWatchHub {
  readonly #streamDeps: ServerWatchStreamDependencies
  readonly #live = new WatcherIndex<ServerWatcher>()
  readonly #catchUp: WatcherCatchUp
  readonly #streams = new Set<ServerWatchStream>()
  #store: WatchedStore | undefined
  #unsubscribe: (() => void) | undefined
  /** Revision up to which live watchers have received everything. Never decreases. */
  #revision: number
  #watcherCount = 0
  #eventCount = 0
  /** Whether permissions have changed since the last check of all watchers was started. */
  #havePermissionsChanged = false
  #isCheckingPermissions = false

  constructor(options: ServerWatchHubOptions) {
    const { clock, random, store } = options
    const limits = { ...DEFAULT_LIMITS, ...options }
    this.#revision = store.revision
    this.#catchUp = new WatcherCatchUp({
      clock,
      limits,
      source: () => this.#store,
      onCaughtUp: (watcher) => this.#goLive(watcher),
    })
    this.#streamDeps = this.#createStreamDeps(clock, random, limits)
    this.attach(store)
  }

  /** Number of watchers on all streams. */
  get watcherCount(): number {
    return this.#watcherCount
  }

  get stats(): WatchStats {
    let queueBytes = 0
    let queueEvents = 0
    for (const stream of this.#streams) {
      queueBytes += stream.queueBytes
      queueEvents += stream.queueEvents
    }
    return {
      streams: this.#streams.size,
      watchers: this.#watcherCount,
      slowWatchers: this.#watcherCount - this.#live.size,
      events: this.#eventCount,
      queueBytes,
      queueEvents,
    }
  }

  /** Watchers that have not received all events yet. */
  *unsyncedWatchers(): Iterable<ServerWatcher> {
    if (this.#watcherCount === this.#live.size) return
    for (const stream of this.#streams)
      for (const watcher of stream.watchers) if (watcher.state !== 'live') yield watcher
  }

  /**
   * Sends progress notifications to watchers that have received no events since the last call.
   */
  notifyIdle(): Promise<void> {
    return this.#visitWatchers((stream) => stream.notifyIdle())
  }

  /**
   * Cancels the watchers of keys that their client may no longer read. This may take several turns
   * of the event loop; until then, each delivery checks its watcher.
   */
  async checkPermissions(): Promise<void> {
    this.#havePermissionsChanged = true
    if (this.#isCheckingPermissions) return
    this.#isCheckingPermissions = true
    while (this.#havePermissionsChanged) {
      this.#havePermissionsChanged = false
      await this.#visitWatchers((stream) => stream.checkPermissions())
    }
    this.#isCheckingPermissions = false
  }

  /** Opens a stream that sends its responses to `sink`. */
  open(sink: WatchSink): ServerWatchStream {
    const stream = new ServerWatchStream(this.#streamDeps, sink)
    this.#streams.add(stream)
    return stream
  }

  /** Detaches from the store before it is replaced. Streams stay open but get no events. */
  detach(): void {
    this.#unsubscribe?.()
    this.#unsubscribe = undefined
    this.#store = undefined
  }

  /**
   * Continues with another store, whose revision must not be lower. Watchers read any changes they
   * missed in the new store's history.
   */
  attach(store: WatchedStore): void {
    if (store.revision < this.#revision)
      throw new Error(`The new store's revision is ${store.revision}, below ${this.#revision}`)
    this.detach()
    this.#store = store
    this.#unsubscribe = store.onChange((change) => this.#publish(change))
    if (store.revision > this.#revision) this.#fallBehind(store.revision)
    this.#catchUp.schedule()
  }

  /** Closes all streams. */
  close(): void {
    this.detach()
    for (const stream of [...this.#streams]) stream.closeAndNotify()
  }

  /** Runs a step for each watcher, in several turns of the event loop. */
  async #visitWatchers(visit: (stream: ServerWatchStream) => Iterable<void>): Promise<void> {
    let left = WATCHERS_PER_TURN
    for (const stream of [...this.#streams])
      for (const _ of visit(stream)) {
        if (--left > 0) continue
        left = WATCHERS_PER_TURN
        await nextTurn(this.#streamDeps.clock)
      }
  }

  #createStreamDeps(
    clock: Clock,
    random: Random,
    limits: WatchLimits,
  ): ServerWatchStreamDependencies {
    const revision = () => this.#revision
    return {
      clock,
      random,
      limits,
      encoder: new ResponseEncoder(),
      get revision() {
        return revision()
      },
      isCheckingPermissions: () => this.#isCheckingPermissions,
      addWatcher: (watcher) => this.#add(watcher),
      removeWatcher: (watcher) => this.#remove(watcher),
      onRoom: (watchers) => {
        for (const watcher of watchers) this.#catchUp.add(watcher)
      },
      onDelivered: (events) => {
        this.#eventCount += events
      },
      onClosed: (stream) => this.#streams.delete(stream),
    }
  }

  #add(watcher: ServerWatcher): void {
    this.#watcherCount++
    watcher.next = watcher.start === 0 ? this.#revision + 1 : watcher.start
    if (watcher.next > this.#revision) this.#goLive(watcher)
    else this.#catchUp.add(watcher)
  }

  #remove(watcher: ServerWatcher): void {
    this.#watcherCount--
    if (watcher.state === 'live') this.#live.delete(watcher.interval, watcher)
    else this.#catchUp.remove(watcher)
    watcher.state = 'closed'
  }

  #goLive(watcher: ServerWatcher): void {
    watcher.state = 'live'
    this.#live.add(watcher.interval, watcher)
  }

  /** Makes live watchers read the changes up to `revision` in the new store's history. */
  #fallBehind(revision: number): void {
    for (const stream of this.#streams) {
      for (const watcher of stream.watchers) {
        if (watcher.state !== 'live' || watcher.next > revision) continue
        this.#live.delete(watcher.interval, watcher)
        watcher.next = Math.max(watcher.next, this.#revision + 1)
        this.#catchUp.add(watcher)
      }
    }
    this.#revision = revision
  }

  #publish(change: Change): void {
    const { revision } = change
    if (revision !== this.#revision + 1)
      throw new Error(`Revision ${revision} was published directly after ${this.#revision}`)
    this.#revision = revision
    if (this.#live.size === 0) return
    const { events } = change
    if (Array.isArray(events) && events.length === 1) this.#publishOne(events[0])
    else this.#publishMany(events)
  }

  #publishOne(source: StoreEvent): void {
    const shared = new SharedEvent(source)
    for (const watcher of this.#live.find(source.kv.key)) {
      if (watcher.next > this.#revision) continue
      const event = watcher.filterEvent(shared)
      if (event !== undefined) this.#deliver(watcher, [event])
    }
  }

  /**
   * Groups the events by watcher, so that each watcher gets all its events from a revision in one
   * response.
   */
  #publishMany(events: Change['events']): void {
    const batches = new Map<ServerWatcher, EncodedWatchEvent[]>()
    for (const source of events) {
      const shared = new SharedEvent(source)
      for (const watcher of this.#live.find(source.kv.key)) {
        if (watcher.next > this.#revision) continue
        const event = watcher.filterEvent(shared)
        if (event === undefined) continue
        const batch = batches.get(watcher)
        if (batch === undefined) batches.set(watcher, [event])
        else appendEvent(batch, event)
      }
    }
    for (const [watcher, batch] of batches) this.#deliver(watcher, batch)
  }

  #deliver(watcher: ServerWatcher, events: readonly EncodedWatchEvent[]): void {
    // Delivering to another watcher may have closed the stream that they share.
    if (watcher.state !== 'live') return
    if (watcher.stream.offer(watcher, events, this.#revision)) return
    this.#live.delete(watcher.interval, watcher)
    watcher.next = this.#revision
    watcher.state = 'waiting'
    watcher.stream.waitForRoom(watcher)
  }
}
