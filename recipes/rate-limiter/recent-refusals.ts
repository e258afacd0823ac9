/** Remembers which limits are used up, so that a flood of refused calls does not reach the cluster. */

import type { Keyspace } from '../../client/index.js'
import { ClientMap, getDelayClock, hashKey, nextTurn } from '../../client/internal.js'

/** How long a change by another process may go unnoticed, in milliseconds. */
const VALID_MS = 1_000
/** Upper bound on a client's refusals. It is about what a cluster can answer in {@link VALID_MS}. */
const REFUSALS_MAX = 20_000
const REFUSALS_PER_TURN = 100

const localRefusalCounts = new WeakMap<Keyspace, number>()

/**
 * Counts the changes that any client of this process has made, by the hash of their name. A
 * collision only costs a request.
 */
const changeCounts = new Uint32Array(4_096)
const toSlot = (name: string) => (hashKey(name) >>> 0) % changeCounts.length

/** The start of a request. What the request finds is at least as new. */
export interface RequestStart {
  /** On the clock for delays. */
  readonly atMs: number
  readonly slot: number
  readonly changeCount: number
}

/** Call this before a request for the limit of this name. */
export function startRequest({ clock }: Keyspace, name: string): RequestStart {
  const slot = toSlot(name)
  return { atMs: getDelayClock(clock).now(), slot, changeCount: changeCounts[slot]! }
}

/** Outdates the refusals of a name in all clients, also those of requests in progress. */
export function outdateRefusals(name: string): void {
  changeCounts[toSlot(name)]!++
}

/** Await this before a refusal without a request, or a loop of retries would block the event loop. */
export function yieldSometimes(client: Keyspace): Promise<void> | undefined {
  const count = ((localRefusalCounts.get(client) ?? 0) + 1) % REFUSALS_PER_TURN
  localRefusalCounts.set(client, count)
  return count === 0 ? nextTurn(client.clock) : undefined
}

/** The last refusal for each key. `get` also returns an outdated one. */
export class RecentRefusals<T> extends ClientMap<T & { readonly start: RequestStart }> {
  constructor() {
    super(REFUSALS_MAX)
  }

  /** Returns the refusal if it is recent enough to replace a request. */
  getValid(client: Keyspace, key: string): T | undefined {
    const refusal = this.get(client, key)
    if (refusal === undefined) return undefined
    const { atMs, slot, changeCount } = refusal.start
    const isRecent = getDelayClock(client.clock).now() - atMs < VALID_MS
    return isRecent && changeCounts[slot] === changeCount ? refusal : undefined
  }
}
