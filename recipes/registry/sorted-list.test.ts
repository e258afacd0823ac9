/** The sorted list, against a sorted array. */

import { expect, test } from '@jest/globals'
import { SeededRandom } from '../../test/model/random.js'
import { SortedList } from './sorted-list.js'

test.each([3, 100_000])('stays sorted while it grows and shrinks, with %d keys', (keys) => {
  const random = new SeededRandom(keys)
  const below = (limit: number) => Math.floor(random.next() * limit)
  const list = new SortedList<{ key: number }, number>(({ key }) => key)
  const model: { key: number }[] = []
  for (let step = 0; step < 3_000 || model.length > 0; step++) {
    if (model.length === 0 || random.next() < (step < 3_000 ? 0.8 : 0.2)) {
      model.push({ key: below(keys) })
      list.add(model.at(-1)!)
    } else list.delete(model.splice(below(model.length), 1)[0]!)
    if (step % 100 !== 0) continue
    const sorted = model.toSorted((a, b) => a.key - b.key)
    const [index, key] = [below(model.length), below(keys)]
    expect(list.toArray().every((item, i) => item === sorted[i])).toBe(true)
    expect(list.size).toBe(model.length)
    expect(list.at(index)).toBe(sorted[index])
    expect(list.after(key)).toBe(sorted.find((item) => item.key > key))
  }
  expect(list.toArray()).toEqual([])
})
