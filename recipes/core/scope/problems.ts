/** The reasons why background work of a coordinator is not being done, for as long as they last. */

import type { Clock } from '../../../client/index.js'
import { type Failure, recordFailure } from '../failure-record.js'

/**
 * | kind | the work |
 * | --- | --- |
 * | `leader` | a leader's callback throws |
 * | `election` | a candidate is refused, or its last callback does not stop |
 * | `shard` | a shard's callback throws |
 * | `handover` | a shard's callback does not stop, so the shard cannot move or start again |
 * | `shards` | the cluster refuses to let an instance take shards |
 * | `unowned` | no instance has taken a shard for a minute |
 * | `jobs`, `consumer`, `registration` | the cluster refuses it |
 * | `health`, `starting` | a registration fails its health check, or has never passed it |
 * | `config` | the stored value is invalid, or the cluster refuses to read it |
 * | `subscription` | the subscriber does not take the next message, has missed some, throws or is refused |
 */
export const PROBLEM_KINDS = [
  ...(['leader', 'election', 'jobs', 'consumer'] as const),
  ...(['shard', 'handover', 'shards', 'unowned'] as const),
  ...(['registration', 'health', 'starting', 'config', 'subscription'] as const),
]

/** Work that keeps failing. Times are milliseconds since 1970. */
export interface Problem {
  readonly kind: (typeof PROBLEM_KINDS)[number]
  /** The path of the recipe. */
  readonly name: string
  /** The last failure. */
  readonly failure: Failure
  readonly count: number
  /** Times of the first and the last failure. */
  readonly sinceMs: number
  readonly atMs: number
}

/** Upper bound on the problems that a process follows. */
const SIZE_MAX = 1_000

/** The problems of one coordinator. */
export class Problems {
  /** Called after each {@link add}. */
  onAdded = (): unknown => undefined
  readonly #clock: Clock
  readonly #all = new Map<string, { readonly problem: Problem; lasts(): boolean }>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  get isEmpty(): boolean {
    return this.#all.size === 0
  }

  /**
   * Adds a failure. It counts together with the earlier ones while the problem is listed.
   *
   * @param lasts says whether the problem still exists. It is asked every few seconds.
   */
  add(kind: Problem['kind'], name: string, thrown: unknown, lasts: () => boolean): void {
    const [id, atMs] = [`${kind} ${name}`, this.#clock.wall()]
    if (this.#all.size >= SIZE_MAX && !this.#all.has(id)) return
    const { count = 0, sinceMs = atMs } = this.#all.get(id)?.problem ?? {}
    const problem = { kind, name, failure: recordFailure(thrown), count: count + 1, sinceMs, atMs }
    this.#all.set(id, { problem, lasts })
    this.onAdded()
  }

  /** Forgets the problems that have ended, and returns the others. */
  list(): Problem[] {
    for (const [id, { lasts }] of this.#all) if (!lasts()) this.#all.delete(id)
    return [...this.#all.values()].map(({ problem }) => problem)
  }
}
