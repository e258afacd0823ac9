/** Checks and converts keys, values and lease ids. */

import { describeValue } from '../describe-value.js'
import { invalidArgument } from '../errors.js'
import type { Lease } from '../lease/granted-lease.js'

/** Key or value. Strings are encoded as UTF-8. */
export type Bytes = string | Uint8Array

/** Up to this length, a loop encodes text faster than the native calls of `Buffer.from`. */
const SHORT_TEXT_LENGTH = 64

/** Returns the bytes of a key or value. @param name name of the argument in error messages. */
export function toBytes(bytes: Bytes, name: string): Uint8Array {
  if (typeof bytes === 'string') {
    const ascii = bytes.length <= SHORT_TEXT_LENGTH ? encodeAscii(bytes) : undefined
    if (ascii !== undefined) return ascii
    checkWellFormed(bytes, name)
    return Buffer.from(bytes, 'utf8')
  }
  if (bytes instanceof Uint8Array) return bytes
  throw invalidArgument(
    `The ${name} must be a string or a Uint8Array, not ${describeValue(bytes)}.`,
  )
}

/**
 * Rejects lone surrogates. They would all become U+FFFD, so different keys could have the same bytes.
 *
 * @throws {ConclaveError} `invalid-argument`.
 */
export function checkWellFormed(text: string, name: string): void {
  if (!text.isWellFormed())
    throw invalidArgument(`The ${name} contains a lone surrogate, which UTF-8 cannot encode.`)
}

/** Returns undefined if the text is not ASCII. */
function encodeAscii(text: string): Uint8Array | undefined {
  const bytes = Buffer.allocUnsafe(text.length)
  for (let at = 0; at < text.length; at++) {
    const code = text.charCodeAt(at)
    if (code > 0x7f) return undefined
    bytes[at] = code
  }
  return bytes
}

/** Returns the bytes of a key, which must not be empty. */
export function toKey(key: Bytes): Uint8Array {
  const bytes = toBytes(key, 'key')
  if (bytes.length === 0) throw invalidArgument('The key must not be empty.')
  return bytes
}

/** Exclusive upper bound on lease ids. */
const LEASE_ID_END = 2n ** 63n

/** Returns the id of a lease. 0n means no lease. */
export function toLeaseId(lease: Lease | bigint): bigint {
  const isLease = typeof lease === 'object' && lease !== null
  const id = isLease ? lease.id : lease
  if (typeof id === 'bigint' && id >= 0n && id < LEASE_ID_END) return id
  const wrong = describeValue(lease) + (isLease ? ` whose id is ${describeValue(id)}` : '')
  throw invalidArgument(
    `The lease must be one returned by lease.grant(), or its id as a bigint from 0n to 2^63 - 1, not ${wrong}.`,
  )
}

/** Decodes a key or value as UTF-8, from a byte offset on. Invalid bytes become U+FFFD. */
export function toText(bytes: Uint8Array, from = 0): string {
  if (Buffer.isBuffer(bytes)) return bytes.toString(undefined, from)
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString('utf8', from)
}

/** In error messages, longer keys are truncated to this number of bytes. */
const SHOWN_BYTES_MAX = 120

/** Describes a key for an error message: as quoted text, or in hex if it is not text. */
export function describeKey(key: Uint8Array): string {
  const shown = Buffer.from(key.subarray(0, SHOWN_BYTES_MAX))
  const more = key.length > SHOWN_BYTES_MAX ? '…' : ''
  const text = shown.toString('utf8')
  const isText = !/[\p{Cc}\uFFFD]/u.test(text)
  return isText ? `'${text}${more}'` : `0x${shown.toString('hex')}${more}`
}
