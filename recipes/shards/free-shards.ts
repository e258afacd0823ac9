/** Reports a shard that has had no owner for a minute. `doctor` needs that on etcd, which records no times. */

import { ConclaveError, type Timer } from '../../client/index.js'
import { encodeName } from '../core/name.js'
import type { Scope } from '../core/scope/scope.js'

/** How long a shard may have no owner before that is a problem, in milliseconds. */
export const UNOWNED_MS_MAX = 60_000

/** Times the free shards that one member sees. Only the one that has waited longest is reported. */
export class FreeShards {
  readonly #scope: Scope
  readonly #free: ReadonlySet<string>
  /** Oldest first. */
  readonly #sinceMs = new Map<string, number>()
  #oldest: string | undefined
  #timer: Timer | undefined
  #isClosed = false

  /** @param free the shards without an owner. Call {@link update} when it changes. */
  constructor(scope: Scope, free: ReadonlySet<string>) {
    this.#scope = scope
    this.#free = free
    this.update(free)
  }

  update(changed: Iterable<string>): void {
    if (this.#isClosed) return
    const { clock } = this.#scope.client
    const nowMs = clock.now()
    for (const shard of changed)
      if (this.#free.has(shard)) this.#sinceMs.getOrInsert(shard, nowMs)
      else this.#sinceMs.delete(shard)
    const [shard, sinceMs = nowMs] = this.#sinceMs.entries().next().value ?? []
    if (shard === this.#oldest) return
    this.#oldest = shard
    this.#timer?.cancel()
    if (shard === undefined) return
    const leftMs = Math.max(0, sinceMs + UNOWNED_MS_MAX - nowMs)
    this.#timer = clock.after(leftMs, () => this.#report(shard))
  }

  /** Ends the timer and the report. */
  close(): void {
    this.#isClosed = true
    this.#oldest = undefined
    this.#timer?.cancel()
  }

  #report(shard: string): void {
    const error = new ConclaveError('deadline-exceeded', 'No instance has taken it for a minute.')
    const name = `${this.#scope.name}/${encodeName(shard)}`
    this.#scope.report('unowned', error, () => this.#oldest === shard, name)
  }
}
