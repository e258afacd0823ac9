/**
 * Checks what the client's `watch` delivers when connections break.
 *
 * The client hides the breaks, so its guarantees are those of one watcher on the server: each event
 * arrives once and in order, revisions arrive whole and without gaps, and a compaction ends the
 * watch with an error. A record is therefore converted to the trace of an uninterrupted watcher
 * ({@link toWatchTrace}) and checked by the rules in watch-rules.ts.
 */

import type { ConclaveError, KeyValue, WatchBatch, WatchEvent } from '../../client/index.js'
import { EventType, type KeyValue as WireKeyValue } from '../../client/wire/generated/kv.js'
import { type WatchCreateRequest, WatchResponse } from '../../client/wire/generated/rpc.js'
import type { Violation } from './operation.js'
import { checkWatch, type WatchHistory } from './watch-rules.js'
import type { WatchTrace } from './watch-trace.js'

/** A client's watch, as recorded by the code that reads it. */
export interface ClientWatchRecord {
  readonly process: string
  readonly request: WatchCreateRequest
  /** Store revision when the server created the watch, or undefined until the client knows it. */
  readonly createdRevision: number | undefined
  /** Batches of events in order of delivery. */
  readonly batches: readonly WatchBatch[]
  /** Whether the reader stopped early, in which case later events may be missing. */
  readonly isStoppedEarly: boolean
  /** The error that ended the iteration, or undefined if the reader stopped or is still reading. */
  readonly error: ConclaveError | undefined
}

/** Checks one watch. @returns the violations. */
export function checkClientWatch(
  record: ClientWatchRecord,
  storeHistory: WatchHistory,
): Violation[] {
  const violations: Violation[] = []
  const { error, process, batches } = record
  if (error !== undefined && error.code !== 'compacted')
    violations.push({ rule: 'ended', message: `${process}: the watch ended with ${error.code}` })
  if (record.createdRevision === undefined) {
    if (batches.length > 0)
      violations.push({
        rule: 'form',
        message: `${process}: a batch came before the watch was created`,
      })
    return violations
  }
  for (const { rule, message } of checkWatch(toWatchTrace(record), storeHistory))
    violations.push({ rule, message: `${process}: ${message}` })
  return violations
}

/** Converts a record to the trace of an uninterrupted watcher. */
export function toWatchTrace(record: ClientWatchRecord): WatchTrace {
  const { request, createdRevision = 0, batches, error } = record
  const header = (revision: number) => ({ header: { revision } })
  const responses = [
    WatchResponse.create({ ...header(createdRevision), created: true }),
    ...batches.map(({ events, revision }) => ({
      ...WatchResponse.create(header(revision)),
      events: events.map(toWireEvent),
    })),
  ]
  if (error?.code === 'compacted')
    responses.push(WatchResponse.create({ canceled: true, compactRevision: error.compactRevision }))
  return { request, responses }
}

function toWireEvent({ type, kv, prev }: WatchEvent) {
  return {
    type: type === 'put' ? EventType.PUT : EventType.DELETE,
    kv: toWireKv(kv),
    prevKv: prev === null ? undefined : toWireKv(prev),
  }
}

/**
 * Converts a key-value pair. The fields are in wire order, because the watch rules compare them as
 * text.
 */
function toWireKv(kv: KeyValue): WireKeyValue {
  const { key, createRevision, modRevision, version, value, lease } = kv
  return { key, createRevision, modRevision, version, value, lease }
}
