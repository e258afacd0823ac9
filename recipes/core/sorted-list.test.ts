/** A sorted list behaves like a sorted array, across many chunks. */

import { expect, test } from '@jest/globals'
import { SeededRandom } from '../../test/support/random.js'
import { SortedList } from './sorted-list.js'

test.each([1, 2, 3])('stays sorted while it grows and shrinks (seed %i)', (seed) => {
  const random = new SeededRandom(seed)
  const list = new SortedList<number>((a, b) => a - b)
  const model = new Set<number>()
  for (const addChance of [0.9, 0.5, 0.1, 0, 1]) {
    for (let step = 0; step < 20_000; step++) {
      const value = random.between(0, 3_000)
      if (!random.chance(addChance)) {
        list.delete(value)
        model.delete(value)
      } else if (!model.has(value)) {
        list.add(value)
        model.add(value)
      }
    }
    const sorted = [...model].sort((a, b) => a - b)
    expect([[...list], list.toArray(), list.first]).toEqual([sorted, sorted, sorted[0]])
    expect([list.size, ...sorted.map((_, i) => list.at(i))]).toEqual([sorted.length, ...sorted])
    const next = sorted.map((value) => list.find((other) => other > value))
    expect(next).toEqual(sorted.map((_, i) => sorted[i + 1]))
  }
})

test.each([1, 2, 3])('stays sorted if items arrive and leave in runs (seed %i)', (seed) => {
  const random = new SeededRandom(seed)
  const list = new SortedList<number>((a, b) => a - b)
  const model = new Set<number>()
  for (let run = 0; run < 300; run++) {
    const [from, step] = [random.between(0, 3_000), random.between(1, 4)]
    const isAdded = random.chance(0.6)
    for (let value = from; value < from + 700; value += step)
      if (!isAdded) {
        list.delete(value)
        model.delete(value)
      } else if (!model.has(value)) {
        list.add(value)
        model.add(value)
      }
    expect(list.toArray().join()).toBe([...model].sort((a, b) => a - b).join())
  }
})
