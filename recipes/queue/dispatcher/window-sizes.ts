/** How much of a queue a dispatcher reads at a time, and keeps in memory. */

import type { Keyspace } from '../../../client/index.js'

const DEFAULT_SIZES = {
  /** Items in one read; an even number. */
  pageKeys: 500,
  /** Size from which a window drops its second half, unless it needs that to sort the first. */
  itemsMax: 4_000,
  /** A server counts all keys in the range of a read, so reads of longer folders get an end. */
  countedKeysMax: 5_000,
  /** The same for the items of one group. */
  longGroupItems: 2_000,
  /** Upper bound on the groups that are remembered from the watch, and on the first page of them. */
  groupsMax: 2_000,
  /** Upper bound on the delays that are measured on the monotonic clock. */
  shortDelaysMax: 10_000,
}

/** The sizes for one dispatcher. */
export type WindowSizes = Readonly<typeof DEFAULT_SIZES>

const overrides = new WeakMap<Keyspace, WindowSizes>()

/** Returns the sizes for the dispatchers of a client. */
export function getWindowSizes(client: Keyspace): WindowSizes {
  return overrides.get(client) ?? DEFAULT_SIZES
}

/** Sets all sizes of a client to about this even number, so that tests page through short queues. */
export function shrinkWindows(client: Keyspace, size: number): void {
  overrides.set(client, {
    pageKeys: size,
    itemsMax: 2 * size,
    countedKeysMax: size,
    longGroupItems: size,
    groupsMax: size,
    shortDelaysMax: size,
  })
}
