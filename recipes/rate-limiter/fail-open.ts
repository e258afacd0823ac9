/**
 * What the limits with `failOpen` of one client share: whether the cluster is down, and their counts
 * in memory. After one call has failed, no other waits. A read in the background finds the end.
 */

import type { Keyspace, Timer } from '../../client/index.js'
import {
  getRunningClock,
  messageOf,
  readProperty,
  runInCleanContext,
} from '../../client/internal.js'
import { hasCode, isOutcomeUnknown, isTransient } from '../core/errors.js'
import { LimitedLog } from '../core/limited-log.js'
import { getRecent } from '../core/recent.js'
import { LocalCount } from './local-count.js'
import { yieldSometimes } from './recent-refusals.js'

/** Upper bound on a client's counts. The least recently used one is forgotten first. */
const COUNTS_MAX = 20_000
/** Time between two reads of a cluster that is down, and the time limit of one, in milliseconds. */
const PROBE_INTERVAL_MS = 500
const PROBE_TIMEOUT_MS = 5_000
/** How long the cluster must not respond before a caller's signal reveals an outage, in milliseconds. */
const SILENCE_MS = 250

const byClient = new WeakMap<Keyspace, FailOpen>()

/** Whether a request for permits has failed because the cluster is down or full. */
export function isDownOrFull(error: unknown): boolean {
  return isTransient(error) || isOutcomeUnknown(error) || hasCode(error, 'no-space')
}

/** Whether a signal has aborted because its time is up, as one from `AbortSignal.timeout()` does. */
export function hasTimedOut(signal: AbortSignal | undefined): boolean {
  return readProperty(signal?.reason, 'name') === 'TimeoutError'
}

/** The state of one client. */
export class FailOpen {
  /** The {@link LocalCount} of each limit. */
  readonly counts = new Map<string, object>()
  readonly #client: Keyspace
  readonly #outageListeners = new Set<(error: unknown) => void>()
  #isDown = false
  #isProbing = false
  /** Declares an outage, unless the probe gets its response first. */
  #silenceTimer: Timer | undefined

  private constructor(client: Keyspace) {
    this.#client = client
  }

  static of(client: Keyspace): FailOpen {
    return byClient.getOrInsertComputed(client, () => new FailOpen(client))
  }

  /** Returns undefined if the client has used no limit with `failOpen`. */
  static find(client: Keyspace): FailOpen | undefined {
    return byClient.get(client)
  }

  /**
   * Returns the result of `ask`, or that of `answer` if the cluster is down or full.
   *
   * @param key one that the client may read.
   * @param signal the caller's. Once it has aborted, the error of `ask` stands.
   */
  async run<T>(key: string, ask: () => Promise<T>, answer: () => T, signal?: AbortSignal) {
    const client = this.#client
    if (signal?.aborted || client.closed) return ask()
    const askedAtMs = signal && getRunningClock(client.clock).now()
    if (this.#isDown) await yieldSometimes(client)
    else
      try {
        return await ask()
      } catch (error) {
        if (!isDownOrFull(error) || client.closed) throw error
        if (hasTimedOut(signal)) this.reportSilence(key, error, askedAtMs!)
        if (signal?.aborted) throw error
        this.reportFailure(key, error)
      }
    return answer()
  }

  /** Settles as the request does, or rejects when another call reveals an outage. */
  raceOutage<T>(request: Promise<T>): Promise<T> {
    const { promise, resolve, reject } = Promise.withResolvers<T>()
    this.#outageListeners.add(reject)
    request.then(resolve, reject)
    return promise.finally(() => this.#outageListeners.delete(reject))
  }

  /** Lets later calls answer from memory, until the cluster responds to a read of this key. */
  reportFailure(key: string, error: unknown): void {
    const text = `Rate limits with failOpen now count in this process alone: ${messageOf(error)}`
    LimitedLog.of(this.#client).warn('limits-local', '', text)
    // A full cluster refuses at once, and a read would not show when it has room again.
    if (this.#isDown || hasCode(error, 'no-space')) return
    this.#isDown = true
    for (const listener of this.#outageListeners) listener(error)
    this.#startProbe(key)
  }

  /**
   * Reports a call whose signal has timed out before the response. The signal may have had no time
   * left, so this is an outage only if the cluster stays silent for {@link SILENCE_MS} in all.
   *
   * @param askedAtMs start of the request, on the running clock.
   */
  reportSilence(key: string, error: unknown, askedAtMs: number): void {
    const clock = getRunningClock(this.#client.clock)
    const leftMs = askedAtMs + SILENCE_MS - clock.now()
    if (leftMs <= 0) this.reportFailure(key, error)
    if (this.#isProbing) return
    this.#silenceTimer = clock.after(leftMs, () => this.reportFailure(key, error))
    this.#startProbe(key)
  }

  /** Returns the count of a limit, and forgets the least recently used one if there are too many. */
  getCount(id: string): LocalCount {
    return getRecent(this.counts, COUNTS_MAX, id, () => new LocalCount())
  }

  #startProbe(key: string): void {
    if (this.#isProbing) return
    this.#isProbing = true
    runInCleanContext(() => void this.#probe(key))
  }

  async #probe(key: string): Promise<void> {
    const client = this.#client
    try {
      await client.kv.get(key, { timeoutMs: PROBE_TIMEOUT_MS })
    } catch (error) {
      if (isTransient(error) && !client.closed)
        return void client.clock.after(PROBE_INTERVAL_MS, () => void this.#probe(key)).release?.()
    }
    this.#silenceTimer?.cancel()
    this.#isDown = false
    this.#isProbing = false
  }
}
