/**
 * The interface of the generated protobuf codecs, and the functions for 64-bit integers that
 * protobufjs/minimal lacks.
 */

import protobuf from 'protobufjs/minimal.js'
import { messageOf } from '../thrown-value.js'
import { allocate as allocatePooled, copyBytes } from './allocate.js'

/** Reads protobuf wire data from a byte array; see protobufjs. */
export type Reader = protobuf.Reader
/** Collects protobuf wire data; see protobufjs. */
export type Writer = protobuf.Writer
/** The protobufjs classes behind {@link Reader} and {@link Writer}. */
export const { Reader, Writer } = protobuf

type Scalar = string | number | boolean | bigint | Uint8Array | undefined

/** Message to encode: any field, at any depth, may be omitted. */
export type Init<T> = {
  [K in keyof T]?: T[K] extends Scalar
    ? T[K]
    : T[K] extends readonly (infer U)[]
      ? readonly (U extends Scalar ? U : Init<U>)[]
      : Init<NonNullable<T[K]>> | undefined
}

/**
 * Encodes and decodes one message type. Stateless.
 *
 * A decoded message has every field. Fields that were absent are 0, empty or, if they are messages
 * or members of a oneof, `undefined`. 64-bit integers are `bigint`, or `number` if the .proto file
 * marks them with JS_NUMBER.
 */
export interface Codec<T> {
  /** Full protobuf name, such as `etcdserverpb.PutRequest`. */
  readonly name: string
  /** Creates a complete message from a partial one. */
  create(init?: Init<T>): T
  /** Appends the fields to `writer`, without a length prefix. */
  encode(message: Init<T>, writer?: Writer): Writer
  /**
   * Decodes one message. Skips unknown fields.
   *
   * @param length size of the message in bytes. Default: all remaining bytes.
   * @param depth number of enclosing messages.
   * @param into an earlier part of the same message, to which the fields are added: protobuf allows
   *   a message to be sent in parts.
   * @throws {InvalidMessage} if the bytes are not a message of this type.
   */
  decode(source: Reader | Uint8Array, length?: number, depth?: number, into?: T): T
}

/** Thrown if bytes are not a message of the expected type. */
export class InvalidMessage extends Error {
  override readonly name = 'InvalidMessage'
}

/**
 * Maximum depth of nested messages. Each nested transaction takes two levels, and a server with
 * `--max-txn-ops` 128 accepts 128 nested transactions.
 */
export const DEPTH_MAX = 1000

/** A message is nested deeper than {@link DEPTH_MAX}. Only transactions can be. */
export class NestedTooDeep extends InvalidMessage {}

/** Opens a reader, and checks the nesting depth. Used by generated code. */
export function openReader(source: Reader | Uint8Array, depth: number, name: string): Reader {
  if (depth > DEPTH_MAX)
    throw new NestedTooDeep(`${name}: nested deeper than ${DEPTH_MAX} messages`)
  return source instanceof Uint8Array ? Reader.create(source) : source
}

/** Converts any error to {@link InvalidMessage}. Used by generated code. */
export function invalid(name: string, cause: unknown): InvalidMessage {
  if (cause instanceof InvalidMessage) return cause
  const reason = messageOf(cause)
  return new InvalidMessage(`${name}: ${reason}`, { cause })
}

/** Value of absent `bytes` fields. */
export const NO_BYTES: Uint8Array = new Uint8Array(0)

/** A writer whose buffer has grown beyond this many bytes is not used again. */
const REUSED_BYTES_MAX = 64 * 1024
/** Kept because a new writer starts with 128 bytes, and copies them each time it grows. */
let idleWriter: Writer | undefined

/** Encodes a message. @param allocate returns the memory for the result. Default: a shared chunk. */
export function encodeBytes<T>(
  codec: Pick<Codec<T>, 'encode'>,
  message: Init<T>,
  allocate: (length: number) => Uint8Array = allocatePooled,
): Uint8Array {
  const writer = idleWriter ?? Writer.create()
  // A nested call gets another writer, and one that has failed is dropped.
  idleWriter = undefined
  const { buf, pos: length } = codec.encode(message, writer)
  const bytes = copyBytes(buf, allocate(length))
  if (writer.pos <= REUSED_BYTES_MAX) idleWriter = writer.reset()
  return bytes
}

/** Encodes a large message without copying the result, whose memory may be twice its size. */
export function encodeLarge<T>(codec: Codec<T>, message: Init<T>): Uint8Array {
  return codec.encode(message).finish(true)
}

const TWO_32 = 0x1_0000_0000

/**
 * Three views of the same eight bytes. They convert between a bigint and its 32-bit halves several
 * times faster than shifting the bigint.
 */
const UNSIGNED = new BigUint64Array(1)
const SIGNED = new BigInt64Array(UNSIGNED.buffer)
const HALVES = new Uint32Array(UNSIGNED.buffer)
/** Index of the low half on this machine. */
const LOW = new Uint8Array(new Uint32Array([1]).buffer)[0] === 1 ? 0 : 1

/** The 64-bit varint last read by {@link readVarint}, as two unsigned halves. */
let low = 0
let high = 0

/** Reads a varint of up to ten bytes into {@link low} and {@link high}. */
function readVarint(reader: Reader): void {
  const { buf, len } = reader
  let pos = reader.pos
  let lo = 0
  let hi = 0
  for (let shift = 0; shift < 70; shift += 7) {
    if (pos >= len) throw new InvalidMessage('a varint is truncated')
    const byte = buf[pos++]!
    const bits = byte & 0x7f
    if (shift < 28) lo |= bits << shift
    else if (shift === 28) {
      lo |= bits << 28
      hi = bits >>> 4
    } else if (shift < 63) hi |= bits << (shift - 32)
    else hi |= (bits & 1) << 31
    if (byte < 0x80) {
      reader.pos = pos
      low = lo >>> 0
      high = hi >>> 0
      return
    }
  }
  throw new InvalidMessage('a varint is longer than ten bytes')
}

/** Reads bytes, as a view of the same type as the message. */
export function readBytes(reader: Reader & { memory?: ArrayBufferLike }): Uint8Array {
  const { buf } = reader
  if (!Buffer.isBuffer(buf)) return reader.bytes()
  const length = reader.size()
  const end = reader.skip(length).pos
  // Reading `buffer` is a native call, which takes as long as creating the view.
  reader.memory ??= buf.buffer
  return Buffer.from(reader.memory, buf.byteOffset + end - length, length)
}

const UTF_8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true })

/** Reads a string, which must be UTF-8. */
export function readString(reader: Reader): string {
  return UTF_8.decode(reader.bytes())
}

/** Reads a uint64 as a bigint. */
export function readUint64(reader: Reader): bigint {
  readVarint(reader)
  HALVES[LOW] = low
  HALVES[1 - LOW] = high
  return UNSIGNED[0]!
}

/** Reads an int64 as a bigint. */
export function readInt64(reader: Reader): bigint {
  readVarint(reader)
  HALVES[LOW] = low
  HALVES[1 - LOW] = high
  return SIGNED[0]!
}

/** Reads a uint64 as a number. Larger values become 2^53 - 1. */
export function readUint53(reader: Reader): number {
  readVarint(reader)
  const value = high * TWO_32 + low
  return Math.min(Number.MAX_SAFE_INTEGER, value)
}

/** Reads an int64 as a number. Values outside ±(2^53 - 1) become the nearest safe integer. */
export function readInt53(reader: Reader): number {
  readVarint(reader)
  const value = (high | 0) * TWO_32 + low
  return Math.max(-Number.MAX_SAFE_INTEGER, Math.min(Number.MAX_SAFE_INTEGER, value))
}

/** Returns the size in bytes of a bigint as a 64-bit varint, in two's complement if negative. */
export function bigVarintSize(value: bigint): number {
  UNSIGNED[0] = value
  const upper = HALVES[1 - LOW]!
  return Math.ceil((upper === 0 ? 32 - Math.clz32(HALVES[LOW]! | 1) : 64 - Math.clz32(upper)) / 7)
}

/** Writes a bigint as a 64-bit varint, and returns the next position. */
export function writeBigVarint(into: Uint8Array, from: number, value: bigint): number {
  UNSIGNED[0] = value
  let at = from
  let lower = HALVES[LOW]!
  let upper = HALVES[1 - LOW]!
  while (upper !== 0 || lower >= 0x80) {
    into[at++] = lower | 0x80
    lower = ((lower >>> 7) | (upper << 25)) >>> 0
    upper >>>= 7
  }
  into[at++] = lower
  return at
}

/** Placeholder that makes a writer's buffer grow. */
const LONGEST_VARINT = new Uint8Array(10)

/** Writes a bigint as a 64-bit integer, in two's complement if negative. */
export function writeBigint(writer: Writer, value: bigint): void {
  // `writer.uint64` would create two objects and four boxed numbers.
  const from = writer.pos
  if (from + LONGEST_VARINT.length > writer.buf.length) writer.raw(LONGEST_VARINT)
  writer.pos = writeBigVarint(writer.buf, from, value)
}

/** Writes a safe integer as a 64-bit integer. */
export function writeNumber(writer: Writer, value: number): void {
  if (!Number.isSafeInteger(value)) throw new RangeError(`not an integer within 2^53: ${value}`)
  if (value >= 0 && value < TWO_32) writer.uint32(value)
  else writer.int64(value)
}

/** Returns the size in bytes of a varint, which must not be negative. */
export function varintSize(value: number): number {
  let size = 1
  for (let rest = value; rest >= 0x80; rest = Math.floor(rest / 0x80)) size++
  return size
}

/**
 * Writes a varint, and returns the next position. Divides instead of shifting, since shifts are
 * limited to 32 bits and values go up to 2^53.
 */
export function writeVarint(into: Uint8Array, from: number, value: number): number {
  let at = from
  let rest = value
  while (rest >= 0x80) {
    into[at++] = (rest % 0x80) | 0x80
    rest = Math.floor(rest / 0x80)
  }
  into[at++] = rest
  return at
}
