/** Compacting the long history of one key, such as that of a busy lock, in many slices. */

import { expect, test } from '@jest/globals'
import { KeyIndex } from './key-index.js'

const LAST = 40_001
/** The key is put at even revisions, and deleted at odd ones. */
const isPut = (revision: number) => revision % 2 === 0

function createIndex(): KeyIndex {
  const index = new KeyIndex()
  for (let main = 2; main <= LAST; main++) {
    const kv = { key: 'lock', value: new Uint8Array(), lease: 0n, version: 1 }
    index.restore({ ...kv, createRevision: main, modRevision: main }, main, 0, !isPut(main), 10)
  }
  return index
}

test('copies each version only a few times, and removes each put once', () => {
  const index = createIndex()
  const entry = index.get('lock')!
  const removed: number[] = []
  let copied = 0
  for (let main = 101; main <= LAST; main += 100) {
    const before = entry.history
    for (const put of index.compact('lock', { main, sub: 0 }, true)) removed.push(put.main)
    if (entry.history !== before) copied += (entry.history?.length ?? 0) / 2
  }
  expect(copied).toBeLessThan(4 * LAST)
  expect(removed).toEqual(Array.from({ length: (LAST - 1) / 2 }, (_, i) => 2 + 2 * i))
  expect([index.size, index.heapBytes]).toEqual([0, 0])
})

test('leaves the later versions readable after every slice, and frees most of the memory', () => {
  const index = createIndex()
  const entry = index.get('lock')!
  const fullBytes = index.heapBytes
  for (let main = 77; main < LAST - 10; main += 77) {
    index.compact('lock', { main, sub: 0 }, !isPut(main))
    const revisions = [main - 1, main, main + 1, main + 2]
    expect(revisions.map((one) => entry.versionAt(one)?.main)).toEqual(
      revisions.map((one) => (one >= main && isPut(one) ? one : undefined)),
    )
    expect(entry.findChange(1)).toBe(isPut(main) ? main : main + 1)
    expect(index.heapBytes).toBeLessThan(1_000 + (1.34 * fullBytes * (LAST - main)) / LAST)
  }
})
