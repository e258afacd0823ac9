/** The protobuf messages of the renewal thread, which cannot load the package protobufjs. */

import { RpcError, Status } from '../../wire/status.js'
import type { RenewalResponse } from './renewal-thread.js'

const VARINT = 0
const LENGTH_DELIMITED = 2
/** Sizes of the wire types that have a fixed one. */
const FIXED_BYTES: Readonly<Record<number, number>> = { 1: 8, 5: 4 }
/** Values of `CompareResult` and `CompareTarget`. */
const [GREATER, LESS, CREATE_REVISION] = [1, 2, 1]
const NO_BYTES = Buffer.alloc(0)

/** Encodes a `LeaseKeepAliveRequest`. */
export function encodeRenewal(id: bigint): Buffer {
  return Buffer.from([(1 << 3) | VARINT, ...encodeVarint(id)])
}

/** Decodes a `LeaseKeepAliveResponse`. @throws if it is malformed. */
export function decodeRenewal(message: Buffer): RenewalResponse {
  const { integers, bytes } = decodeFields(message)
  const header = decodeFields(bytes.get(1) ?? NO_BYTES).integers
  return {
    clusterId: header.get(1) ?? 0n,
    revision: Number(header.get(3) ?? 0n),
    id: BigInt.asIntN(64, integers.get(2) ?? 0n),
    ttlSeconds: Number(BigInt.asIntN(64, integers.get(3) ?? 0n)),
  }
}

/** Encodes a `TxnRequest` that deletes a key if its create revision is from 1 to `revision`. */
export function encodeDeletion(key: Uint8Array, revision: number): Buffer {
  const compare = (result: number, bound: number) =>
    encodeBytes(1, [
      ...[(1 << 3) | VARINT, result, (2 << 3) | VARINT, CREATE_REVISION],
      ...[...encodeBytes(3, key), (5 << 3) | VARINT, ...encodeVarint(BigInt(bound))],
    ])
  const deletion = encodeBytes(2, encodeBytes(3, encodeBytes(1, key)))
  return Buffer.from([...compare(GREATER, 0), ...compare(LESS, revision + 1), ...deletion])
}

/** Returns whether a `TxnResponse` has succeeded. @throws if it is malformed. */
export function decodeSuccess(message: Buffer): boolean {
  return decodeFields(message).integers.get(2) === 1n
}

/** Encodes an `AuthenticateRequest`. */
export function encodeLogin(username: string, password: string): Buffer {
  return Buffer.from(
    [username, password].flatMap((text, i) => encodeBytes(i + 1, Buffer.from(text))),
  )
}

/** Returns the token of an `AuthenticateResponse`. @throws if it is malformed. */
export function decodeToken(message: Buffer): string {
  return (decodeFields(message).bytes.get(2) ?? NO_BYTES).toString()
}

function encodeBytes(field: number, bytes: Uint8Array | readonly number[]): number[] {
  return [(field << 3) | LENGTH_DELIMITED, ...encodeVarint(BigInt(bytes.length)), ...bytes]
}

function encodeVarint(value: bigint): number[] {
  const rest = BigInt.asUintN(64, value)
  return rest < 128n ? [Number(rest)] : [Number(rest & 127n) | 128, ...encodeVarint(rest >> 7n)]
}

function decodeFields(message: Buffer) {
  const integers = new Map<number, bigint>()
  const bytes = new Map<number, Buffer>()
  let offset = 0
  const readVarint = (): bigint => {
    for (let value = 0n, shift = 0n; shift < 64n; shift += 7n) {
      const byte = message.readUInt8(offset++)
      value |= BigInt(byte & 127) << shift
      if (byte < 128) return value
    }
    throw new RpcError(Status.INTERNAL, 'a varint has more than 64 bits')
  }
  while (offset < message.length) {
    const tag = Number(readVarint())
    const [field, type] = [tag >>> 3, tag & 7]
    if (type === VARINT) {
      integers.set(field, readVarint())
      continue
    }
    const length = type === LENGTH_DELIMITED ? Number(readVarint()) : FIXED_BYTES[type]
    if (length === undefined || offset + length > message.length)
      throw new RpcError(Status.INTERNAL, `field ${field} is malformed`)
    bytes.set(field, message.subarray(offset, offset + length))
    offset += length
  }
  return { integers, bytes }
}
