/** Predicts from a client's recent joins whether its next lock is free. No grant depends on it. */

import type { Keyspace } from '../../client/index.js'

/** With this many, wrong predictions add at most one request to 85 acquisitions. */
const REQUIRED_MAX = 32
/** Number of queues that are remembered as busy. */
const BUSY_QUEUES_MAX = 64

const instances = new WeakMap<Keyspace, RecentJoins>()

/** What the joins of one client have found. */
export class RecentJoins {
  /** Number of joins in a row that have found their queue empty. */
  #freeCount = 0
  #requiredCount = 1
  /** Prefixes of the queues that were not empty, with the latest last. */
  readonly #busyQueues = new Set<string>()

  static of(client: Keyspace): RecentJoins {
    return instances.get(client) ?? instances.set(client, new RecentJoins()).get(client)!
  }

  expectsFree(prefix: string): boolean {
    return this.#freeCount >= this.#requiredCount && !this.#busyQueues.has(prefix)
  }

  record(prefix: string, isFree: boolean): void {
    this.#freeCount = isFree ? this.#freeCount + 1 : 0
    if (isFree) return
    const busy = this.#busyQueues
    busy.delete(prefix)
    if (busy.add(prefix).size > BUSY_QUEUES_MAX) busy.delete(busy.values().next().value!)
  }

  /** Each wrong prediction doubles the number of free locks that the next one needs. */
  recordWrongPrediction(prefix: string): void {
    this.record(prefix, false)
    this.#requiredCount = Math.min(REQUIRED_MAX, 2 * this.#requiredCount)
  }
}
