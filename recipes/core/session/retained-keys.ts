/** The keys of a session whose callbacks still run; see callback.ts and lease-drain.ts. */

import type { Keyspace } from '../../../client/index.js'
import type { Loss } from '../losses/loss.js'

/** A piece of work, as reports name it. */
export type Work = Pick<Loss, 'kind' | 'name' | 'id'>

/** A callback, seen from its session. */
export interface Retention {
  readonly key: string
  readonly work: Work
  /** Whether the callback has returned in time, and only the cluster's response is missing. */
  readonly isWritingOutcome: boolean
  /** Records that the session is lost. The recipe reports that, unless it had stopped the work before. */
  markLost(): void
}

/** What a callback needs from its session. */
export interface RetainingSession {
  readonly client: Keyspace
  readonly owner: string
  readonly alive: boolean
  readonly retained: RetainedKeys
  readonly renewalEnded: AbortSignal
}

/** The retained keys of one session. */
export class RetainedKeys {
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
