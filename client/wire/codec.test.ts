/**
 * Compares the generated codec of every message with an independent one: protobufjs's reflection
 * over the same .proto files.
 *
 * Random messages are encoded by the generated codec and decoded by reflection, and vice versa. The
 * result must equal the original message.
 */

import { describe, expect, test } from '@jest/globals'
import Long from 'long'
import protobuf from 'protobufjs'
import {
  codecs,
  fromReflection,
  isNumber,
  listFields,
  type Message,
  root,
  toComparable,
} from '../../test/support/bytes/reflection.js'
import fc from '../../test/support/fast-check.js'
import { DEPTH_MAX, encodeBytes, encodeLarge, InvalidMessage } from './codec.js'
import * as kv from './generated/kv.js'
import { ConfState } from './generated/raft.js'
import * as rpc from './generated/rpc.js'

/** Creates random values for a field, of the type that the generated codec uses. */
function fieldValue(field: protobuf.Field, depth: number): fc.Arbitrary<unknown> {
  const type = field.resolvedType
  if (type instanceof protobuf.Enum) return fc.constantFrom(...Object.values(type.values))
  if (type instanceof protobuf.Type) return messageOf(type, depth + 1)
  switch (field.type) {
    case 'int64':
      return isNumber(field)
        ? fc.maxSafeInteger()
        : fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n })
    case 'uint64':
      return isNumber(field) ? fc.maxSafeNat() : fc.bigInt({ min: 0n, max: 2n ** 64n - 1n })
    case 'uint32':
      return fc.nat(0xffff_ffff)
    case 'bool':
      return fc.boolean()
    case 'string':
      return fc.string({ unit: 'grapheme', maxLength: 8 })
    case 'bytes':
      return fc.uint8Array({ maxLength: 8 })
  }
  throw new Error(`no arbitrary for ${field.type}`)
}

/** Creates random messages for the generated codec. At most one member of a oneof is set. */
function messageOf(type: protobuf.Type, depth = 0): fc.Arbitrary<Message> {
  const parts: Record<string, fc.Arbitrary<unknown>> = {}
  for (const field of listFields(type)) {
    const isMessage = field.resolvedType instanceof protobuf.Type
    if (isMessage && depth >= 2) parts[field.name] = fc.constant(field.repeated ? [] : undefined)
    else if (field.repeated)
      parts[field.name] = fc.array(fieldValue(field, depth), { maxLength: 3 })
    else if (isMessage || field.partOf)
      parts[field.name] = fc.option(fieldValue(field, depth), { nil: undefined, freq: 2 })
    else parts[field.name] = fieldValue(field, depth)
  }
  return fc.tuple(fc.record(parts), fc.nat()).map(([message, pick]) => {
    for (const { fieldsArray } of type.oneofsArray) {
      const set = fieldsArray.filter((field) => message[field.name] !== undefined)
      for (const field of set) if (field !== set[pick % set.length]) message[field.name] = undefined
    }
    return message
  })
}

/**
 * Converts a message from the form of the generated codec to that of reflection, which uses Long
 * objects for 64-bit integers and omits undefined fields.
 */
function toReflection(type: protobuf.Type, message: Message): Message {
  const out: Message = {}
  for (const field of listFields(type)) {
    const value = message[field.name]
    if (value === undefined) continue
    const convert = (item: unknown): unknown => {
      if (field.resolvedType instanceof protobuf.Type)
        return toReflection(field.resolvedType, item as Message)
      if (field.type === 'int64' || field.type === 'uint64')
        return Long.fromString(String(item), field.type === 'uint64')
      return item
    }
    out[field.name] = Array.isArray(value) ? value.map(convert) : convert(value)
  }
  return out
}

test('every message in the .proto files has a codec', () => {
  const names = new Set(codecs.map((codec) => codec.name))
  const missing: string[] = []
  const visit = (namespace: protobuf.NamespaceBase): void => {
    for (const child of namespace.nestedArray) {
      if (child instanceof protobuf.Type && !names.has(child.fullName.slice(1)))
        missing.push(child.fullName)
      if (child instanceof protobuf.Namespace) visit(child)
    }
  }
  visit(root)
  expect(missing).toEqual([])
  // There are more than a hundred messages. An empty list would mean that no file was read.
  expect(codecs.length).toBeGreaterThan(100)
})

describe('the generated codec', () => {
  test.each(codecs.map((codec) => [codec.name, codec] as const))(
    'encodes and decodes %s as protobufjs does',
    async (name, codec) => {
      const type = root.lookupType(name)
      await fc.assert(
        fc.property(messageOf(type), (message) => {
          const bytes = encodeBytes(codec, message as never)
          expect(fromReflection(type, type.decode(bytes))).toEqual(toComparable(message))
          const reflected = type.encode(type.fromObject(toReflection(type, message))).finish()
          expect(toComparable(codec.decode(reflected))).toEqual(toComparable(message))
          expect(toComparable(codec.create(message as never))).toEqual(toComparable(message))
        }),
        { numRuns: 40 },
      )
    },
  )

  test.each(codecs.map((codec) => [codec.name, codec] as const))(
    'decodes random bytes as %s, or throws InvalidMessage',
    async (_name, codec) => {
      await fc.assert(
        fc.property(fc.uint8Array({ maxLength: 40 }), (bytes) => {
          try {
            codec.decode(bytes)
          } catch (error) {
            expect(error).toBeInstanceOf(InvalidMessage)
          }
        }),
        { numRuns: 100 },
      )
    },
  )
})

describe('edge cases:', () => {
  test('numbers beyond 2^53 are decoded as the largest safe integer', () => {
    const type = root.lookupType('etcdserverpb.RangeRequest')
    const huge = type.encode({ revision: Long.MAX_VALUE, limit: Long.MIN_VALUE }).finish()
    const { revision, limit } = rpc.RangeRequest.decode(huge)
    expect(revision).toBe(Number.MAX_SAFE_INTEGER)
    expect(limit).toBe(-Number.MAX_SAFE_INTEGER)
  })

  test('a lease id is complete wherever the buffer of a new writer ends', () => {
    for (let length = 0; length < 300; length++) {
      const bytes = encodeLarge(rpc.PutRequest, { key: new Uint8Array(length), lease: -2n })
      expect(rpc.PutRequest.decode(bytes).lease).toBe(-2n)
    }
  })

  test('a number that is not a safe integer is rejected', () => {
    expect(() => encodeBytes(rpc.RangeRequest, { limit: 2 ** 53 })).toThrow(RangeError)
    expect(() => encodeBytes(rpc.RangeRequest, { limit: 0.5 })).toThrow(RangeError)
  })

  test('transactions nested too deeply are rejected', () => {
    let txn: rpc.TxnRequest = rpc.TxnRequest.create()
    for (let i = 0; i < DEPTH_MAX; i++)
      txn = rpc.TxnRequest.create({ success: [{ requestTxn: txn }] })
    expect(() => rpc.TxnRequest.decode(encodeBytes(rpc.TxnRequest, txn))).toThrow(/nested deeper/)
  })

  test('the last member of a oneof wins', () => {
    const bytes = Buffer.concat([
      encodeBytes(rpc.Compare, { version: 1 }),
      encodeBytes(rpc.Compare, { lease: 2n }),
    ])
    const { version, lease } = rpc.Compare.decode(bytes)
    expect({ version, lease }).toEqual({ version: undefined, lease: 2n })
  })

  test('a field that occurs in two parts is merged', () => {
    const parts = Buffer.concat([
      encodeBytes(rpc.PutResponse, { header: { revision: 3 } }),
      encodeBytes(rpc.PutResponse, { header: { raftTerm: 4 } }),
    ])
    expect(rpc.PutResponse.decode(parts).header).toMatchObject({ revision: 3, raftTerm: 4 })
  })

  test('text that is not UTF-8 is rejected', () => {
    // Field 1 with two bytes. In UTF-8, c3 cannot be followed by 28.
    const name = Buffer.from('0a02c328', 'hex')
    expect(() => rpc.AuthUserAddRequest.decode(name)).toThrow(InvalidMessage)
  })

  test('a tag or a length beyond 32 bits is rejected', () => {
    // Field 1 with one byte. In the invalid versions, the tag or the length needs more bits.
    const key = '0a0161'
    expect(kv.KeyValue.decode(Buffer.from(key, 'hex')).key).toEqual(Buffer.from('a'))
    for (const wrong of ['8a8080801001 61', '0a8180808010 61'])
      expect(() => kv.KeyValue.decode(Buffer.from(wrong.replace(' ', ''), 'hex'))).toThrow(
        InvalidMessage,
      )
  })

  test('a packed list that ends in the middle of a number is rejected', () => {
    // The list has one byte, but that byte says that its number continues.
    const voters = Buffer.from('0a018001', 'hex')
    expect(() => ConfState.decode(voters)).toThrow(InvalidMessage)
  })

  test('unknown fields are skipped', () => {
    const bytes = Buffer.concat([
      encodeBytes(kv.KeyValue, { version: 7 }),
      // Field 127 with the number 1.
      Buffer.from([0xf8, 0x07, 0x01]),
    ])
    expect(kv.KeyValue.decode(bytes).version).toBe(7)
  })
})
