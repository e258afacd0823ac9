/** Tests stores that are opened with an index that was built from a snapshot. */

import { expect, test } from '@jest/globals'
import { del, put } from '../../test/support/model/requests.js'
import { MachineBed } from '../../test/support/state/machine-bed.js'
import { IndexBuilder } from './index-builder.js'
import { encodeRecord, KV_TABLE } from './kv-record.js'
import { revisionKey } from './revision.js'
import { Store } from './store.js'

const ALL = { from: '', to: undefined }

test.each([false, true])(
  'has the same history; with an unfinished entry: %s',
  async (isUnfinished) => {
    const bed = await MachineBed.open()
    for (const key of ['a', 'b', 'a', 'c']) bed.ok({ put: put(key, key) })
    bed.ok({ deleteRange: del('b') })
    const { backend, clock, machine } = bed
    const readAll = (store: Store) =>
      [2, 3, 4, 5, 6, 0].map((revision) => store.range(ALL, { revision, keysOnly: true }))
    const expected = readAll(machine.store)
    const kv = { ...machine.store.get('a')!, modRevision: 7 }
    if (isUnfinished) backend.put(KV_TABLE, revisionKey(7, 0), encodeRecord(kv))
    const builder = new IndexBuilder()
    for (const [key, record] of backend.entries(KV_TABLE)) builder.add(key, record)
    expect(readAll(await Store.open(backend, { clock }, builder))).toEqual(expected)
  },
)
