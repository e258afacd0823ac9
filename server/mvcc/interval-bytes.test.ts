/** The size of an interval stays exact while the tree splits and merges its nodes. */

import { expect, test } from '@jest/globals'
import { SeededRandom } from '../../test/support/random.js'
import { estimateStoredBytes, KeyIndex } from './key-index.js'

test('an interval has the bytes of its live keys', () => {
  const [index, sizes, random] = [new KeyIndex(), new Map<string, number>(), new SeededRandom(1)]
  const draw = () => Math.floor(8_000 * random.next())
  let main = 1
  for (const putShare of [1, 0.8, 0.5, 0.1, 0, 0, 0.9]) {
    for (let i = 0; i < 8_000; i++) {
      const [key, bytes] = [`${draw()}`, draw()]
      if (random.next() < putShare) {
        index.setRecordBytes(index.put(index.get(key), key, ++main, 0, 0n), bytes)
        sizes.set(key, estimateStoredBytes(bytes))
      } else if (sizes.delete(key)) {
        index.deleteRun([index.get(key)!], ++main, 0)
        index.compact(key, { main, sub: 0 }, true)
      }
    }
    for (const to of ['3', '55', '79', undefined]) {
      const from = `${draw()}`
      const inside = [...sizes].filter(([key]) => key >= from && key < (to ?? '~'))
      const bytes = inside.reduce((sum, [, size]) => sum + size, 0)
      expect(index.estimateLive({ from, to })).toEqual({ count: inside.length, bytes })
    }
  }
})
