/** Tests which nodes can reach each other in each shape of partition. */

import { expect, test } from '@jest/globals'
import { SeededRandom } from '../../support/random.js'
import { drawPartition, type Partition } from './partitions.js'

/** Draws many partitions of a cluster of this size, and returns one of each shape. */
function shapes(size: number): Map<string, Partition> {
  const names = Array.from({ length: size }, (_, i) => `m${i + 1}`)
  const random = new SeededRandom(size)
  const drawn = new Map<string, Partition>()
  for (let i = 0; i < 200; i++) {
    const partition = drawPartition(random, names)
    drawn.set(partition.shape, partition)
  }
  return drawn
}

/** Returns the nodes that each node reaches, including itself. */
function findReachable(size: number, { pairs }: Partition): string[] {
  const names = Array.from({ length: size }, (_, i) => `m${i + 1}`)
  const isCut = (a: string, b: string) =>
    pairs.some(([x, y]) => (x === a && y === b) || (x === b && y === a))
  return names.map((a) => names.filter((b) => a === b || !isCut(a, b)).join())
}

test.each([3, 5, 7])('on a majority ring of %i, each node reaches a different majority', (size) => {
  const reachable = findReachable(size, shapes(size).get('majorityRing')!)
  for (const names of reachable) expect(names.split(',').length * 2).toBeGreaterThan(size)
  // On a ring of three, all nodes reach each other.
  if (size > 3) expect(new Set(reachable).size).toBe(size)
})

test('"isolated" cuts off one node, "halves" splits the cluster in two, and "shattered" cuts all links', () => {
  const five = shapes(5)
  const groups = (shape: string) => new Set(findReachable(5, five.get(shape)!)).size
  const sizes = (shape: string) =>
    findReachable(5, five.get(shape)!)
      .map((names) => names.split(',').length)
      .sort()
  expect(sizes('isolated')).toEqual([1, 4, 4, 4, 4])
  expect(sizes('halves')).toEqual([2, 2, 3, 3, 3])
  expect(groups('halves')).toBe(2)
  expect(sizes('shattered')).toEqual([1, 1, 1, 1, 1])
  expect(sizes('bridge')).toEqual([3, 3, 3, 3, 5])
})

test('a cluster of one has no links to cut', () => {
  for (const { pairs } of shapes(1).values()) expect(pairs).toEqual([])
})
