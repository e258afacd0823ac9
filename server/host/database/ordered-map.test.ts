/** Compares `OrderedMap` with a sorted Map. */

import { describe, expect, test } from '@jest/globals'
import fc from '../../../test/support/fast-check.js'
import type { KeyRange } from './database.js'
import { OrderedMap, readRange } from './ordered-map.js'

function expected(twin: Map<string, number>, range: KeyRange): [string, number][] {
  const all = [...twin].filter(
    ([key]) => key >= (range.from ?? '') && (range.to === undefined || key < range.to),
  )
  all.sort(([a], [b]) => (a < b ? -1 : 1))
  if (range.reverse) all.reverse()
  return all.slice(0, range.limit ?? all.length)
}

const key = fc.integer({ min: 0, max: 2000 }).map((n) => n.toString(36).padStart(3, '0'))
const range = fc.record(
  { from: key, to: key, reverse: fc.boolean(), limit: fc.nat(300) },
  { requiredKeys: [] },
)

describe('ordered map', () => {
  test('matches a sorted Map after random insertions and deletions', async () => {
    const run = fc.record({
      start: fc.nat(2000),
      step: fc.integer({ min: -9, max: 9 }),
      count: fc.nat(400),
    })
    const step = fc.oneof(
      fc.record({ kind: fc.constant('set' as const), run }),
      fc.record({ kind: fc.constant('delete' as const), run }),
      fc.record({ kind: fc.constant('view' as const), range }),
    )
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 25 }), (steps) => {
        const map = new OrderedMap<number>()
        const twin = new Map<string, number>()
        const views: { seen: Iterable<readonly [string, number]>; was: unknown }[] = []
        for (const [at, action] of steps.entries()) {
          if (action.kind === 'view') {
            views.push({ seen: readRange(map, action.range), was: expected(twin, action.range) })
            continue
          }
          const { start, step, count } = action.run
          for (let i = 0; i < count; i++) {
            const name = (Math.abs(start + i * step) % 2001).toString(36).padStart(3, '0')
            for (const one of [map, twin])
              if (action.kind === 'set') one.set(name, at)
              else one.delete(name)
          }
        }
        expect(map.size).toBe(twin.size)
        expect([...readRange(map)]).toEqual(expected(twin, {}))
        expect([...readRange(map, { reverse: true })]).toEqual(expected(twin, { reverse: true }))
        // Earlier views have not changed.
        for (const view of views) expect([...view.seen]).toEqual(view.was)
      }),
      { numRuns: 150 },
    )
  })
})
