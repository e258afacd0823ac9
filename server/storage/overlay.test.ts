/** Overlays return uncommitted writes in key order. */

import { describe, expect, test } from '@jest/globals'
import fc from '../../test/support/fast-check.js'
import { Overlay } from './overlay.js'

const write = fc.record({
  key: fc.constantFrom('a', 'b', 'c', 'd', 'e'),
  value: fc.option(fc.uint8Array({ maxLength: 3 })),
})

describe('an overlay', () => {
  test('returns the last write to each key, in key order, even if a range was read between writes', async () => {
    await fc.assert(
      fc.property(fc.array(write), fc.nat(20), (writes, readAt) => {
        const overlay = new Overlay()
        const last = new Map<string, Uint8Array | null>()
        for (const [i, { key, value }] of writes.entries()) {
          if (i === readAt) [...(overlay.table('t')?.entries({}) ?? [])]
          overlay.set('t', key, value)
          last.set(key, value)
          for (const read of 'abcde') expect(overlay.get('t', read)).toBe(last.get(read))
        }
        const expected = [...last].sort(([a], [b]) => (a < b ? -1 : 1))
        const batch = overlay.toBatch().map(({ key, value }) => [key, value ?? null])
        expect(batch).toEqual(expected)
        expect([...(overlay.table('t')?.entries({}) ?? [])]).toEqual(expected)
        expect(overlay.writes).toBe(last.size)
      }),
    )
  })

  test.each([100, 30_000])('finds and splits %d writes that arrive in key order', (count) => {
    const overlay = new Overlay()
    const keys = Array.from({ length: count }, (_, i) => String(100_000 + i))
    for (const key of keys) overlay.set('t', key, Buffer.from(key))
    expect(keys.map((key) => String(overlay.get('t', key)))).toEqual(keys)
    const parts = [overlay.split('t', 40)!, overlay]
    expect(parts.flatMap((part) => part.toBatch().map(({ key }) => key))).toEqual(keys)
  })
})
