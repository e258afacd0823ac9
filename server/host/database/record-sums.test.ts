/** The checksums of a table, against a model. */

import { expect, test } from '@jest/globals'
import { listSeeds } from '../../../test/support/depth.js'
import { SeededRandom } from '../../../test/support/random.js'
import { KEY_BYTES_MAX } from './key.js'
import { RecordSums, sumRecord } from './record-sums.js'

function expectSame(sums: RecordSums, model: ReadonlyMap<string, number>): void {
  const keys = [...model.keys()].sort()
  const [forward, backward] = [sums.seek(''), sums.seek()]
  const wrong = keys.filter((key, i) => {
    backward.move(-1)
    const isRight =
      sums.get(key) === model.get(key) &&
      sums.get(`${key}\0`) === undefined &&
      forward.compare(key) === 0 &&
      forward.read().join() === `${key},${model.get(key)! >>> 0}` &&
      backward.compare(keys.at(-1 - i)!) === 0
    forward.move(1)
    return !isRight
  })
  const total = [...model.values()].reduce((a, b) => (a + b) | 0, 0)
  expect([wrong, forward.sum, sums.count, sums.total]).toEqual([[], undefined, keys.length, total])
}

test.each(listSeeds(5, 50))('each fork keeps its own entries, with seed %d', (seed) => {
  const random = new SeededRandom(seed)
  const longShare = random.pick([0, 0.02, 0.5])
  const keys = Array.from({ length: 2_000 }, (_, i) =>
    `${i}`.padEnd(random.chance(longShare) ? random.between(500, KEY_BYTES_MAX) : 17, '\xff'),
  )
  const versions: [RecordSums, Map<string, number>][] = [[new RecordSums(), new Map()]]
  for (const deletedShare of [0, 0.3, 0.97, 0.1, 1, 0.5]) {
    const [sums, model] = [versions.at(-1)![0].fork(), new Map(versions.at(-1)![1])]
    versions.push([sums, model])
    for (const key of random.chance(0.5) ? [...keys].sort() : random.shuffle(keys))
      if (random.chance(deletedShare)) {
        sums.delete(key)
        model.delete(key)
      } else {
        model.set(key, random.int(2 ** 32) | 0)
        sums.set(key, model.get(key)!, model.get(key)! >>> 0)
      }
  }
  for (const [sums, model] of versions) expectSame(sums, model)
})

test('the checksum of a record never changes, since files store its sum', () => {
  const empty = [new Uint8Array(), Buffer.from('ab').subarray(1, 1)]
  expect([Buffer.from('value'), ...empty].map((value) => sumRecord('key', value))).toEqual([
    1166378149, 1746258028, 1746258028,
  ])
})
