/** Lets the calls of one client that update one key take turns, each within its time limit. */

import { KeyedLock, type Wait } from '../calls/keyed-lock.js'
import { checkTimeoutMs } from '../checks.js'
import { ClientMap } from '../client-map.js'
import { ConclaveError, createAbortError } from '../errors.js'
import { getRunningClock } from '../host/blocked-time.js'
import type { Clock } from '../host/clock.js'
import type { RequestOptions } from '../options/request-options.js'

/** The part of a connection that updates need. */
export interface UpdateClient {
  readonly clock: Clock
  readonly timeoutMs: number
  createTimeoutError(): ConclaveError
}

/** The pending updates of one key. */
interface Updates {
  count: number
  /** Number of calls so far. */
  started: number
  /** The last write, and the number of its call. */
  last?: { readonly revision: number; readonly call: number }
  /** Runs while one of their requests is unanswered. */
  readonly waited: Stopwatch
  /** When one of them last got a response, on that stopwatch. */
  respondedAtMs: number
}

/** Measures the time in which at least one request is unanswered, in milliseconds. */
class Stopwatch {
  readonly #clock: Clock
  #requests = 0
  #totalMs = 0
  #readAtMs = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  now(): number {
    const nowMs = this.#clock.now()
    if (this.#requests > 0) this.#totalMs += nowMs - this.#readAtMs
    this.#readAtMs = nowMs
    return this.#totalMs
  }

  /** @param change 1 when a request starts, and -1 when it ends. */
  count(change: 1 | -1): void {
    this.now()
    this.#requests += change
  }
}

const allUpdates = new ClientMap<Updates>()

/**
 * The place of one call. Call {@link end} when done.
 *
 * The caller's `timeoutMs` limits the whole call. The client's runs only while a request of the
 * line is unanswered. It starts again with each response in the line, and when the callback returns.
 */
export class UpdateTurn implements Wait {
  readonly client: UpdateClient
  readonly #clock: Clock
  readonly #key: string
  readonly #signal: AbortSignal | undefined
  readonly #timeoutMs: number | undefined
  readonly #lock: KeyedLock
  readonly #updates: Updates
  readonly #call: number
  /** Start of the time limit: the caller's on the running clock, the client's on the stopwatch. */
  #sinceMs: number
  #isTimedOut = false
  /** Number of calls when the current attempt began. */
  #startedBefore = 0

  /** @param key the key in the store, as text. */
  constructor(client: UpdateClient, key: string, { signal, timeoutMs }: RequestOptions) {
    if (timeoutMs !== undefined) checkTimeoutMs(timeoutMs, 'timeoutMs')
    this.client = client
    this.#clock = getRunningClock(client.clock)
    this.#key = key
    this.#signal = signal
    this.#timeoutMs = timeoutMs
    this.#lock = new KeyedLock(client, 'advisory')
    this.#updates =
      allUpdates.get(client, key) ??
      allUpdates.set(client, key, {
        count: 0,
        started: 0,
        waited: new Stopwatch(this.#clock),
        respondedAtMs: 0,
      })
    this.#sinceMs = (timeoutMs === undefined ? this.#updates.waited : this.#clock).now()
    this.#updates.count++
    this.#call = ++this.#updates.started
  }

  /**
   * Waits until an attempt may begin, or until the attempt in front has taken a second.
   *
   * @returns whether it had to wait.
   * @throws {ConclaveError} `cancelled`, `deadline-exceeded`, `unavailable`.
   */
  async begin(): Promise<boolean> {
    const hasWaited = await this.#lock.acquire(`update ${this.#key}`, this)
    this.#startedBefore = this.#updates.started
    return hasWaited
  }

  /** Sends a request with the time that is left, in milliseconds. */
  async send<T>(request: (timeoutMs: number) => Promise<T>): Promise<T> {
    this.throwIfEnded()
    const { waited } = this.#updates
    waited.count(1)
    try {
      const response = await request(Math.ceil(Math.max(1, this.#leftMs)))
      this.#updates.respondedAtMs = waited.now()
      return response
    } finally {
      waited.count(-1)
    }
  }

  /** Awaits the result of the callback, within the caller's `timeoutMs`. */
  async awaitCallback<T>(result: T | Promise<T>): Promise<T> {
    if (this.#timeoutMs === undefined) {
      const value = await result
      this.#sinceMs = this.#updates.waited.now()
      return value
    }
    const { promise, resolve, reject } = Promise.withResolvers<T>()
    Promise.resolve(result).then(resolve, reject)
    const message = `The callback of the update did not return within ${this.#timeoutMs} ms. Nothing was written. Raise timeoutMs, or leave it out.`
    const fail = () => reject(new ConclaveError('deadline-exceeded', message))
    return promise.finally(this.#onTimeout(fail))
  }

  onEnd(listener: () => void): () => void {
    const signal = this.#signal
    if (signal?.aborted) listener()
    signal?.addEventListener('abort', listener)
    const cancel = this.#onTimeout(() => {
      this.#isTimedOut = true
      listener()
    })
    return () => {
      cancel()
      signal?.removeEventListener('abort', listener)
    }
  }

  throwIfEnded(): void {
    if (this.#signal?.aborted) throw createAbortError(this.#signal.reason)
    if (this.#isTimedOut || this.#leftMs <= 0) throw this.client.createTimeoutError()
  }

  recordWrite(revision: number): void {
    this.#updates.last = { revision, call: this.#call }
  }

  /** Whether this revision is that of a call in the line. One that the callback has made does not count. */
  isFromLine(revision: number | undefined): boolean {
    const { last } = this.#updates
    return last !== undefined && last.revision === revision && last.call <= this.#startedBefore
  }

  end(): void {
    this.#lock.release()
    if (--this.#updates.count === 0) allUpdates.delete(this.client, this.#key)
  }

  get #leftMs(): number {
    if (this.#timeoutMs !== undefined) return this.#sinceMs + this.#timeoutMs - this.#clock.now()
    const { waited, respondedAtMs } = this.#updates
    return Math.max(this.#sinceMs, respondedAtMs) + this.client.timeoutMs - waited.now()
  }

  /** Returns a function that removes the listener. */
  #onTimeout(listener: () => void): () => void {
    if (!Number.isFinite(this.#leftMs)) return () => {}
    const start = () => this.#clock.after(Math.ceil(Math.max(0, this.#leftMs)), check)
    const check = () => {
      if (this.#leftMs <= 0) listener()
      else timer = start()
    }
    let timer = start()
    return () => timer.cancel()
  }
}
