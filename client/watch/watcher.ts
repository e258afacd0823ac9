/** A watch, which the program reads by iterating over it or with listeners. */

import { ConclaveError, createAbortError, createError } from '../errors.js'
import type { Clock } from '../host/clock.js'
import { queueMicrotask } from '../host/runtime/real-timers.js'
import type { Known } from '../options/known-names.js'
import { checkListener, type Listener, TypedEvents, throwLater } from '../typed-events.js'
import type { Event } from '../wire/generated/kv.js'
import { type BufferLimits, WatchBuffer } from './buffer.js'
import { type Relisted, toWatchBatch, type WatchBatch, type WatchEvent } from './event.js'
import type { FeedSink, PushOrigin, WatchFeed } from './feed.js'
import { Iteration } from './iteration.js'

/** Argument of the event `reconnected`, with which every emitter reports the end of an outage. */
export interface Reconnected {
  /** Time since the outage was first noticed, in milliseconds. */
  readonly afterMs: number
}

/** Events of a watcher, with their arguments. */
export interface WatcherEvents {
  readonly put: WatchEvent
  readonly delete: WatchEvent
  /** Every change, put or delete. */
  readonly event: WatchEvent
  /** Complete revisions and progress notifications. Emitted before the events for each change. */
  readonly batch: WatchBatch
  /** All changes up to this revision have been delivered (progress notification). */
  readonly progress: number
  /** With `onCompacted: 'relist'`: changes have been missed. Synthetic events follow. */
  readonly compacted: Relisted
  /** No member is sending events. The watch will resume without missing any. */
  readonly disconnected: ConclaveError
  /** After `disconnected`, a member has resumed the watch from `revision`. */
  readonly reconnected: Reconnected & { readonly revision: number }
  /** The watch has failed; `end` follows. */
  readonly error: ConclaveError
  /** The watch has failed or been closed. This is the last event. */
  readonly end: undefined
}

const WATCHER_EVENTS: Known<keyof WatcherEvents> = {
  put: true,
  delete: true,
  event: true,
  batch: true,
  progress: true,
  compacted: true,
  disconnected: true,
  reconnected: true,
  error: true,
  end: true,
}

/** Events that come from the buffer. Adding a listener for one of them starts reading the watch. */
const READING_EVENTS = new Set<keyof WatcherEvents>([
  'put',
  'delete',
  'event',
  'batch',
  'progress',
  'compacted',
])

/** How the watch has ended. It has no error if it was closed. */
interface Ending {
  readonly error: ConclaveError | undefined
}

/**
 * Watch of a key or a range. It has one reader: a single iteration, or any number of listeners.
 *
 * Events are buffered until they are read. When the buffer is full, the watch is cancelled on the
 * server, and resumed from the next revision once all events have been read.
 */
export class Watcher implements AsyncIterable<WatchEvent>, AsyncDisposable {
  readonly #feed: WatchFeed
  readonly #signal: AbortSignal | undefined
  readonly #clock: Clock
  readonly #limits: BufferLimits
  #onAbort: (() => void) | undefined
  /** Created on first use. */
  #buffer: WatchBuffer | undefined
  /** Created with the first listener. */
  #events: TypedEvents<WatcherEvents> | undefined
  /** Revision at which the watch started. */
  #createdRevision: number | undefined
  #createdPromise: PromiseWithResolvers<number> | undefined
  /** Set when the watch has ended. Buffered events are read first. */
  #ending: Ending | undefined
  #isEndReported = false
  /** Whether the reader has closed the watch. */
  #isClosedByReader = false
  #wake: (() => void) | undefined
  #reader: 'none' | 'iterator' | 'listeners' = 'none'
  /** Whether listeners are being called. Events that arrive in the meantime are buffered. */
  #isEmitting = false
  #disconnectedAtMs = 0

  /** @internal Created by `Client.watch`. */
  constructor(
    start: (sink: FeedSink) => WatchFeed,
    clock: Clock,
    limits: BufferLimits,
    signal: AbortSignal | undefined,
  ) {
    this.#clock = clock
    this.#limits = limits
    this.#signal = signal
    this.#feed = start(this)
    if (signal === undefined) return
    this.#onAbort = () => this.#end(createAbortError(signal.reason), true)
    if (signal.aborted) this.#onAbort()
    else signal.addEventListener('abort', this.#onAbort, { once: true })
  }

  /**
   * Resolves with the store's revision when a server has started the watch. All changes after that
   * revision will be reported. Rejects if the watch fails or is closed before that.
   */
  get created(): Promise<number> {
    if (this.#createdRevision !== undefined) return Promise.resolve(this.#createdRevision)
    if (this.#createdPromise === undefined) {
      this.#createdPromise = Promise.withResolvers()
      // The promise may be ignored, so its rejection must not end the process.
      this.#createdPromise.promise.catch(() => {})
      if (this.#ending !== undefined)
        this.#createdPromise.reject(this.#ending.error ?? createError('cancelled'))
    }
    return this.#createdPromise.promise
  }

  /** Whether the watch has failed or been closed. Buffered events may remain to be read. */
  get closed(): boolean {
    return this.#ending !== undefined
  }

  /** Closes the watch. A pending iteration ends without an error. Idempotent. */
  close(): void {
    this.#end(undefined, true)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.close()
  }

  /**
   * Requests a progress notification, which is a batch without events. The server might not send
   * one while the watch is still catching up.
   */
  requestProgress(): void {
    this.#feed.requestProgress()
  }

  /**
   * Adds a listener. The first one for changes, batches or progress starts reading at the end of
   * this turn, so that all listeners added in this turn receive every event.
   *
   * An error thrown by a listener becomes an uncaught exception. If the watch fails and has no
   * listener for `error`, that error becomes an uncaught exception too, unless the client has been
   * closed or the signal aborted.
   *
   * @example
   * const watcher = client.watch({ prefix: 'config/' })
   * watcher
   *   .on('put', ({ kv }) => console.log(kv.keyString, kv.text()))
   *   .on('delete', ({ kv }) => console.log(kv.keyString, 'is gone'))
   *   .on('error', (error) => console.error(error.code))
   *
   * @throws {ConclaveError} `invalid-argument`; `failed-precondition` if the watch is already being
   *   iterated.
   */
  on<K extends keyof WatcherEvents>(name: K, listener: Listener<WatcherEvents[K]>): this {
    checkListener(name, listener, WATCHER_EVENTS)
    if (READING_EVENTS.has(name)) this.#claimReader('listeners')
    this.#events ??= new TypedEvents(WATCHER_EVENTS)
    this.#events.on(name, listener)
    return this
  }

  /** Removes a listener. */
  off<K extends keyof WatcherEvents>(name: K, listener: Listener<WatcherEvents[K]>): this {
    checkListener(name, listener, WATCHER_EVENTS)
    this.#events?.off(name, listener)
    return this
  }

  /** Iterates over single events. Leaving the loop closes the watch. */
  [Symbol.asyncIterator](): AsyncGenerator<WatchEvent, void, undefined> {
    let events: readonly WatchEvent[] = []
    let delivered = 0
    return this.#createIteration(async () => {
      while (this.#isClosedByReader || delivered === events.length) {
        const batch = await this.#nextBatch()
        if (batch === undefined) return undefined
        events = batch.events
        delivered = 0
      }
      return events[delivered++]
    })
  }

  /**
   * Iterates over complete revisions and progress notifications. Leaving the loop closes the watch.
   *
   * @throws {ConclaveError} `compacted` with `compactRevision`, `permission-denied`, `closed`.
   */
  batches(): AsyncGenerator<WatchBatch, void, undefined> {
    return this.#createIteration(() => this.#nextBatch())
  }

  #createIteration<T>(next: () => Promise<T | undefined>): Iteration<T> {
    let isReader = false
    return new Iteration({
      next: async () => {
        if (!isReader) this.#claimReader('iterator')
        isReader = true
        return next()
      },
      // Closing an iteration that has not started must not close the watch for another reader.
      close: () => {
        if (isReader || this.#reader === 'none') this.close()
      },
    })
  }

  async #nextBatch(): Promise<WatchBatch | undefined> {
    for (;;) {
      const batch = this.#takeBatch()
      if (batch !== undefined) return batch
      if (this.#ending?.error !== undefined) throw this.#ending.error
      if (this.#ending !== undefined) return undefined
      await new Promise<void>((resolve) => {
        this.#wake = resolve
      })
    }
  }

  #claimReader(reader: 'iterator' | 'listeners'): void {
    if (this.#reader === 'listeners' && reader === 'listeners') return
    if (this.#reader !== 'none')
      throw new ConclaveError(
        'failed-precondition',
        'A watcher can have only one reader: a single iteration, or listeners. Create another watcher.',
      )
    this.#reader = reader
    if (reader === 'listeners') queueMicrotask(() => this.#emitBuffered())
  }

  /** @internal Called when the server has started the watch. */
  onOpened(revision: number): void {
    this.#createdRevision ??= revision
    this.#createdPromise?.resolve(this.#createdRevision)
    this.#createdPromise = undefined
  }

  /** @internal */
  onDisconnected(error: ConclaveError): void {
    this.#disconnectedAtMs = this.#clock.now()
    this.#events?.emit('disconnected', error)
  }

  /** @internal */
  onResumed(revision: number): void {
    const afterMs = this.#clock.now() - this.#disconnectedAtMs
    this.#events?.emit('reconnected', { afterMs, revision })
  }

  /** @internal Adds complete revisions. Returns false if the buffer is full. */
  push(events: readonly Event[], revision: number, origin?: PushOrigin): boolean {
    if (this.#ending !== undefined) return false
    let batch: WatchBatch
    try {
      batch = toWatchBatch(events, revision, origin)
    } catch (error) {
      this.#end(ConclaveError.from(error), false)
      return false
    }
    this.#buffer ??= new WatchBuffer(this.#limits)
    this.#buffer.push(batch, countBytes(events))
    if (this.#reader === 'listeners') this.#emitBuffered()
    else this.#wakeUp()
    return !this.closed && !this.#buffer.isFull
  }

  /** @internal Called when the watch has failed. */
  fail(error: ConclaveError): void {
    this.#end(error, false)
  }

  /**
   * Takes the next buffered batch. After the last one, resumes the watch if it was paused because
   * the buffer was full.
   */
  #takeBatch(): WatchBatch | undefined {
    const batch = this.#buffer?.take()
    if (batch !== undefined && this.#buffer!.isEmpty) {
      if (this.#ending === undefined) this.#feed.caughtUp()
      else this.#emitEnd()
    }
    return batch
  }

  #emitBuffered(): void {
    if (this.#isEmitting) return
    this.#isEmitting = true
    for (let batch = this.#takeBatch(); batch !== undefined; batch = this.#takeBatch())
      this.#emitBatch(batch)
    this.#isEmitting = false
    if (this.#ending !== undefined) this.#emitEnd()
  }

  #emitBatch(batch: WatchBatch): void {
    const emitter = this.#events!
    if (batch.relisted !== undefined) emitter.emit('compacted', batch.relisted)
    emitter.emit('batch', batch)
    for (const event of batch.events) {
      if (this.#isClosedByReader) return
      emitter.emit('event', event)
      emitter.emit(event.type, event)
    }
    if (batch.events.length === 0 && batch.relisted === undefined)
      emitter.emit('progress', batch.revision)
  }

  #end(error: ConclaveError | undefined, byReader: boolean): void {
    if (this.#ending !== undefined) return
    this.#ending = { error }
    this.#isClosedByReader = byReader
    if (byReader) this.#buffer?.clear()
    if (this.#onAbort !== undefined) this.#signal?.removeEventListener('abort', this.#onAbort)
    this.#feed?.close()
    this.#createdPromise?.reject(error ?? createError('cancelled'))
    if (this.#buffer?.isEmpty !== false && !this.#isEmitting) this.#emitEnd()
    this.#wakeUp()
  }

  /** Emits `error` and `end` once all buffered events have been read. */
  #emitEnd(): void {
    const { error } = this.#ending!
    if (this.#isEndReported || this.#isEmitting) return
    this.#isEndReported = true
    const events = this.#events
    if (events === undefined) return
    if (error !== undefined) {
      if (events.has('error')) events.emit('error', error)
      else if (this.#reader === 'listeners' && !this.#isClosedByReader && error.code !== 'closed')
        throwLater(error)
    }
    events.emit('end', undefined)
  }

  #wakeUp(): void {
    const wake = this.#wake
    this.#wake = undefined
    wake?.()
  }
}

function countBytes(events: readonly Event[]): number {
  let bytes = 0
  for (const { kv, prevKv } of events)
    bytes += (kv?.key.length ?? 0) + (kv?.value.length ?? 0) + (prevKv?.value.length ?? 0)
  return bytes
}
