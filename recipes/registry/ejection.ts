/**
 * Circuit breaker for one instance, which gets no requests for a while after repeated failures.
 *
 * After `failures` consecutive failures, the instance is ejected for `backoffMinMs`, and for twice
 * as long each time, up to `backoffMaxMs`. It is then on trial: a single request decides whether it
 * is readmitted or ejected again. Results of requests that started before the last state change are
 * ignored.
 */

import type { Random } from '../../client/index.js'
import {
  applyJitter,
  type BackoffBounds,
  checkInteger,
  checkObject,
  checkOptions,
  computeBackoffMs,
  describeValue,
  invalidArgument,
  type OptionTable,
} from '../../client/internal.js'
import { type BackoffOptions, resolveBackoff } from '../core/checks/backoff.js'

/** When instances are ejected after failures. */
export interface EjectionOptions extends BackoffOptions {
  /** Number of consecutive failures after which an instance is ejected, at least 1. Default: 5. */
  readonly failures?: number | undefined
  /** Duration of the first ejection, in milliseconds. It doubles each time. Default: 10,000. */
  readonly backoffMinMs?: number | undefined
  /** Longest duration of an ejection, in milliseconds. Default: 300,000. */
  readonly backoffMaxMs?: number | undefined
  /** Share of the instances that may be ejected at a time, from 0 to 1. Default: 0.5. */
  readonly shareMax?: number | undefined
}

const OPTIONS: OptionTable<EjectionOptions> = {
  failures: true,
  backoffMinMs: true,
  backoffMaxMs: true,
  shareMax: true,
}

/** Checked {@link EjectionOptions}. */
export interface EjectionRules {
  readonly failures: number
  readonly backoff: BackoffBounds
  readonly shareMax: number
}

const BACKOFF: BackoffBounds = { minMs: 10_000, maxMs: 300_000 }

/** @throws {ConclaveError} `invalid-argument`. */
export function resolveEjectionRules(options: EjectionOptions): EjectionRules {
  checkObject(options, 'ejection', '{ failures: 5 }')
  checkOptions(options, OPTIONS)
  const { failures = 5, shareMax = 0.5 } = options
  checkInteger(failures, 'ejection.failures', 1)
  if (!(typeof shareMax === 'number' && shareMax >= 0 && shareMax <= 1))
    throw invalidArgument(
      `ejection.shareMax must be a number from 0 to 1, not ${describeValue(shareMax)}.`,
    )
  const backoff = resolveBackoff(options, BACKOFF, 'ejection.')
  return { failures, backoff, shareMax }
}

/** Failure state of one instance. */
export class Ejection {
  readonly #rules: EjectionRules
  readonly #random: Random
  #failures = 0
  /** Number of ejections so far. Determines the duration of the next one. */
  #ejectionCount = 0
  #durationMs = 0
  /** End of the ejection; set while the instance is ejected or on trial. */
  #untilMs: number | undefined
  /** Time limit for the trial request. After that, another one may start. */
  #trialUntilMs = 0
  #returnedAtMs = 0
  #epoch = 0

  constructor(rules: EjectionRules, random: Random) {
    this.#rules = rules
    this.#random = random
  }

  /** Whether the instance is ejected or on trial. */
  get isEjected(): boolean {
    return this.#untilMs !== undefined
  }

  /** Returns when a request may be sent to the instance again; undefined if one may be sent now. */
  availableAtMs(nowMs: number): number | undefined {
    const fromMs = Math.max(this.#untilMs ?? 0, this.#trialUntilMs)
    return this.#untilMs === undefined || fromMs <= nowMs ? undefined : fromMs
  }

  /**
   * Records the start of a request. Returns the epoch, which must be passed with the result. A new
   * epoch begins when the instance is ejected, tried again or readmitted, and results from older
   * epochs are ignored.
   */
  recordStart(nowMs: number): number {
    if (this.#untilMs !== undefined && nowMs >= this.#untilMs) {
      this.#trialUntilMs = nowMs + this.#durationMs
      this.#epoch++
    }
    return this.#epoch
  }

  /** Records a successful request. */
  recordSuccess(epoch: number, nowMs: number): void {
    if (epoch !== this.#epoch) return
    this.#failures = 0
    if (this.#untilMs !== undefined) {
      if (nowMs < this.#untilMs) return
      this.#untilMs = undefined
      this.#returnedAtMs = nowMs
      this.#epoch++
    } else if (nowMs - this.#returnedAtMs > this.#durationMs) this.#ejectionCount = 0
  }

  /**
   * Records a failed request.
   *
   * @param mayEject called before the instance is ejected; returns whether enough other instances
   *   remain.
   */
  recordFailure(epoch: number, nowMs: number, mayEject: () => boolean): void {
    if (epoch !== this.#epoch) return
    this.#failures++
    const isTrial = this.#untilMs !== undefined
    if (isTrial ? nowMs < this.#untilMs! : this.#failures < this.#rules.failures) return
    if (isTrial || mayEject()) this.#eject(nowMs)
  }

  /** Records a request without a result. If it was the trial request, another one may start. */
  recordAbort(epoch: number): void {
    if (epoch === this.#epoch) this.#trialUntilMs = 0
  }

  #eject(nowMs: number): void {
    this.#durationMs = computeBackoffMs(this.#rules.backoff, this.#ejectionCount++)
    // The jitter keeps clients from returning at the same time.
    this.#untilMs = nowMs + applyJitter(this.#durationMs, 'above', this.#random)
    this.#trialUntilMs = 0
    this.#failures = 0
    this.#epoch++
  }
}
