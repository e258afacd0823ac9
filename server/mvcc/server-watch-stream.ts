/**
 * A watch stream: the watchers that a client has created on one gRPC stream, with one queue of
 * responses.
 *
 * Events, responses to requests, and progress notifications share the queue, so a progress
 * notification cannot overtake an event. When the queue is full, the stream rejects events, and
 * their watchers read them from history later. Responses to requests are still queued, but the
 * stream stops reading requests.
 */

import type { Clock, Timer } from '../../client/host/clock.js'
import type { Random } from '../../client/host/random.js'
import type { Init } from '../../client/wire/codec.js'
import { etcdErrors } from '../../client/wire/etcd-errors.js'
import type {
  ResponseHeader,
  WatchCreateRequest,
  WatchResponse,
} from '../../client/wire/generated/rpc.js'
import { type Interval, isPoint, toInterval } from './interval.js'
import { ServerWatcher, type WatcherOutput } from './server-watcher.js'
import {
  countEvents,
  type EncodedWatchEvent,
  eventBytes,
  type ResponseEncoder,
  splitIntoFragments,
  toEventMessages,
} from './watch-response.js'

/** Counts the heap that a stream uses for its watchers and its queue. */
export interface WatchMemory {
  /** Counts the bytes of a new watcher, or returns why it is refused. */
  admit(bytes: number): string | undefined
  /** Counts more bytes, or fewer. */
  add(bytes: number): void
  /** Whether events should stay in the history while the client does not read. */
  isShort(): boolean
}

/** Receives the responses of a stream. */
export interface WatchSink {
  /**
   * Sends a response. Returns false if the sink is then full. Once the sink has room again, it must
   * call {@link ServerWatchStream.onDrain}.
   */
  send(response: Init<WatchResponse>): boolean
  /** Sends an encoded response. If a sink does not implement this, `send` gets all responses. */
  sendBytes?(bytes: Uint8Array): boolean
  /** Returns the response header for a revision. */
  header(revision: number): Init<ResponseHeader>
  /**
   * Returns why the client may not watch these keys; undefined if it may. Called when a watcher is
   * created and when permissions change. Default: the client may watch all keys.
   */
  findRejection?(interval: Interval): string | undefined
  /** Default: the memory is not counted. */
  readonly memory?: WatchMemory
  /** Stops reading requests until `resume`, because too many responses are queued. */
  pause?(): void
  resume?(): void
  /** Called when the hub closes the stream. */
  closed?(): void
}

/** Limits and intervals of streams. */
export interface WatchLimits {
  /** Size in bytes at which a response is split into fragments, for watchers that requested it. */
  readonly fragmentBytes: number
  /** Milliseconds between progress notifications. Up to a tenth is added at random. */
  readonly progressIntervalMs: number
  /**
   * Number of queued responses at which further events are rejected. If the stream has more
   * watchers than this, the limit is the number of watchers, so that all of them can get the same
   * change.
   */
  readonly queueResponsesMax: number
  /**
   * Number of queued bytes at which further events are rejected. An event that is delivered to
   * several watchers in a row counts once, because it is stored once.
   */
  readonly queueBytesMax: number
}

/** The part of the hub that a stream uses. */
export interface ServerWatchStreamDependencies {
  readonly clock: Clock
  readonly random: Random
  readonly limits: WatchLimits
  readonly encoder: ResponseEncoder
  /** Revision up to which live watchers have received everything. */
  readonly revision: number
  /** Whether some watchers may not have been checked since the last change of permissions. */
  isCheckingPermissions(): boolean
  addWatcher(watcher: ServerWatcher): void
  removeWatcher(watcher: ServerWatcher): void
  /** Reports that the stream has room again for watchers whose events it has rejected. */
  onRoom(watchers: Iterable<ServerWatcher>): void
  /** Counts delivered events. */
  onDelivered(events: number): void
  onClosed(stream: ServerWatchStream): void
}

/** A queued response: its fields, the revision for its header, and its events. */
interface PendingResponse {
  readonly head: Init<WatchResponse>
  readonly revision: number
  readonly events: readonly EncodedWatchEvent[]
  readonly bytes: number
  readonly heapBytes: number
}

/** Heap in bytes of a watcher without its keys, and what one of a range needs in addition. */
const WATCHER_BYTES = 330
const RANGE_BYTES = 140
/** Heap in bytes of a queued response, and of each of its events, whose bytes are not on the heap. */
const RESPONSE_BYTES = 200
const EVENT_BYTES = 150
/** Heap of a reserved id in bytes. */
const ID_BYTES = 40

/** Share of the watchers that one search for the newest ones finds. */
const NEWEST_SHARE = 1 / 16

const NO_EVENTS: readonly EncodedWatchEvent[] = []

/** Watch id in responses that do not belong to a watcher. */
const NO_WATCH_ID = -1

const WATCH_ID_TOO_LARGE = 'conclave: a watch id must be below 2^53 - 1'

/** One client's watch stream. Created by `ServerWatchHub.open`. */
export class ServerWatchStream implements WatcherOutput {
  readonly #deps: ServerWatchStreamDependencies
  readonly #sink: WatchSink
  readonly #watchers = new Map<number, ServerWatcher>()
  /** Watchers whose events were rejected because the queue was full. */
  readonly #waiting = new Set<ServerWatcher>()
  /**
   * Ids of watchers that were canceled by a compaction. They are reserved until the client cancels
   * them, as in etcd.
   */
  readonly #compactedIds = new Set<number>()
  /** The next watchers for {@link cancelNewest}, the newest last. */
  #newestIds: number[] | undefined
  #nextId = 0
  #queue: PendingResponse[] = []
  /** Index of the first queued response. */
  #queueStart = 0
  #queueBytes = 0
  #queueEvents = 0
  /** The event of the last queued response, if it had exactly one. */
  #lastQueued: EncodedWatchEvent | undefined
  #isBlocked = false
  #isPaused = false
  #isClosed = false
  #progressTimer: Timer | undefined

  constructor(deps: ServerWatchStreamDependencies, sink: WatchSink) {
    this.#deps = deps
    this.#sink = sink
  }

  get watchers(): Iterable<ServerWatcher> {
    return this.#watchers.values()
  }

  get size(): number {
    return this.#watchers.size
  }

  /** Size of the queued events in bytes. */
  get queueBytes(): number {
    return this.#queueBytes
  }

  /** Creates a watcher, or sends a response with the reason if the request is rejected. */
  create(request: WatchCreateRequest): void {
    if (this.#isClosed) return
    const key = request.key.length === 0 ? Uint8Array.of(0) : request.key
    const interval = toInterval(key, request.rangeEnd)
    const reason =
      this.#findRejectionReason(request, interval) ??
      this.#sink.memory?.admit(measureWatcher(interval))
    if (reason !== undefined) {
      this.reject(reason)
      return
    }
    const id = request.watchId === 0 ? this.#allocateId() : request.watchId
    const watcher = new ServerWatcher(id, this, interval, request)
    this.#watchers.set(id, watcher)
    this.#respond({ watchId: id, created: true })
    this.#deps.addWatcher(watcher)
    if (watcher.progressNotify) this.#armProgress()
  }

  /** Rejects a create request. */
  reject(cancelReason: string): void {
    this.#respond({ watchId: NO_WATCH_ID, created: true, canceled: true, cancelReason })
  }

  /** Cancels a watcher. Unknown ids are ignored. */
  cancel(id: number): void {
    const watcher = this.#watchers.get(id)
    if (watcher !== undefined) this.#drop(watcher)
    else if (this.#compactedIds.delete(id)) this.#sink.memory?.add(-ID_BYTES)
    else return
    this.#respond({ watchId: id, canceled: true })
  }

  /** Cancels one of the newest watchers, to free memory. Returns false if there is none. */
  cancelNewest(cancelReason: string): boolean {
    const { size } = this.#watchers
    if (size === 0) return false
    for (;;) {
      if (!this.#newestIds?.length)
        this.#newestIds = [...this.#watchers.keys()].slice(-Math.ceil(NEWEST_SHARE * size))
      const watcher = this.#watchers.get(this.#newestIds.pop()!)
      if (watcher === undefined) continue
      this.#cancelWithReason(watcher, cancelReason)
      return true
    }
  }

  /**
   * Cancels a watcher whose next revision has been compacted. Queues the response even if the queue
   * is full.
   */
  compacted(watcher: ServerWatcher, compactRevision: number): void {
    this.#drop(watcher)
    this.#compactedIds.add(watcher.id)
    this.#sink.memory?.add(ID_BYTES)
    this.#push({ watchId: watcher.id, canceled: true, compactRevision }, 0, NO_EVENTS)
  }

  /**
   * Responds to a progress request, but only if there are watchers, and all of them have received
   * all events and have reached their start revision.
   */
  sendProgress(): void {
    if (this.#watchers.size === 0) return
    for (const watcher of this.#watchers.values()) if (!this.#isSynced(watcher)) return
    this.#respond({ watchId: NO_WATCH_ID })
  }

  /** Resumes sending after the sink was full. */
  onDrain(): void {
    this.#isBlocked = false
    this.#flush()
  }

  /** Closes the stream without a response. Idempotent. */
  close(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#progressTimer?.cancel()
    for (const watcher of this.#watchers.values()) this.#drop(watcher)
    this.#queue = []
    this.#queueStart = 0
    this.#queueBytes = 0
    this.#queueEvents = 0
    this.#deps.onClosed(this)
  }

  /** Closes the stream and notifies the sink. Called by the hub. */
  closeAndNotify(): void {
    if (this.#isClosed) return
    this.close()
    this.#sink.closed?.()
  }

  /**
   * Queues all events for a watcher from one or more revisions, or cancels the watcher if its client
   * has just lost the permission. Called by the hub.
   *
   * @returns false if there is no room, or if another watcher is already waiting for room.
   */
  offer(watcher: ServerWatcher, events: readonly EncodedWatchEvent[], revision: number): boolean {
    const { queueBytesMax, fragmentBytes } = this.#deps.limits
    if (this.#deps.isCheckingPermissions() && this.#cancelIfDenied(watcher)) return true
    if (this.#waiting.size > 0) return false
    if (this.#queueLength >= this.#responsesMax || this.#queueBytes >= queueBytesMax) return false
    if (this.#isBlocked && this.#sink.memory?.isShort()) return false
    watcher.isIdle = false
    this.#deps.onDelivered(countEvents(events))
    // As in etcd, the header has the current revision even for past events.
    const headerRevision = Math.max(revision, this.#deps.revision)
    const runs = watcher.fragment ? splitIntoFragments(events, fragmentBytes) : [events]
    runs.forEach((run, i) => {
      this.#push({ watchId: watcher.id, fragment: i < runs.length - 1 }, headerRevision, run)
    })
    return true
  }

  /** Registers a watcher whose events were rejected. Once there is room, `onRoom` gets it. */
  waitForRoom(watcher: ServerWatcher): void {
    this.#waiting.add(watcher)
  }

  /** Number of the queued events. */
  get queueEvents(): number {
    return this.#queueEvents
  }

  get #queueLength(): number {
    return this.#queue.length - this.#queueStart
  }

  get #responsesMax(): number {
    return Math.max(this.#deps.limits.queueResponsesMax, this.#watchers.size)
  }

  #drop(watcher: ServerWatcher): void {
    this.#watchers.delete(watcher.id)
    this.#waiting.delete(watcher)
    this.#deps.removeWatcher(watcher)
    this.#sink.memory?.add(-measureWatcher(watcher.interval))
  }

  #findRejectionReason(request: WatchCreateRequest, interval: Interval): string | undefined {
    if (request.startRevision < 0) return etcdErrors.compacted.text
    const rejection = this.#sink.findRejection?.(interval)
    if (rejection !== undefined) return rejection
    const { from, to } = interval
    // All larger 64-bit ids are decoded as this number.
    if (Math.abs(request.watchId) >= Number.MAX_SAFE_INTEGER) return WATCH_ID_TOO_LARGE
    if (to !== undefined && from >= to) return 'mvcc: watcher range is empty'
    const taken = request.watchId !== 0 && this.#isTaken(request.watchId)
    return taken ? 'mvcc: duplicate watch ID provided on the WatchStream' : undefined
  }

  /** Returns the next generated id that is not in use. */
  #allocateId(): number {
    while (this.#isTaken(this.#nextId)) this.#nextId++
    return this.#nextId++
  }

  #isTaken(id: number): boolean {
    return this.#watchers.has(id) || this.#compactedIds.has(id)
  }

  #isSynced(watcher: ServerWatcher): boolean {
    return watcher.state === 'live' && this.#deps.revision >= watcher.start
  }

  /** Responds to a request. Pauses the client if too many responses are queued. */
  #respond(head: Init<WatchResponse>): void {
    this.#push(head, this.#deps.revision, NO_EVENTS)
    if (this.#isPaused || this.#queueLength < this.#deps.limits.queueResponsesMax) return
    this.#isPaused = true
    this.#sink.pause?.()
  }

  #push(head: Init<WatchResponse>, revision: number, events: readonly EncodedWatchEvent[]): void {
    if (this.#isClosed) return
    if (!this.#isBlocked && this.#queueLength === 0) {
      this.#send(head, revision, events)
      return
    }
    const only = events.length === 1 ? events[0] : undefined
    const bytes = only !== undefined && only === this.#lastQueued ? 0 : eventBytes(events)
    this.#lastQueued = only
    const heapBytes = RESPONSE_BYTES + (bytes === 0 ? 0 : events.length * EVENT_BYTES)
    this.#queue.push({ head, revision, events, bytes, heapBytes })
    this.#sink.memory?.add(heapBytes)
    this.#queueBytes += bytes
    this.#queueEvents += countEvents(events)
  }

  #send(head: Init<WatchResponse>, revision: number, events: readonly EncodedWatchEvent[]): void {
    const sink = this.#sink
    const header = sink.header(revision)
    if (events.length === 0) this.#isBlocked = !sink.send({ ...head, header })
    else if (sink.sendBytes)
      this.#isBlocked = !sink.sendBytes(this.#deps.encoder.encode(header, head, events))
    else this.#isBlocked = !sink.send({ ...head, header, events: toEventMessages(events) })
  }

  #flush(): void {
    while (!this.#isBlocked && this.#queueLength > 0) {
      const pending = this.#queue[this.#queueStart++]!
      this.#queueBytes -= pending.bytes
      this.#sink.memory?.add(-pending.heapBytes)
      this.#queueEvents -= countEvents(pending.events)
      this.#send(pending.head, pending.revision, pending.events)
    }
    if (this.#isClosed) return
    if (this.#queueLength === 0) this.#lastQueued = undefined
    this.#queue = this.#queue.slice(this.#queueStart)
    this.#queueStart = 0
    const { queueBytesMax } = this.#deps.limits
    if (this.#queueLength > this.#responsesMax / 2 || this.#queueBytes > queueBytesMax / 2) return
    if (this.#isPaused) {
      this.#isPaused = false
      this.#sink.resume?.()
    }
    if (this.#waiting.size === 0) return
    const waiting = [...this.#waiting]
    this.#waiting.clear()
    this.#deps.onRoom(waiting)
  }

  /** Starts one timer for all watchers on the stream that requested progress notifications. */
  #armProgress(): void {
    if (this.#progressTimer !== undefined) return
    const { clock, random, limits } = this.#deps
    const ms = limits.progressIntervalMs * (1 + random.next() / 10)
    this.#progressTimer = clock.after(ms, () => {
      this.#progressTimer = undefined
      this.#notifyProgress()
    })
  }

  /**
   * Sends progress notifications to idle watchers, whether they requested them or not, so that
   * their clients can resume from the current revision after a compaction. Called by the hub.
   * Yields after each watcher.
   */
  *notifyIdle(): Iterable<void> {
    const { limits } = this.#deps
    for (const watcher of this.#watchers.values()) {
      const due = watcher.isIdle && this.#isSynced(watcher)
      if (due && this.#queueLength < limits.queueResponsesMax)
        this.#push({ watchId: watcher.id }, this.#deps.revision, NO_EVENTS)
      watcher.isIdle = true
      yield
    }
  }

  /**
   * Cancels the watchers of keys that the client may no longer read. Called by the hub. Yields after
   * each watcher.
   */
  *checkPermissions(): Iterable<void> {
    for (const watcher of this.#watchers.values()) {
      this.#cancelIfDenied(watcher)
      yield
    }
  }

  /** Cancels a watcher if the client may not read its keys. Returns whether it did. */
  #cancelIfDenied(watcher: ServerWatcher): boolean {
    const cancelReason = this.#sink.findRejection?.(watcher.interval)
    if (cancelReason !== undefined) this.#cancelWithReason(watcher, cancelReason)
    return cancelReason !== undefined
  }

  #cancelWithReason(watcher: ServerWatcher, cancelReason: string): void {
    this.#drop(watcher)
    const response = { watchId: watcher.id, canceled: true, cancelReason }
    this.#push(response, this.#deps.revision, NO_EVENTS)
  }

  /** Sends the periodic progress notifications to synced watchers without recent events. */
  #notifyProgress(): void {
    let wanted = false
    const { revision, limits } = this.#deps
    for (const watcher of this.#watchers.values()) {
      if (!watcher.progressNotify) continue
      wanted = true
      const due = watcher.isIdle && this.#isSynced(watcher)
      if (due && this.#queueLength < limits.queueResponsesMax)
        this.#push({ watchId: watcher.id }, revision, NO_EVENTS)
      watcher.isIdle = true
    }
    if (wanted) this.#armProgress()
  }
}

/** Estimates the heap of a watcher in bytes. */
function measureWatcher(interval: Interval): number {
  const keyBytes = interval.from.length + (interval.to?.length ?? 0)
  return WATCHER_BYTES + keyBytes + (isPoint(interval) ? 0 : RANGE_BYTES)
}
