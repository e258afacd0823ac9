/** Tells whether a candidate's terms do their work, for metrics and for a coordinator's problems. */

import type { Clock } from '../../client/index.js'
import type { Scope } from '../core/scope/scope.js'

/** After a failure, a term counts as working once it has lasted this long, in milliseconds. */
const PROVEN_MS = 60_000
/** Bounds on how long a failure stays a problem beyond its backoff, in milliseconds. */
const PROBLEM_MS = { min: 20_000, max: 600_000 }

/** The terms of one leader selector. */
export class LeaderHealth {
  readonly #clock: Clock
  readonly #scope: Scope
  #startedAtMs = 0
  #finishedAtMs = Number.NEGATIVE_INFINITY
  #hasFailed = false

  constructor(scope: Scope) {
    this.#clock = scope.client.clock
    this.#scope = scope
  }

  /** A selector whose callbacks return also works between its terms. */
  isWorking(leads: boolean): boolean {
    const nowMs = this.#clock.now()
    if (!leads) return nowMs - this.#finishedAtMs < PROVEN_MS
    return !this.#hasFailed || nowMs - this.#startedAtMs >= PROVEN_MS
  }

  recordStart(): void {
    this.#startedAtMs = this.#clock.now()
  }

  recordFinish(): void {
    this.#hasFailed = false
    this.#finishedAtMs = this.#clock.now()
  }

  /** @param delayMs time until the next campaign. */
  recordFailure(error: unknown, delayMs: number, stopping: AbortSignal): void {
    const nowMs = this.#clock.now()
    const untilMs = nowMs + delayMs + computeProblemMs(nowMs - this.#startedAtMs)
    const lasts = () => !stopping.aborted && this.#clock.now() < untilMs
    this.#hasFailed = true
    this.#scope.report('leader', error, lasts)
  }
}

/** Returns the time that the next term needs to fail like one of `termMs`, in milliseconds. */
export function computeProblemMs(termMs: number): number {
  return Math.min(PROBLEM_MS.min + 2 * termMs, PROBLEM_MS.max)
}
