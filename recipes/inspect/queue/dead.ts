/** Lists the dead letters of a queue, and counts them by error. */

import { type DeadLetter, toDeadLetter } from '../../queue/manage/dead-letters.js'
import { getEnding, type QueueKeys } from '../../queue/store/keys.js'
import { parseDeadRecord } from '../../queue/store/records.js'
import { type Listed, passesFilter, type Slice } from '../catalog.js'
import type { Reader } from '../reader.js'
import type { DeadLetterError, ShownValue } from '../summaries.js'
import { scanFolders, WHOLE_SCAN } from './scan.js'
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

/** Returns a page of the errors of the first dead letters, the most frequent first. */
export async function listDeadErrors(
  reader: Reader,
  keys: QueueKeys,
  slice: Slice,
): Promise<Listed<DeadLetterError>> {
  const errors = new Map<string, DeadLetterError>()
  const { next } = await scanFolders(reader, [keys.all('dead')], WHOLE_SCAN, (kv) => {
    const { error = '', diedMs = 0 } = parseDeadRecord(kv) ?? {}
    const { count = 0, lastMs = 0 } = errors.get(error) ?? {}
    if (passesFilter(slice, error))
      errors.set(error, { error, count: count + 1, lastMs: Math.max(lastMs, diedMs) })
  })
  if (next !== undefined) reader.isPartial = true
  const from = Number(slice.after) || 0
  const to = from + slice.limit
  const items = [...errors.values()].sort((a, b) => b.count - a.count).slice(from, to)
  return { items, next: to < errors.size ? String(to) : undefined }
}
