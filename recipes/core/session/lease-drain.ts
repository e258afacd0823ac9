/**
 * Frees the keys of a lost session one by one, as their callbacks end.
 *
 * A lease often survives an outage, since members then start its TTL again. Revoking it would let
 * others start the work beside callbacks that ignore their signals. So the session goes on renewing
 * it, and this file deletes the keys that nothing retains: those of waiters, of handles without a
 * callback, and of callbacks that have ended.
 *
 * No key goes before the lease could have expired, so every holder has its margin to stop. Each
 * deletion names the lease, so it never affects a later holder.
 */

import { compare, type Keyspace, op } from '../../../client/index.js'
import { sleep, toText } from '../../../client/internal.js'
import { waitForMoves } from './abandoned-leases.js'
import type { RetainedKeys } from './retained-keys.js'

/** Time between two listings of the keys, in milliseconds. A late request may still create one. */
const LIST_INTERVAL_MS = 5_000
const RETRY_MS = 500
const KEYS_PER_TXN = 32

type Key = string | Uint8Array

/** The drain of one lease. */
export class LeaseDrain {
  readonly #client: Keyspace
  readonly #id: bigint
  readonly #retained: RetainedKeys
  #freed: Key[] = []
  #listAtMs: number
  #wake = new AbortController()

  /** @param fromMs time of the first deletion, on the client's monotonic clock. */
  constructor(client: Keyspace, id: bigint, retained: RetainedKeys, fromMs: number) {
    this.#client = client
    this.#id = id
    this.#retained = retained
    this.#listAtMs = fromMs
  }

  /** Has a key deleted whose last callback has ended. */
  free(key: string): void {
    this.#freed.push(key)
    this.#wake.abort()
  }

  /** Deletes keys until the signal aborts. Never rejects. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock } = this.#client
    signal.addEventListener('abort', () => this.#wake.abort())
    await sleep(clock, Math.max(0, this.#listAtMs - clock.now()), signal)
    while (!signal.aborted) {
      this.#wake = new AbortController()
      try {
        if (clock.now() >= this.#listAtMs) await this.#list(signal)
        while (this.#freed.length > 0) await this.#delete(this.#freed.splice(-KEYS_PER_TXN), signal)
        await sleep(clock, Math.max(0, this.#listAtMs - clock.now()), this.#wake.signal)
      } catch {
        // If the lease is gone, its next renewal ends the drain.
        this.#listAtMs = clock.now()
        await sleep(clock, RETRY_MS, signal)
      }
    }
  }

  async #list(signal: AbortSignal): Promise<void> {
    const { keys } = await this.#client.lease.timeToLive(this.#id, { keys: true, signal })
    this.#freed = keys.filter((key) => !this.#retained.has(toText(key)))
    await waitForMoves(this.#client, this.#id)
    this.#listAtMs = this.#client.clock.now() + LIST_INTERVAL_MS
  }

  async #delete(keys: readonly Key[], signal: AbortSignal): Promise<void> {
    const toDeletion = (key: Key) =>
      op.txn({ compare: [compare(key).lease('=', this.#id)], success: [op.delete(key)] })
    await this.#client
      .txn()
      .then(...keys.map(toDeletion))
      .commit({ signal })
  }
}
