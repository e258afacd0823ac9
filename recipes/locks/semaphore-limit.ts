/**
 * Writes the key `<name>/limit` of a semaphore.
 *
 * A limit from the constructor's option expires when the semaphore has been idle for about an hour:
 * the next caller stores it again. It stays for good once `setLimit()` has changed it, or a client
 * without the option has relied on it.
 */

import { compare, type Keyspace, type KeyValue, op } from '../../client/index.js'
import { LeasePool } from '../../client/internal.js'
import { ClientMap } from '../core/client-map.js'
import { hasCode, LimitError } from '../core/errors.js'
import { CallMerger } from '../core/merging/call-merger.js'
import type { WaitContext } from '../core/waiting/wait-context.js'
import { retryWhileWaiting } from '../core/waiting/wait-for-change.js'
import { decodeLimit } from './semaphore-value.js'

/** How long a limit stays after it was written, in milliseconds. */
const KEEP_MS = 3_600_000
/** How long after a client has first seen a lease it moves limits to a new one, in milliseconds. */
const REFRESH_AFTER_MS = 600_000
/** Upper bound on the leases whose age a client remembers. */
const SEEN_LEASES_MAX = 1_000

/** When each client first saw a limit on a lease, on its monotonic clock. */
const seenLeases = new ClientMap<number>(SEEN_LEASES_MAX)
/** Concurrent callers share the first one's write. */
const writes = new CallMerger(([write]: readonly (() => Promise<number | undefined>)[]) => write!())

/** The stored limit of one semaphore. */
export class SemaphoreLimit {
  /** Its value is in decimal digits. */
  readonly key: string
  readonly #client: Keyspace
  readonly #name: string

  constructor(client: Keyspace, name: string) {
    this.key = `${name}/limit`
    this.#client = client
    this.#name = name
  }

  /**
   * Stores the limit if there is none. Idempotent.
   *
   * @throws {LimitError} if a different limit is stored.
   */
  async store(limit: number, waiting: WaitContext): Promise<void> {
    const create = () => this.#put(0, limit, true)
    const stored = await retryWhileWaiting(waiting, () =>
      waiting.race(writes.add(this.#client, `store ${this.key}`, create), 0),
    )
    if (stored !== limit) throw new LimitError(this.#name, { limit }, stored)
  }

  /**
   * Keeps a limit that a caller has just used from expiring, in the background.
   *
   * @param canStore whether the caller has the option, and could store the limit again.
   */
  keep(kv: KeyValue, canStore: boolean): void {
    if (kv.lease === 0n || (canStore && this.#ageMs(kv.lease) < REFRESH_AFTER_MS)) return
    const refresh = () => this.#put(kv.modRevision, decodeLimit(kv)!, canStore)
    // The user may lack the permission. The next caller tries again.
    writes.add(this.#client, `keep ${this.key}`, refresh).catch(() => {})
  }

  /** Puts the limit if the key has this mod revision. Returns the limit that is stored then. */
  async #put(modRevision: number, limit: number, expires: boolean): Promise<number | undefined> {
    const leases = LeasePool.keeping(this.#client, KEEP_MS)
    for (let isRetry = false; ; isRetry = true) {
      const lease = expires ? await leases.get(this.key) : 0n
      try {
        const outcome = await this.#client
          .txn()
          .if(compare(this.key).modRevision('=', modRevision))
          .then(op.put(this.key, String(limit), { lease }))
          .else(op.get(this.key))
          .commit()
        return outcome.succeeded ? limit : decodeLimit(outcome.responses[0].kvs[0])
      } catch (error) {
        if (isRetry || !hasCode(error, 'lease-not-found')) throw error
        leases.reset()
      }
    }
  }

  #ageMs(lease: bigint): number {
    const [client, id, nowMs] = [this.#client, String(lease), this.#client.clock.now()]
    return nowMs - (seenLeases.get(client, id) ?? seenLeases.set(client, id, nowMs))
  }
}
