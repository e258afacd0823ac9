/** Compares `CacheEntries` with a plain map after random changes. */

import { expect, test } from '@jest/globals'
import fc from '../../test/support/fast-check.js'
import { KeyValue } from '../kv/key-value.js'
import { CacheEntries } from './entries.js'

const kvOf = (text: string, modRevision: number) =>
  new KeyValue({
    key: Buffer.from(text, 'latin1'),
    value: new Uint8Array(0),
    createRevision: modRevision,
    modRevision,
    version: 1,
    lease: 0n,
  })

/** Single characters from `\x8c` to `\xc8`. Few keys make most steps hit an existing one. */
const text = fc.integer({ min: 0, max: 60 }).map((n) => String.fromCharCode(200 - n))
const step = fc.oneof(
  { weight: 5, arbitrary: fc.record({ kind: fc.constant('set' as const), text }) },
  { weight: 4, arbitrary: fc.record({ kind: fc.constant('delete' as const), text }) },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant('list' as const), text }) },
)

test('lookups and lists match a sorted map after random changes', async () => {
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 200 }), (steps) => {
      const entries = new CacheEntries()
      const model = new Map<string, KeyValue>()
      const sorted = (from: string, to: string | undefined) =>
        [...model.keys()]
          .filter((key) => key >= from && (to === undefined || key < to))
          .sort()
          .map((key) => model.get(key))
      steps.forEach(({ kind, text }, i) => {
        if (kind === 'set') {
          const kv = kvOf(text, i + 1)
          expect(entries.set(text, kv)).toBe(model.get(text))
          model.set(text, kv)
        } else if (kind === 'delete') {
          expect(entries.delete(text)).toBe(model.get(text))
          model.delete(text)
        } else expect(entries.list(text, undefined)).toEqual(sorted(text, undefined))
        expect(entries.get(text)).toBe(model.get(text))
        expect(entries.size).toBe(model.size)
      })
      expect(entries.list('', undefined)).toEqual(sorted('', undefined))
      expect(entries.list('\xa0', '\xb8')).toEqual(sorted('\xa0', '\xb8'))
    }),
    // Any fixed seed: every run tests the same steps.
  )
})
