/** Tests the conversion of etcd's `key` and `range_end` to an interval. */

import { describe, expect, test } from '@jest/globals'
import fc from '../../test/support/fast-check.js'
import { contains, decodeKey, encodeKey, isPoint, toInterval, toPointInterval } from './interval.js'

const bytes = fc.uint8Array({ minLength: 1, maxLength: 4 })
const wire = (key: string, rangeEnd: string) => toInterval(encodeKey(key), encodeKey(rangeEnd))

describe('toInterval', () => {
  test('an empty end means a single key', () => {
    expect(wire('a', '')).toEqual(toPointInterval('a'))
    expect([contains(wire('a', ''), 'a'), contains(wire('a', ''), 'a\0')]).toEqual([true, false])
  })

  test('an end of one zero byte means open-ended', () => {
    expect(wire('a', '\0')).toEqual({ from: 'a', to: undefined })
    expect(contains(wire('a', '\0'), '\xff\xff')).toBe(true)
  })

  test('any other end is the first key after the interval', () => {
    expect(wire('a', 'b')).toEqual({ from: 'a', to: 'b' })
    expect(wire('a', '\0\0')).toEqual({ from: 'a', to: '\0\0' })
  })
})

test('isPoint() is true for a single key only', () => {
  expect(isPoint(toPointInterval('a'))).toBe(true)
  expect(isPoint({ from: 'a', to: 'b' })).toBe(false)
  expect(isPoint({ from: 'a', to: 'a' })).toBe(false)
  expect(isPoint({ from: 'a', to: 'b\0' })).toBe(false)
  expect(isPoint({ from: 'a', to: undefined })).toBe(false)
})

test('keys keep their bytes when converted, and sort in byte order', async () => {
  await fc.assert(
    fc.property(bytes, bytes, bytes, (key, from, to) => {
      expect([...encodeKey(decodeKey(key))]).toEqual([...key])
      const inside = Buffer.compare(key, from) >= 0 && Buffer.compare(key, to) < 0
      expect(contains({ from: decodeKey(from), to: decodeKey(to) }, decodeKey(key))).toBe(inside)
    }),
  )
})
