/**
 * The keys of a session whose callbacks still run. All recipes keep their work from others in this
 * way, after its signal has aborted:
 *
 * | the signal aborts because | the key stays until the callback ends, but at most |
 * | --- | --- |
 * | the session is lost | as long as the lease survives; see lease-drain.ts |
 * | a coordinator closes | until {@link RetainedKeys.closesAtMs} |
 * | a time limit has passed, or a single recipe closes | {@link STOP_TIMEOUT_MS} |
 */

import type { Keyspace, Timer } from '../../../client/index.js'
import type { Loss } from '../losses/loss.js'
import { reportLoss } from '../losses/loss-reports.js'

/** How long a callback has to return after its signal has aborted, in milliseconds. */
export const STOP_TIMEOUT_MS = 5_000

/** A piece of work, as reports name it. */
export type Work = Pick<Loss, 'kind' | 'name' | 'id'>

/** The retained keys of one session. */
export class RetainedKeys {
  /** When a closing coordinator gives up its callbacks, on the client's monotonic clock. */
  closesAtMs: number | undefined
  /** Called when the last callback of a key has ended. */
  onFreed: ((key: string) => void) | undefined
  /** The items of a queue share the key of their worker. */
  readonly #byKey = new Map<string, Set<Retention>>()

  get isEmpty(): boolean {
    return this.#byKey.size === 0
  }

  has(key: string): boolean {
    return this.#byKey.has(key)
  }

  list(): Retention[] {
    return [...this.#byKey.values()].flatMap((same) => [...same])
  }

  add(retention: Retention): void {
    const same = this.#byKey.get(retention.key) ?? new Set()
    this.#byKey.set(retention.key, same.add(retention))
  }

  delete(retention: Retention): void {
    const same = this.#byKey.get(retention.key)
    if (!same?.delete(retention) || same.size > 0) return
    this.#byKey.delete(retention.key)
    this.onFreed?.(retention.key)
  }
}

/** What a retention needs from its session. One from version 0.3 retains nothing. */
export interface RetainingSession {
  readonly client: Keyspace
  readonly owner: string
  readonly retained?: RetainedKeys
}

/** Retains a key for one callback, from its creation until {@link end}. */
export class Retention {
  readonly key: string
  readonly work: Work
  /** Whether the callback has returned in time, and only the cluster's response is missing. */
  isWritingOutcome = false
  readonly #session: RetainingSession
  #stoppedAtMs: number | undefined
  #timer: Timer | undefined
  #isOver = false
  #isReported = false

  constructor(session: RetainingSession, key: string, work: Work) {
    this.key = key
    this.#session = session
    this.work = work
    session.retained?.add(this)
  }

  /** Records that the callback's signal has aborted. */
  markStopped(): void {
    this.#stoppedAtMs ??= this.#session.client.clock.now()
  }

  /** Records that the session is lost. The recipe reports that, unless it had stopped the work before. */
  markLost(): void {
    this.#isReported = this.#timer === undefined
  }

  /**
   * Starts the time that the callback has to stop. If it passes, reports the loss and calls
   * `onOverdue`, which hands the work over. Only the first call counts.
   */
  limit(cause: Loss['cause'], onOverdue: () => void, stopMs = STOP_TIMEOUT_MS): void {
    if (this.#timer !== undefined || this.#isOver) return
    this.markStopped()
    const { client, retained } = this.#session
    const closesAtMs = cause === 'closing' ? retained?.closesAtMs : undefined
    const ms = closesAtMs === undefined ? stopMs : Math.max(0, closesAtMs - client.clock.now())
    this.#timer = client.clock.after(ms, () => {
      this.reportOverdue(cause)
      onOverdue()
    })
  }

  /** Reports, once, that the work goes on to others although its callback still runs. */
  reportOverdue(cause: Loss['cause']): void {
    if (this.#isOver) return
    this.#isOver = true
    if (this.#isReported) return
    const { client, owner } = this.#session
    const nowMs = client.clock.now()
    const durationMs = nowMs - (this.#stoppedAtMs ?? nowMs)
    reportLoss(client, { ...this.work, owner, cause, durationMs })
  }

  /** Records that the callback has ended. The key stays retained, for the write of its outcome. */
  markReturned(): void {
    const { clock } = this.#session.client
    if (!this.#isOver) {
      this.isWritingOutcome = true
      clock.loop?.recordProgress(clock.now())
    }
    this.#isOver = true
    this.#timer?.cancel()
  }

  /** Idempotent. */
  end(): void {
    this.markReturned()
    this.#session.retained?.delete(this)
  }
}
