/** The store's interface to its database, and the changes that the store reports. */

import type { DatabaseReader } from '../host/database/database.js'
import type { StoreEvent } from './stored-kv.js'

/** The part of the backend that the store uses. */
export interface StoreBackend extends DatabaseReader {
  /**
   * Writes an entry. Reads see it immediately. All writes in one turn of the event loop form an
   * atomic batch.
   */
  put(table: string, key: string, value: Uint8Array): void
  delete(table: string, key: string): void
}

/**
 * Maximum number of events of one revision that are kept as objects. A revision may delete all
 * keys, and an event needs more heap than its key.
 */
export const EVENTS_KEPT_MAX = 4096

/** The events of one revision. */
export interface Change {
  readonly revision: number
  /** Read them in the same turn. An array, unless there are more than {@link EVENTS_KEPT_MAX}. */
  readonly events: Iterable<StoreEvent>
}
