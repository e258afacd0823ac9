/** Tests key ranges, and how failures become `ConclaveError`s. */

import { describe, expect, test } from '@jest/globals'
import fc from '../../test/support/fast-check.js'
import { ConclaveError } from '../errors.js'
import { RpcError, Status } from '../wire/status.js'
import { prefixEnd, toRange, toRangeOrPrefix } from './range.js'

const hex = (bytes: Uint8Array) => Buffer.from(bytes).toString('hex')
const pair = (range: Parameters<typeof toRange>[0]) => {
  const { key, rangeEnd } = toRange(range)
  return [hex(key), hex(rangeEnd)]
}

describe('a range', () => {
  test.each([
    ['a single key', 'a', ['61', '']],
    ['a prefix', { prefix: 'ab' }, ['6162', '6163']],
    ['a prefix that ends in 0xff', { prefix: Buffer.from('61ff', 'hex') }, ['61ff', '62']],
    ['a prefix of 0xff bytes only', { prefix: Buffer.from('ffff', 'hex') }, ['ffff', '00']],
    ['the empty prefix', { prefix: '' }, ['00', '00']],
    ['every key', { all: true } as const, ['00', '00']],
    ['a key and all keys after it', { fromKey: 'a' }, ['61', '00']],
    ['the keys between two bounds', { from: 'a', to: 'b' }, ['61', '62']],
  ])('can be %s', (_name, range, expected) => {
    expect(pair(range)).toEqual(expected)
  })

  test('can end at prefixEnd(), even if there is no key after the prefix', () => {
    for (const hexPrefix of ['61', '61ff', 'ff', 'ffff']) {
      const prefix = Buffer.from(hexPrefix, 'hex')
      expect(pair({ from: prefix, to: prefixEnd(prefix) })).toEqual(pair({ prefix }))
    }
  })

  test('may have an additional field whose value is undefined', () => {
    const range = { prefix: 'ab', label: undefined }
    expect(pair(range)).toEqual(['6162', '6163'])
  })

  test('is a key prefix if a string is passed to a call that reads many keys', () => {
    expect(hex(toRangeOrPrefix('a').rangeEnd)).toBe('62')
  })

  test('of a prefix contains exactly the keys with that prefix', async () => {
    const bytes = fc
      .uint8Array({ minLength: 1, maxLength: 4 })
      .map((array) => array.map((byte) => [0, 1, 0x61, 0xfe, 0xff][byte % 5]!))
    await fc.assert(
      fc.property(bytes, bytes, (prefix, key) => {
        const end = prefixEnd(prefix)
        const open = end.length === 1 && end[0] === 0
        const inside = Buffer.compare(key, prefix) >= 0 && (open || Buffer.compare(key, end) < 0)
        const hasPrefix = Buffer.compare(key.subarray(0, prefix.length), prefix) === 0
        expect(inside).toBe(hasPrefix)
      }),
      { numRuns: 2_000 },
    )
  })

  test.each([
    [{}],
    [null],
    [{ all: false }],
    [{ from: 'a' }],
    [{ from: 'b', to: 'b' }],
    [{ prefix: 'a', from: 'a', to: 'b' }],
    [{ prefix: 'a', all: true }],
    [{ fromKey: 'a', to: 'b' }],
    [{ fromKey: 'a', end: 'b' }],
    [{ from: 'a', to: 'b', limit: 1 }],
    [7],
    [''],
  ])('cannot be %j', (range) => {
    expect(() => toRange(range as never)).toThrow(
      expect.objectContaining({ code: 'invalid-argument' }),
    )
  })
})

describe('an error', () => {
  test('is a ConclaveError even if another copy of the package created it', () => {
    const foreign = Object.assign(new Error('x'), { [Symbol.for('conclave.error')]: true })
    expect(foreign instanceof ConclaveError).toBe(true)
    expect(new Error('x') instanceof ConclaveError).toBe(false)
    expect((undefined as unknown) instanceof ConclaveError).toBe(false)
  })

  test('is an instance of a subclass only if that subclass created it', () => {
    class OutOfStock extends ConclaveError {}
    const mine = new OutOfStock('conflict', 'none left')
    expect([mine instanceof OutOfStock, mine instanceof ConclaveError]).toEqual([true, true])
    expect(new ConclaveError('conflict', 'none left') instanceof OutOfStock).toBe(false)
  })

  test("contains advice and the server's text", () => {
    const cause = new RpcError(Status.NOT_FOUND, 'etcdserver: requested lease not found')
    const error = ConclaveError.from(cause, 'write')
    expect(error).toMatchObject({ code: 'lease-not-found', outcomeUnknown: false, cause })
    expect(error.message).toMatch(/Grant a new one.*requested lease not found/)
    expect(ConclaveError.from(error)).toBe(error)
  })

  test('gets its code from the text of the etcd error, whatever the gRPC status', () => {
    const odd = new RpcError(Status.UNKNOWN, 'etcdserver: too many requests')
    expect(ConclaveError.from(odd, 'write')).toMatchObject({
      code: 'too-many-requests',
      outcomeUnknown: false,
    })
  })

  test.each([
    [Status.UNAVAILABLE, false, 'outcome-unknown', true],
    [Status.UNAVAILABLE, true, 'unavailable', false],
    [Status.DEADLINE_EXCEEDED, false, 'outcome-unknown', true],
    [Status.DEADLINE_EXCEEDED, true, 'deadline-exceeded', false],
    [Status.CANCELLED, false, 'cancelled', true],
    [Status.CANCELLED, true, 'cancelled', false],
    [Status.INTERNAL, false, 'internal', true],
    [Status.UNKNOWN, false, 'outcome-unknown', true],
    [Status.INVALID_ARGUMENT, false, 'invalid-argument', false],
    [Status.PERMISSION_DENIED, false, 'permission-denied', false],
  ])('of a write with status %d, neverSent %p, is %s', (status, neverSent, code, unknown) => {
    const error = ConclaveError.from(new RpcError(status, 'text', neverSent), 'write')
    expect(error).toMatchObject({ code, outcomeUnknown: unknown })
    expect(ConclaveError.from(new RpcError(status, 'text'), 'read').outcomeUnknown).toBe(false)
  })

  test('can be created from any thrown value', () => {
    const abort = new DOMException('stop', 'AbortError')
    expect(ConclaveError.from(abort)).toMatchObject({ code: 'cancelled', cause: abort })
    expect(ConclaveError.from('text')).toMatchObject({ code: 'internal', cause: 'text' })
  })
})
