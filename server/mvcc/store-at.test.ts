/** Tests reads at a fixed revision. */

import { expect, test } from '@jest/globals'
import { compare, op, put, range, txn } from '../../test/model/requests.js'
import { MachineBed } from '../../test/state/machine-bed.js'
import { readTxnSteps } from '../state/txn.js'
import { executeRange } from './range-query.js'
import { runAtOnce } from './steps.js'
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
  const request = txn([compare('a', { version: 1 })], [op.range('a', 'c')])
  const read = runAtOnce(readTxnSteps(view, request, 1))
  expect(read).toMatchObject({ header: { revision: 2 }, succeeded: true })
  expect(read.responses?.[0]?.responseRange?.count).toBe(1)
  const future = range('a', 'c', { revision: 3 })
  expect(() => executeRange(view, future)).toThrow('future revision')
  const futureTxn = txn([], [op.range('a', 'c', { revision: 3 })])
  expect(() => runAtOnce(readTxnSteps(view, futureTxn, 1))).toThrow('future')
  bed.ok({ compaction: { revision: 4, physical: false } })
  expect(() => executeRange(view, range('a', 'c'))).toThrow('compacted')
})
