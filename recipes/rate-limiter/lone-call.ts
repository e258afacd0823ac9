/** Tells a single call from a burst, whose calls may share a transaction. */

import type { Keyspace } from '../../client/index.js'

const bursts = new WeakMap<Keyspace, { size: number; pendingCount: number }>()

/** Waits for a microtask, and returns whether no other caller of this client has asked meanwhile. */
export async function isLoneCall(client: Keyspace): Promise<boolean> {
  const burst = bursts.get(client) ?? bursts.set(client, { size: 0, pendingCount: 0 }).get(client)!
  burst.size++
  burst.pendingCount++
  await undefined
  const isAlone = burst.size === 1
  if (--burst.pendingCount === 0) burst.size = 0
  return isAlone
}

/** Waits as long as {@link isLoneCall}, so that a call does not overtake an earlier one that asks it. */
export const keepCallOrder: (client: Keyspace) => Promise<unknown> = isLoneCall
