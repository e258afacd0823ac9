/**
 * Encodes watch responses.
 *
 * Each event is encoded at most twice, with and without its previous value, and all watchers share
 * the bytes. A response consists of its header and watch id, followed by the bytes of its events,
 * which are the last field of WatchResponse.
 */

import { allocate } from '../../client/wire/allocate.js'
import { encodeBytes, type Init } from '../../client/wire/codec.js'
import { type Event, EventType } from '../../client/wire/generated/kv.js'
import { type ResponseHeader, WatchResponse } from '../../client/wire/generated/rpc.js'
import { measureField, measureRecord, writeField, writeRecord } from './kv-record.js'
import { EVENTS_KEPT_MAX } from './store-backend.js'
import type { StoredKv, StoreEvent } from './stored-kv.js'

/** An element of `WatchResponse.events`, or several that {@link appendEvent} has packed. */
export interface EncodedWatchEvent {
  readonly isPacked: boolean
  /** Number of events. */
  readonly count: number
  /** Tag, length and message. */
  readonly encoded: Uint8Array
}

/** Field 11, length-delimited. */
const EVENTS_TAG = (11 << 3) | 2
/** The fields of an event. */
const TYPE_TAG = 0x08
const KV_TAG = 0x12
const PREV_KV_TAG = 0x1a

/** Upper bound on the size of a response without its events. */
export const RESPONSE_OVERHEAD_BYTES = 64

/** Number of events that are packed at a time. */
const PACKED_EVENTS = 128

/** Upper bound on the size of packed events, which stay in one fragment. */
const PACKED_BYTES_MAX = 256 * 1024

/** An event in the forms that watchers can request. Each one is encoded on first use. */
export class SharedEvent {
  readonly isPut: boolean
  readonly #source: StoreEvent
  #plain: EncodedWatchEvent | undefined
  #withPrevious: EncodedWatchEvent | undefined

  /** Call `toWatchEvent` in the same turn, because the values of `source` are read lazily. */
  constructor(source: StoreEvent) {
    this.#source = source
    this.isPut = source.type === 'put'
  }

  /** Returns the event with or without `prev_kv`. */
  toWatchEvent(prevKv: boolean): EncodedWatchEvent {
    if (prevKv) {
      this.#withPrevious ??= this.#makeWithPrevious()
      return this.#withPrevious
    }
    this.#plain ??= encodeWatchEvent(this.#source, undefined)
    return this.#plain
  }

  #makeWithPrevious(): EncodedWatchEvent {
    const { prev } = this.#source
    if (prev === undefined) return this.toWatchEvent(false)
    return encodeWatchEvent(this.#source, prev)
  }
}

function encodeWatchEvent({ type, kv }: StoreEvent, prev: StoredKv | undefined): EncodedWatchEvent {
  const kvBytes = measureRecord(kv)
  const prevBytes = prev ? measureRecord(prev) : 0
  const bytes =
    (type === 'put' ? 0 : 2) + measureField(kvBytes) + (prev ? measureField(prevBytes) : 0)
  const encoded = allocate(measureField(bytes))
  let at = writeField(encoded, 0, EVENTS_TAG, bytes)
  if (type !== 'put') at = writeField(encoded, at, TYPE_TAG, EventType.DELETE)
  at = writeRecord(encoded, writeField(encoded, at, KV_TAG, kvBytes), kv)
  if (prev) writeRecord(encoded, writeField(encoded, at, PREV_KV_TAG, prevBytes), prev)
  return { isPacked: false, count: 1, encoded }
}

/** Adds an event to a list. In a long list, it packs events into buffers, outside the heap. */
export function appendEvent(events: EncodedWatchEvent[], event: EncodedWatchEvent): void {
  const start = events.push(event) - PACKED_EVENTS
  if (start < EVENTS_KEPT_MAX || events[start]!.isPacked) return
  for (const run of splitIntoFragments(events.splice(start), PACKED_BYTES_MAX)) {
    const encoded = Buffer.concat(run.map((one) => one.encoded))
    events.push({ isPacked: true, count: run.length, encoded })
  }
}

/** Returns the messages of events, packed or not. */
export function toEventMessages(events: readonly EncodedWatchEvent[]): Event[] {
  return events.flatMap(({ encoded }) => WatchResponse.decode(encoded).events)
}

/** Number of events, packed or not. */
export function countEvents(events: readonly EncodedWatchEvent[]): number {
  let sum = 0
  for (const { count } of events) sum += count
  return sum
}

/** Total size of the encoded events in bytes. */
export function eventBytes(events: readonly EncodedWatchEvent[]): number {
  let bytes = 0
  for (const { encoded } of events) bytes += encoded.length
  return bytes
}

/**
 * Splits events into fragments whose responses stay below `bytesMax`. A larger single event
 * gets its own fragment.
 */
export function splitIntoFragments(
  events: readonly EncodedWatchEvent[],
  bytesMax: number,
): readonly (readonly EncodedWatchEvent[])[] {
  const runBytesMax = bytesMax - RESPONSE_OVERHEAD_BYTES
  if (events.length < 2 || eventBytes(events) < runBytesMax) return [events]
  const runs: EncodedWatchEvent[][] = []
  let run: EncodedWatchEvent[] = []
  let bytes = 0
  for (const event of events) {
    if (run.length > 0 && bytes + event.encoded.length >= runBytesMax) {
      runs.push(run)
      run = []
      bytes = 0
    }
    run.push(event)
    bytes += event.encoded.length
  }
  runs.push(run)
  return runs
}

/** Encodes responses. Caches the last header, because all watchers of a change share it. */
export class ResponseEncoder {
  #header: Init<ResponseHeader> = {}
  #headerBytes: Uint8Array = encodeBytes(WatchResponse, { header: {} })

  /** Encodes a response. `head` contains all fields except the header and the events. */
  encode(
    header: Init<ResponseHeader>,
    head: Init<WatchResponse>,
    events: readonly EncodedWatchEvent[],
  ): Uint8Array {
    if (!isSameHeader(header, this.#header)) {
      this.#header = header
      this.#headerBytes = encodeBytes(WatchResponse, { header })
    }
    const start = this.#headerBytes
    const middle = encodeBytes(WatchResponse, head)
    // All bytes are written below, so the buffer need not be zeroed.
    const bytes = Buffer.allocUnsafe(start.length + middle.length + eventBytes(events))
    bytes.set(start)
    bytes.set(middle, start.length)
    let at = start.length + middle.length
    for (const { encoded } of events) {
      bytes.set(encoded, at)
      at += encoded.length
    }
    return bytes
  }
}

function isSameHeader(a: Init<ResponseHeader>, b: Init<ResponseHeader>): boolean {
  return (
    a.revision === b.revision &&
    a.raftTerm === b.raftTerm &&
    a.memberId === b.memberId &&
    a.clusterId === b.clusterId
  )
}
