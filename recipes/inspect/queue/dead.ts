/** Lists the dead letters of a queue, and counts them by error. */

import { type DeadLetter, toDeadLetter } from '../../queue/manage/dead-letters.js'
import { getEnding, type QueueKeys } from '../../queue/store/keys.js'
import { type DeadRecord, parseDeadRecord } from '../../queue/store/records.js'
import { type Listed, passesFilter, type Slice } from '../catalog.js'
import type { Reader } from '../reader.js'
import type { DeadLetterError, ShownValue } from '../summaries.js'
import { toErrorPattern } from './error-pattern.js'
import { scanFolders, WHOLE_SCAN } from './scan.js'
import { readValues } from './values.js'

/** Returns a page of dead letters, by id; with `pattern`, only those whose error has it. */
export async function listDead(
  reader: Reader,
  keys: QueueKeys,
  slice: Slice,
  pattern?: string,
): Promise<Listed<DeadLetter<string> & ShownValue>> {
  const { items, next } = await scanFolders(reader, [keys.all('dead')], slice, (kv) => {
    const [id, record] = [getEnding(kv.keyString), parseDeadRecord(kv)]
    const error = getError(record)
    if (!hasErrorPattern(record, pattern)) return undefined
    const passes = passesFilter(slice, id, record?.group) || passesErrorFilter(slice, error)
    return passes ? { id, record } : undefined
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
    const record = parseDeadRecord(kv)
    const [error, diedMs] = [getError(record), record?.diedMs ?? 0]
    if (!passesErrorFilter(slice, error)) return
    const pattern = toErrorPattern(error)
    const group = errors.get(pattern) ?? { error, example: error, count: 0, lastMs: 0 }
    errors.set(pattern, {
      error: group.error === error ? error : pattern,
      count: group.count + 1,
      lastMs: Math.max(group.lastMs, diedMs),
      pattern,
      example: diedMs >= group.lastMs ? error : group.example,
    })
  })
  if (next !== undefined) reader.isPartial = true
  const from = Number(slice.after) || 0
  const to = from + slice.limit
  const items = [...errors.values()].sort((a, b) => b.count - a.count).slice(from, to)
  return { items, next: to < errors.size ? String(to) : undefined }
}

/** Whether the error of a letter has this pattern. Every letter passes without one. */
export function hasErrorPattern(
  record: DeadRecord | undefined,
  pattern: string | undefined,
): boolean {
  return pattern === undefined || toErrorPattern(getError(record)) === pattern
}

/** A filter with a placeholder is also compared with the pattern, so a listed error finds its letters. */
function passesErrorFilter(slice: Slice, error: string): boolean {
  const hasPlaceholder = /<[a-z]+>/.test(slice.filter ?? '')
  return passesFilter(slice, error, hasPlaceholder ? toErrorPattern(error) : undefined)
}

function getError(record: DeadRecord | undefined): string {
  return typeof record?.error === 'string' ? record.error : ''
}
