/** Tests reads at a fixed revision. */

import { expect, test } from '@jest/globals'
import { compare, op, put, range, txn } from '../../test/support/model/requests.js'
import { MachineBed } from '../../test/support/state/machine-bed.js'
import { readTxn } from '../state/kv/txn.js'
import { executeRange } from './range-query.js'
import { storeAt } from './store-at.js'

test('ranges and transactions see the state at that revision and no later changes', async () => {
  const bed = await MachineBed.founded(1)
  bed.ok({ put: put('a', '1') })
  const view = storeAt(bed.machine.store, bed.machine.store.revision)
  bed.ok({ put: put('a', '2') })
  bed.ok({ put: put('b', '1') })
  const all = executeRange(view, range('a', 'c'))
  expect(all.kvs.map(({ key, version }) => [key, version])).toEqual([['a', 1]])
  expect(executeRange(view, range('a', 'c', { countOnly: true })).count).toBe(1)
  const read = readTxn(view, txn([compare('a', { version: 1 })], [op.range('a', 'c')]))
  expect(read).toMatchObject({ header: { revision: 2 }, succeeded: true })
  expect(read.responses?.[0]?.responseRange?.count).toBe(1)
  const future = range('a', 'c', { revision: 3 })
  expect(() => executeRange(view, future)).toThrow('future revision')
  expect(() => readTxn(view, txn([], [op.range('a', 'c', { revision: 3 })]))).toThrow('future')
  bed.ok({ compaction: { revision: 4, physical: false } })
  expect(() => executeRange(view, range('a', 'c'))).toThrow('compacted')
})
