/** Tests which ready items a consumer claims at once. */

import { expect, test } from '@jest/globals'
import { type Clock, KeyValue } from '../../client/index.js'
import { QueueKeys } from './keys.js'
import { KnownItems } from './known-items.js'
import { chooseShare } from './shares.js'

const keys = new QueueKeys('q')

function createKeyValue(key: string, record: object, lease = 0n): KeyValue {
  const value = Buffer.from(JSON.stringify(record))
  return new KeyValue({
    key: Buffer.from(key),
    value,
    lease,
    createRevision: 2,
    modRevision: 2,
    version: 1,
  })
}

/** Each consumer is known to have one free slot. Returns the share of the first, which wants three. */
function chooseIds(leases: readonly bigint[]): string[] {
  const known = new KnownItems({ now: () => 0 } as Clock, keys, () => 0)
  const consumers = leases.map((id) => createKeyValue(keys.consumer(id), { slots: 1 }, id))
  const items = ['a', 'b', 'c', 'd'].map((id, place) =>
    createKeyValue(keys.item(id), { priority: 0, place, attempts: 0, bytes: 1 }),
  )
  known.addPage([...consumers, ...items], 2)
  return chooseShare(known, leases[0]!, 3, 0).take.map(({ id }) => id)
}

test('the only consumer takes all that it wants, before the watch shows its capacity', () => {
  expect(chooseIds([26n])).toEqual(['a', 'b', 'c'])
})

test('beside another consumer, it takes only what the known capacities assign to it', () => {
  expect(chooseIds([26n, 27n])).toEqual(['a'])
})
