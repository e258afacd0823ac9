/**
 * What the limits with `failOpen` of one client share: whether the cluster is down, and their counts
 * in memory. After one call has failed, no other waits. A read in the background finds the end.
 */

import type { Keyspace } from '../../client/index.js'
import { messageOf, runInCleanContext } from '../../client/internal.js'
import { hasCode, isOutcomeUnknown, isTransient } from '../core/errors.js'
import { LimitedLog } from '../core/limited-log.js'
import { getRecent } from '../core/recent.js'
import type { KnownCount } from './rate.js'
import { yieldSometimes } from './recent-refusals.js'

/** Upper bound on a client's counts. The least recently used one is forgotten first. */
const COUNTS_MAX = 20_000
/** Time between two reads of a cluster that is down, and the time limit of one, in milliseconds. */
const PROBE_INTERVAL_MS = 500
const PROBE_TIMEOUT_MS = 5_000

const byClient = new WeakMap<Keyspace, FailOpen>()

/** Whether a request for permits has failed because the cluster is down or full. */
export function isDownOrFull(error: unknown): boolean {
  return isTransient(error) || isOutcomeUnknown(error) || hasCode(error, 'no-space')
}

/** The state of one client. */
export class FailOpen {
  readonly #client: Keyspace
  readonly #counts = new Map<string, object>()
  #isDown = false

  private constructor(client: Keyspace) {
    this.#client = client
  }

  static of(client: Keyspace): FailOpen {
    if (!byClient.has(client)) byClient.set(client, new FailOpen(client))
    return byClient.get(client)!
  }

  /**
   * Returns the result of `ask`, or that of `answer` if the cluster is down or full.
   *
   * @param key one that the client may read.
   * @param signal the caller's. Once it has aborted, the error of `ask` stands.
   */
  async run<T>(key: string, ask: () => Promise<T>, answer: () => T, signal?: AbortSignal) {
    const isWanted = () => !signal?.aborted && !this.#client.closed
    if (this.#isDown && isWanted()) await yieldSometimes(this.#client)
    else
      try {
        return await ask()
      } catch (error) {
        if (!isDownOrFull(error) || !isWanted()) throw error
        this.reportFailure(key, error)
      }
    return answer()
  }

  /** Lets later calls answer from memory, until the cluster responds to a read of this key. */
  reportFailure(key: string, error: unknown): void {
    const text = `Rate limits with failOpen now count in this process alone: ${messageOf(error)}`
    LimitedLog.of(this.#client).warn('limits-local', '', text)
    // A full cluster refuses at once, and a read would not show when it has room again.
    if (this.#isDown || hasCode(error, 'no-space')) return
    this.#isDown = true
    runInCleanContext(() => void this.#probe(key))
  }

  /** Returns the place of a limit's count. */
  getSlot(id: string): { known?: KnownCount } {
    return getRecent(this.#counts, COUNTS_MAX, id, () => ({}))
  }

  async #probe(key: string): Promise<void> {
    const client = this.#client
    try {
      await client.kv.get(key, { timeoutMs: PROBE_TIMEOUT_MS })
    } catch (error) {
      if (isTransient(error) && !client.closed)
        return void client.clock.after(PROBE_INTERVAL_MS, () => void this.#probe(key)).release?.()
    }
    this.#isDown = false
  }
}
