/** Lists the dead letters of a queue. */

import { type DeadLetter, toDeadLetter } from '../../queue/manage/dead-letters.js'
import { getEnding, type QueueKeys } from '../../queue/store/keys.js'
import { parseDeadRecord } from '../../queue/store/records.js'
import { type Listed, passesFilter, type Slice } from '../catalog.js'
import type { Reader } from '../reader.js'
import type { ShownValue } from '../summaries.js'
import { scanFolders } from './scan.js'
import { readValues } from './values.js'

/** Returns a page of dead letters, by id. */
export async function listDead(
  reader: Reader,
  keys: QueueKeys,
  slice: Slice,
): Promise<Listed<DeadLetter<string> & ShownValue>> {
  const { items, next } = await scanFolders(reader, [keys.all('dead')], slice, (kv) => {
    const [id, record] = [getEnding(kv.keyString), parseDeadRecord(kv)]
    return passesFilter(slice, id, record?.group, record?.error) ? { id, record } : undefined
  })
  const values = await readValues(reader, keys, items)
  return {
    items: items.map(({ id, record }, i) => ({ ...toDeadLetter(id, record, ''), ...values[i]! })),
    next,
  }
}
