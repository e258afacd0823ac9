/**
 * Encodes versions as backend records: protobuf `mvccpb.KeyValue`, byte for byte as etcd
 * does. A tombstone is a KeyValue with only a key.
 *
 * Written by hand instead of using the codec, because every put and read goes through it.
 */

import { ConclaveError } from '../../client/errors.js'
import { allocate } from '../../client/wire/allocate.js'
import {
  bigVarintSize,
  InvalidMessage,
  NO_BYTES,
  Reader,
  readInt53,
  readInt64,
  varintSize,
  writeBigVarint,
  writeVarint,
} from '../../client/wire/codec.js'
import { KeyValue } from '../../client/wire/generated/kv.js'
import { readKey, writeKey } from '../host/database/key.js'
import type { Table } from '../storage/tables.js'
import { decodeKey } from './interval.js'
import type { StoredKv } from './stored-kv.js'

/** Table that holds all versions, by revision key. */
export const KV_TABLE: Table = 'kv'

const TAG_KEY = 0x0a
const TAG_CREATE_REVISION = 0x10
const TAG_MOD_REVISION = 0x18
const TAG_VERSION = 0x20
const TAG_VALUE = 0x2a
const TAG_LEASE = 0x30

/** Encodes the record of a put. */
export function encodeRecord(kv: StoredKv): Uint8Array {
  const bytes = allocate(measureRecord(kv))
  const end = writeRecord(bytes, 0, kv)
  if (end !== bytes.length)
    throw new Error(`Encoded a record with ${end} bytes, expected ${bytes.length}`)
  return bytes
}

/** Returns the size of a record in bytes. */
export function measureRecord(kv: StoredKv): number {
  const { key, value, createRevision, modRevision, version, lease } = kv
  return (
    (key.length > 0 ? measureField(key.length) : 0) +
    (createRevision > 0 ? 1 + varintSize(createRevision) : 0) +
    (modRevision > 0 ? 1 + varintSize(modRevision) : 0) +
    (version > 0 ? 1 + varintSize(version) : 0) +
    (value.length > 0 ? measureField(value.length) : 0) +
    (lease !== 0n ? 1 + bigVarintSize(lease) : 0)
  )
}

/** Writes a record, and returns the next position. */
export function writeRecord(bytes: Buffer, start: number, kv: StoredKv): number {
  const { key, value, createRevision, modRevision, version, lease } = kv
  let at = start
  if (key.length > 0) at = writeKey(bytes, writeField(bytes, at, TAG_KEY, key.length), key)
  if (createRevision > 0) at = writeField(bytes, at, TAG_CREATE_REVISION, createRevision)
  if (modRevision > 0) at = writeField(bytes, at, TAG_MOD_REVISION, modRevision)
  if (version > 0) at = writeField(bytes, at, TAG_VERSION, version)
  if (value.length > 0) {
    at = writeField(bytes, at, TAG_VALUE, value.length)
    bytes.set(value, at)
    at += value.length
  }
  if (lease === 0n) return at
  bytes[at] = TAG_LEASE
  return writeBigVarint(bytes, at + 1, lease)
}

/** Encodes the record of a deletion. */
export function encodeTombstone(key: string): Uint8Array {
  const bytes = allocate(measureField(key.length))
  writeKey(bytes, writeField(bytes, 0, TAG_KEY, key.length), key)
  return bytes
}

export function decodeRecord(bytes: Uint8Array): StoredKv {
  const { key, createRevision, modRevision, version, value, lease } = KeyValue.decode(bytes)
  return { key: decodeKey(key), createRevision, modRevision, version, value, lease }
}

/** Like {@link decodeRecord} with an empty value, but faster, because it creates no views. */
export function decodeRecordWithoutValue(bytes: Uint8Array): StoredKv {
  const kv = { key: '', createRevision: 0, modRevision: 0, version: 0, value: NO_BYTES, lease: 0n }
  const reader = Reader.create(bytes)
  try {
    while (reader.pos < reader.len) {
      const tag = bytes[reader.pos++]
      if (tag === TAG_KEY) {
        const length = reader.uint32()
        kv.key = readKey(bytes, reader.pos, reader.skip(length).pos)
      } else if (tag === TAG_CREATE_REVISION) kv.createRevision = readInt53(reader)
      else if (tag === TAG_MOD_REVISION) kv.modRevision = readInt53(reader)
      else if (tag === TAG_VERSION) kv.version = readInt53(reader)
      else if (tag === TAG_VALUE) reader.skip(reader.uint32())
      else if (tag === TAG_LEASE) kv.lease = readInt64(reader)
      else throw new InvalidMessage('unknown field')
    }
    return kv
  } catch {
    // The codec skips unknown fields, and reports damage.
  }
  return { ...decodeRecord(bytes), value: NO_BYTES }
}

/** Reads the key of a record, which is its first field. */
export function readRecordKey(bytes: Uint8Array): string {
  if (bytes[0] !== TAG_KEY)
    throw new ConclaveError('DATABASE_DAMAGED', 'a record does not begin with its key')
  readLength(bytes, 1)
  return decodeKey(view(bytes, lengthEnd, lengthRead))
}

/** Returns the value of a record as a view of the record's bytes. */
export function readRecordValue(bytes: Uint8Array): Uint8Array {
  let at = 0
  while (at < bytes.length) {
    const tag = bytes[at]!
    readLength(bytes, at + 1)
    if (tag === TAG_VALUE) return view(bytes, lengthEnd, lengthRead)
    if (tag === TAG_LEASE) break
    at = tag === TAG_KEY ? lengthEnd + lengthRead : lengthEnd
  }
  return NO_BYTES
}

/** Returns a Uint8Array, which is faster to create than a Buffer. */
function view(bytes: Uint8Array, at: number, length: number): Uint8Array {
  if (at + length > bytes.length)
    throw new ConclaveError('DATABASE_DAMAGED', 'a record is truncated')
  return new Uint8Array(bytes.buffer, bytes.byteOffset + at, length)
}

/** Results of {@link readLength}: the varint and the offset after it. */
let lengthRead = 0
let lengthEnd = 0

/** Reads the low 32 bits of a varint. */
function readLength(bytes: Uint8Array, start: number): void {
  let at = start
  let value = 0
  let shift = 0
  for (;;) {
    const byte = bytes[at++]!
    if (shift < 32) value |= (byte & 0x7f) << shift
    if (byte < 0x80 || at >= bytes.length) break
    shift += 7
  }
  lengthRead = value >>> 0
  lengthEnd = at
}

/** Returns the size of bytes or a nested message, together with the tag and length. */
export function measureField(bytes: number): number {
  return 1 + varintSize(bytes) + bytes
}

/** Writes a tag and a varint, and returns the next position. */
export function writeField(bytes: Uint8Array, start: number, tag: number, value: number): number {
  bytes[start] = tag
  return writeVarint(bytes, start + 1, value)
}
