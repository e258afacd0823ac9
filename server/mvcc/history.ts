/** Reads past changes for watchers that have fallen behind. */

import type { DatabaseReader } from '../host/database/database.js'
import { decodeRecord, KV_TABLE, readRecordKey } from './kv-record.js'
import { isTombstone, mainOf, revisionKey } from './revision.js'
import { type Change, EVENTS_KEPT_MAX } from './store-backend.js'
import {
  createDeletedKv,
  createStoreEvent,
  type PreviousVersionReader,
  type StoreEvent,
} from './stored-kv.js'

/** A read of the history stops after the revision in which it reaches this many bytes. */
const HISTORY_READ_BYTES_MAX = 4 * 1024 * 1024

/**
 * Returns the changes from revision `from` to `to`, inclusive, oldest first. Stops after the
 * revision in which the number of events reaches `limit`, because revisions are not split.
 *
 * @returns `next`: the revision to continue with, or `to` + 1.
 */
export function readHistory(
  backend: DatabaseReader,
  from: number,
  to: number,
  limit: number,
  previous: PreviousVersionReader,
): { changes: Change[]; next: number } {
  const changes: Change[] = []
  let events: StoreEvent[] = []
  let revision = 0
  let count = 0
  let bytes = 0
  const range = { from: revisionKey(from, 0), to: revisionKey(to + 1, 0) }
  for (const [key, record] of backend.entries(KV_TABLE, range)) {
    const main = mainOf(key)
    if (main !== revision) {
      if (count >= limit || bytes >= HISTORY_READ_BYTES_MAX) return { changes, next: main }
      revision = main
      events = []
      changes.push({ revision, events })
    }
    if (events.length === EVENTS_KEPT_MAX) {
      changes[changes.length - 1] = { revision, events: readLazily(backend, revision, previous) }
      return { changes, next: revision + 1 }
    }
    events.push(toEvent(key, record, previous))
    count++
    bytes += record.length
  }
  return { changes, next: to + 1 }
}

/** Returns the events of one revision, which are read from the backend during each iteration. */
function readLazily(
  backend: DatabaseReader,
  revision: number,
  previous: PreviousVersionReader,
): Iterable<StoreEvent> {
  const range = { from: revisionKey(revision, 0), to: revisionKey(revision + 1, 0) }
  return {
    *[Symbol.iterator]() {
      for (const [key, record] of backend.entries(KV_TABLE, range))
        yield toEvent(key, record, previous)
    },
  }
}

function toEvent(key: string, record: Uint8Array, previous: PreviousVersionReader): StoreEvent {
  return isTombstone(key)
    ? createStoreEvent('delete', createDeletedKv(readRecordKey(record), mainOf(key)), previous)
    : createStoreEvent('put', decodeRecord(record), previous)
}
