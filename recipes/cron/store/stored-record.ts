/** A parsed record with its revisions. */

import type { KeyValue, ValueCodec } from '../../../client/index.js'

/** A record with the revisions that transactions compare. */
export interface StoredRecord<T> {
  readonly value: T
  readonly key: string
  readonly createRevision: number
  readonly modRevision: number
  readonly lease: bigint
}

/** Parses a record. @throws {ConclaveError} `invalid-value`. */
export function toStoredRecord<T>(kv: KeyValue, codec: ValueCodec<T>): StoredRecord<T> {
  const { createRevision, modRevision, lease, keyString: key } = kv
  return { value: kv.decode(codec), key, createRevision, modRevision, lease }
}
