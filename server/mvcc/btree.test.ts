/** Tests the B+ tree against a sorted array. */

import { describe, expect, test } from '@jest/globals'
import fc from '../../test/support/fast-check.js'
import { BTree } from './btree.js'

interface Item {
  readonly key: string
  weight: number
  readonly storedBytes: number
  readonly createdAt: number
  readonly changedAt: number
  weightAt(): number
}

/** Past weights are tested in past-count.test.ts. */
const NO_PAST = { storedBytes: 0, createdAt: 0, changedAt: 0, weightAt: () => 0 }
const NOW = { first: Infinity, last: Infinity }

class SortedArray {
  items: Item[] = []
  get = (key: string) => this.items.find((item) => item.key === key)
  insert(item: Item) {
    this.items.push(item)
    this.items.sort((a, b) => (a.key < b.key ? -1 : 1))
  }
  remove(key: string) {
    this.items = this.items.filter((item) => item.key !== key)
  }
  between = (from: string, to: string | undefined) =>
    this.items.filter(({ key }) => key >= from && (to === undefined || key < to))
}

function scanned(tree: BTree<Item>, from: string, to: string | undefined, max = Infinity) {
  const keys: string[] = []
  tree.scan(from, to, ({ key }) => keys.push(key) < max, NOW)
  return keys
}

const sum = (items: readonly Item[]) => items.reduce((total, { weight }) => total + weight, 0)

describe('BTree', () => {
  test('behaves like a sorted array while it grows and shrinks', async () => {
    const key = fc.integer({ min: 0, max: 3000 }).map((n) => n.toString(36))
    const step = fc.record({
      kind: fc.constantFrom('insert', 'insert', 'remove', 'weigh'),
      key,
      count: fc.integer({ min: 1, max: 300 }),
      weight: fc.integer({ min: 0, max: 2 }),
    })
    const end = fc.option(key, { nil: undefined })
    const steps = fc.array(step, { maxLength: 40 })
    await fc.assert(
      fc.property(steps, key, end, (steps, from, to) => {
        const tree = new BTree<Item>()
        const expected = new SortedArray()
        for (const { kind, key, count, weight } of steps) {
          for (let i = 0; i < count; i++) {
            // Use runs of either ascending or scattered keys.
            const at = `${key}${(weight === 1 ? i : (i * 7919) % 997).toString(36)}`
            const item = expected.get(at)
            if (kind === 'insert' && !item) {
              expected.insert({ key: at, weight, ...NO_PAST })
              tree.insert(expected.get(at)!, 1)
            } else if (kind === 'remove') {
              expect(tree.remove(at)).toBe(item !== undefined)
              expected.remove(at)
            } else if (kind === 'weigh' && item) {
              tree.addWeight(at, weight - item.weight, 1)
              item.weight = weight
            }
          }
        }
        expect(tree.size).toBe(expected.items.length)
        expect(tree.weight).toBe(sum(expected.items))
        const between = expected.between(from, to)
        expect(tree.weightOf(from, to)).toBe(sum(between))
        expect(scanned(tree, from, to)).toEqual(
          between.filter(({ weight }) => weight > 0).map(({ key }) => key),
        )
        for (const item of expected.items) expect(tree.get(item.key)).toBe(item)
        expect(tree.get(`${from} `)).toBeUndefined()
      }),
      { numRuns: 60 },
    )
  })

  test('finds and weighs neighbors across the bounds of leaves and branches', () => {
    const tree = new BTree<Item>()
    const items = Array.from({ length: 10_000 }, (_, i) => ({
      key: String(10_000 + i),
      weight: 1,
      ...NO_PAST,
    }))
    for (const item of items) tree.insert(item, 1)
    for (const item of [...items, ...[...items].reverse()]) {
      tree.get(item.key)!.weight++
      tree.addWeight(item.key, 1, 2)
    }
    expect(items.filter(({ key }, i) => tree.weightOf('', key) !== 3 * i)).toEqual([])
  })

  test('does not look at long runs of items without weight', () => {
    const tree = new BTree<Item>()
    const weights = new Map<string, number>()
    let looks = 0
    for (let i = 10_000; i < 30_000; i++) {
      const key = String(i)
      weights.set(key, i % 9_000 === 0 ? 1 : 0)
      const item = {
        ...NO_PAST,
        key,
        get weight() {
          looks++
          return weights.get(key)!
        },
      }
      tree.insert(item, 1)
    }
    looks = 0
    expect(scanned(tree, '', undefined)).toEqual(['18000', '27000'])
    weights.set('18000', 0).set('27000', 0)
    tree.recomputeLoweredWeights('18000', '27000', 2)
    expect(tree.scan('', undefined, () => true, { first: 1, last: 1 })).toBeLessThanOrEqual(2)
    expect(tree.weight).toBe(0)
    expect(looks).toBeLessThan(500)
  })

  test('can be emptied and refilled', () => {
    const tree = new BTree<Item>()
    const keys = Array.from({ length: 20_000 }, (_, i) => String((i * 7919) % 20_000))
    for (const key of keys) tree.insert({ key, weight: 1, ...NO_PAST }, 1)
    expect(tree.weightOf('', undefined)).toBe(20_000)
    for (const key of keys.reverse()) tree.remove(key)
    expect([tree.size, tree.weight, scanned(tree, '', undefined)]).toEqual([0, 0, []])
    tree.insert({ key: 'a', weight: 1, ...NO_PAST }, 1)
    expect(scanned(tree, '', undefined)).toEqual(['a'])
  })

  test('treats an interval that ends before its start as empty', () => {
    const tree = new BTree<Item>()
    for (const key of ['a', 'b', 'c']) tree.insert({ key, weight: 1, ...NO_PAST }, 1)
    expect([tree.weightOf('b', 'b'), tree.weightOf('c', 'a')]).toEqual([0, 0])
    expect([...scanned(tree, 'b', 'b'), ...scanned(tree, 'c', 'a')]).toEqual([])
  })

  test('stops a scan when `visit` returns false', () => {
    const tree = new BTree<Item>()
    for (const key of ['a', 'b', 'c', 'd']) tree.insert({ key, weight: 1, ...NO_PAST }, 1)
    expect(scanned(tree, 'b', undefined, 2)).toEqual(['b', 'c'])
  })

  test('rejects duplicate keys', () => {
    const tree = new BTree<Item>()
    tree.insert({ key: 'a', weight: 1, ...NO_PAST }, 1)
    expect(() => tree.insert({ key: 'a', weight: 1, ...NO_PAST }, 1)).toThrow('Duplicate key')
  })
})
