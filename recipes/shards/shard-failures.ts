/** Logs and records the callbacks of a set that throw or do not stop, and computes their backoff. */

import { ConclaveError } from '../../client/index.js'
import { computeBackoffMs } from '../../client/internal.js'
import { formatFailure, recordFailure } from '../core/failure-record.js'
import { LimitedLog } from '../core/limited-log.js'
import { encodeName } from '../core/name.js'
import type { Scope } from '../core/scope/scope.js'
import { computeProblemMs } from '../leadership/leader-health.js'

const BACKOFF = { minMs: 100, maxMs: 10_000 }

/** The failures on one instance. */
export class ShardFailures {
  readonly #scope: Scope
  /** The failures in a row of each shard, and until when the next one continues that row. */
  readonly #rows = new Map<string, { readonly count: number; readonly untilMs: number }>()
  readonly #log: LimitedLog

  constructor(scope: Scope) {
    this.#scope = scope
    this.#log = new LimitedLog(scope.client)
  }

  /** Records a throw. Returns the delay before the next term, in milliseconds. */
  add(shard: string, error: unknown, startedAtMs: number): number {
    const { clock, random } = this.#scope.client
    const lasts = () => clock.now() < (this.#rows.get(shard)?.untilMs ?? Number.NEGATIVE_INFINITY)
    const count = lasts() ? this.#rows.get(shard)!.count + 1 : 1
    const delayMs = computeBackoffMs(BACKOFF, count, 'half', random)
    const untilMs = clock.now() + delayMs + computeProblemMs(clock.now() - startedAtMs)
    this.#rows.set(shard, { count, untilMs })
    this.#report('shard', shard, error, lasts)
    return delayMs
  }

  /** Records a callback that still runs `stopMs` milliseconds after its signal has aborted. */
  addStuck(shard: string, stopMs: number, lasts: () => boolean): void {
    const text = `Its callback is still running ${stopMs} ms after its signal was aborted, and the shard waits for it. Make it return when the signal aborts.`
    this.#report('handover', shard, new ConclaveError('deadline-exceeded', text), lasts)
  }

  /** Call this when a shard is removed. */
  forget(shard: string): void {
    this.#rows.delete(shard)
  }

  #report(kind: 'shard' | 'handover', shard: string, error: unknown, lasts: () => boolean): void {
    this.#scope.report(kind, error, lasts, `${this.#scope.name}/${encodeName(shard)}`)
    const failure = recordFailure(error)
    const text = `The shard '${shard}' of '${this.#scope.name}' failed: ${formatFailure(failure)}`
    this.#log.warn(kind, failure.name ?? '', text)
  }
}
