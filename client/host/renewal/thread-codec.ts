/** The four protobuf messages of the renewal thread, which cannot load the package protobufjs. */

import { RpcError, Status } from '../../wire/status.js'
import type { RenewalResponse } from './renewal-thread.js'

const VARINT = 0
const LENGTH_DELIMITED = 2
/** Sizes of the wire types that have a fixed one. */
const FIXED_BYTES: Readonly<Record<number, number>> = { 1: 8, 5: 4 }
const NO_BYTES = Buffer.alloc(0)

/** Encodes a `LeaseKeepAliveRequest`. */
export function encodeRenewal(id: bigint): Buffer {
  return Buffer.from([(1 << 3) | VARINT, ...encodeVarint(id)])
}

/** Decodes a `LeaseKeepAliveResponse`. @throws if it is malformed. */
export function decodeRenewal(message: Buffer): RenewalResponse {
  const { integers, bytes } = decodeFields(message)
  return {
    clusterId: decodeFields(bytes.get(1) ?? NO_BYTES).integers.get(1) ?? 0n,
    id: BigInt.asIntN(64, integers.get(2) ?? 0n),
    ttlSeconds: Number(BigInt.asIntN(64, integers.get(3) ?? 0n)),
  }
}

/** Encodes an `AuthenticateRequest`. */
export function encodeLogin(username: string, password: string): Buffer {
  return Buffer.from([...encodeText(1, username), ...encodeText(2, password)])
}

/** Returns the token of an `AuthenticateResponse`. @throws if it is malformed. */
export function decodeToken(message: Buffer): string {
  return (decodeFields(message).bytes.get(2) ?? NO_BYTES).toString()
}

function encodeText(field: number, text: string): number[] {
  const bytes = Buffer.from(text)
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
