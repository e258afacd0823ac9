/** Encodes messages for the pipeline, a stream that carries many calls. */

import { varintSize, writeVarint } from '../wire/codec.js'

/** Field `calls` of PipelineRequest, length-delimited. */
const CALLS_TAG = (2 << 3) | 2
/** Field `acknowledged` of PipelineRequest, a varint. */
const ACKNOWLEDGED_TAG = 3 << 3
/** Field `sequence` of PipelineCall, a varint. */
const SEQUENCE_TAG = 1 << 3

/** Encoded call. */
export interface BatchCall {
  /** PipelineCall without its sequence number. */
  readonly bytes: Uint8Array
  /** Sequence number; 0 for none. */
  readonly sequence: number
}

/**
 * Encodes a PipelineRequest. The sequence number of a call is known only when the call is sent, so
 * it is appended as the call's last field.
 *
 * @param acknowledged sequence number of the last write whose response has arrived; 0 for none.
 */
export function encodeBatch(calls: readonly BatchCall[], acknowledged: number): Uint8Array {
  let size = acknowledged === 0 ? 0 : 1 + varintSize(acknowledged)
  for (const call of calls) {
    const length = callSize(call)
    size += 1 + varintSize(length) + length
  }
  const into = Buffer.allocUnsafe(size)
  let at = 0
  for (const call of calls) {
    into[at++] = CALLS_TAG
    at = writeVarint(into, at, callSize(call))
    into.set(call.bytes, at)
    at += call.bytes.length
    if (call.sequence === 0) continue
    into[at++] = SEQUENCE_TAG
    at = writeVarint(into, at, call.sequence)
  }
  if (acknowledged !== 0) {
    into[at++] = ACKNOWLEDGED_TAG
    writeVarint(into, at, acknowledged)
  }
  return into
}

/** Returns the size of a call with its sequence number, in bytes. */
export function callSize({ bytes, sequence }: BatchCall): number {
  return sequence === 0 ? bytes.length : bytes.length + 1 + varintSize(sequence)
}
