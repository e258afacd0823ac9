/** Looks up an item in any state, and lists the finished ones. */

import { ConclaveError, type KeyValue } from '../../../client/index.js'
import { locateItems } from '../../queue/lookup/locate.js'
import { toDeadLetter } from '../../queue/manage/dead-letters.js'
import { toFinishedItem } from '../../queue/manage/inspect.js'
import { readInlineValue } from '../../queue/store/item-value.js'
import { getEnding, type QueueKeys } from '../../queue/store/keys.js'
import { parseOutcomeRecord } from '../../queue/store/outcomes.js'
import { toHex } from '../../queue/store/positions.js'
import { parseDeadRecord } from '../../queue/store/records.js'
import { type Listed, passesFilter, type Slice } from '../catalog.js'
import type { Reader } from '../reader.js'
import type { ItemDetails } from '../summaries.js'
import { describeItems, toKeyReader } from './items.js'
import { scanSorted } from './scan.js'
import { readValues, showValue } from './values.js'

/** Returns the item with this id. @throws {ConclaveError} `not-found`. */
export async function readDetails(
  reader: Reader,
  keys: QueueKeys,
  id: string,
): Promise<ItemDetails> {
  const ended = await reader.readMany(
    (['dead', 'done', 'result'] as const).map((folder) => [keys.in(folder, id)]),
  )
  const revision = reader.pastRevision ?? reader.latestRevision
  const { item } = (await locateItems(toKeyReader(reader, revision), keys, [id]))[0]!
  if (item !== undefined) return (await describeItems(reader, keys, [item]))[0]!
  const [dead, done, result] = ended.map(({ kvs }) => kvs[0])
  const record = parseDeadRecord(dead)
  if (record !== undefined) {
    const { diedMs, ...letter } = toDeadLetter(id, record, '')
    const [value] = await readValues(reader, keys, [{ id, record }])
    return { ...letter, ...value, state: 'dead', bytes: record.bytes, endedMs: diedMs }
  }
  const finished = describeFinished(done ?? result)
  if (finished !== undefined) return finished
  throw new ConclaveError(
    'not-found',
    `Found no item '${id}' in the queue '${keys.name}'. It was never enqueued, was deleted, or has finished: only the option keep.done keeps finished items.`,
  )
}

/** Returns a page of finished items. Results can be large, so only those on the page are read. */
export async function listFinished(
  reader: Reader,
  keys: QueueKeys,
  slice: Slice,
): Promise<Listed<ItemDetails>> {
  const { items, next } = await scanSorted(reader, [keys.all('done')], slice, {
    pick: (kv) => (passesFilter(slice, getEnding(kv.keyString)) ? kv : undefined),
    toRank: (kv) => toHex(Number.MAX_SAFE_INTEGER - kv.modRevision) + getEnding(kv.keyString),
    keysOnly: true,
  })
  const found = await reader.readMany(items.map((kv) => [kv.keyString]))
  return { items: found.flatMap(({ kvs }) => describeFinished(kvs[0]) ?? []), next }
}

function describeFinished(kv: KeyValue | undefined): ItemDetails | undefined {
  const outcome = parseOutcomeRecord(kv)
  if (kv === undefined || outcome === undefined || outcome.state === 'dead') return undefined
  return {
    ...toFinishedItem(getEnding(kv.keyString), outcome, ''),
    ...showValue(readInlineValue(outcome)),
  }
}
