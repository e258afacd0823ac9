/** Lists the ready, delayed and claimed items of a queue. */

import type { KeyValue } from '../../../client/index.js'
import { compareStrings } from '../../core/sorted-list.js'
import { toWaitingItem } from '../../queue/manage/inspect.js'
import type { Prefix, QueueKeys } from '../../queue/store/keys.js'
import { listItemRanges, parseAnyItem } from '../../queue/store/locate.js'
import { parseWorkerReport } from '../../queue/store/messages.js'
import { fromJsonValue, type JsonValue } from '../../queue/store/outcomes.js'
import { toHex } from '../../queue/store/positions.js'
import { parseRecord } from '../../queue/store/records.js'
import type { StoredItem } from '../../queue/store/stored-item.js'
import { describeReleasedClaim, ReleasedKeys } from '../../queue/upgrade/released-keys.js'
import { type Listed, passesFilter, type Slice, toListed } from '../catalog.js'
import { COUNT, type Read, type Reader } from '../reader.js'
import type { QueuedItem } from '../summaries.js'
import { SCANNED_KEYS_MAX, scanFolders } from './scan.js'
import { readValues } from './values.js'

/** Longer queues are read in key order. */
export const SORTED_ITEMS_MAX = SCANNED_KEYS_MAX

/** Returns the folders with items, those that run sooner first. */
export function listFolders(keys: QueueKeys): Prefix[] {
  const own = (['held', 'turn', 'ready', 'later', 'group'] as const).map((one) =>
    keys.all(`v2/${one}`),
  )
  return [new ReleasedKeys(keys).items, ...own]
}

/** Returns a page of items. */
export async function listItems(
  reader: Reader,
  keys: QueueKeys,
  slice: Slice,
): Promise<Listed<QueuedItem>> {
  const { items, next } = await findItems(reader, keys, slice)
  return { items: await describeItems(reader, keys, items), next }
}

/** Adds the state, the holder, the progress and the value to each item. */
export async function describeItems(
  reader: Reader,
  keys: QueueKeys,
  items: readonly StoredItem[],
): Promise<QueuedItem[]> {
  const toClaimReads = ({ id, folder, record }: StoredItem): Read[] => {
    if (folder === 'released') return [[new ReleasedKeys(keys).claim(id)]]
    return folder === 'held'
      ? [[keys.in('status/worker', `${record.worker}`)], [keys.in('progress', id)]]
      : []
  }
  const [claims, values, getEnqueuedMs, nowMs] = await Promise.all([
    reader.readEach(items, toClaimReads),
    readValues(reader, keys, items),
    readEnqueuedTimes(reader, items),
    reader.readNowMs(),
  ])
  return items.map((item, i) => {
    const { id, folder, record } = item
    const [claim, progress] = claims[i]!.map(({ kvs }) => kvs[0])
    const { json, problem } = parseRecord<JsonValue>(progress, []) ?? {}
    return {
      ...toWaitingItem(id, record),
      ...(claim && { attempts: record.attempts }),
      state: claim ? 'inflight' : (record.dueMs ?? 0) > nowMs ? 'delayed' : 'ready',
      enqueuedMs: getEnqueuedMs(item),
      owner: (folder === 'released' ? describeReleasedClaim : parseWorkerReport)(claim)?.owner,
      ...values[i]!,
      ...(folder === 'group' && { waitsForGroup: true }),
      ...(record.isCancelled && { isCancelled: true }),
      ...(json !== undefined && { progress: fromJsonValue({ json }) }),
      ...(problem !== undefined && { problem }),
    }
  })
}

/** Returns a function that tells when one of the items was enqueued. Older records lack the time. */
export async function readEnqueuedTimes(reader: Reader, items: readonly StoredItem[]) {
  const untimed = items.filter(({ record }) => record.atMs === undefined)
  const times = await reader.readTimes(untimed.map(({ revision }) => revision))
  // Ages would count from the present.
  const isUnknown = (await reader.findNowMs()) === undefined
  return ({ record, revision }: StoredItem) =>
    isUnknown ? undefined : (record.atMs ?? times.get(revision))
}

/** A cursor is `/<key>` in key order, and otherwise that of {@link toAgeCursor}. */
async function findItems(
  reader: Reader,
  keys: QueueKeys,
  slice: Slice,
): Promise<Listed<StoredItem>> {
  const { limit, after = '' } = slice
  const pick = (kv: KeyValue) => {
    const item = parseAnyItem(keys, kv)
    const { group, error, text } = item?.record ?? {}
    return passesFilter(slice, item?.id, group, error, text) ? item : undefined
  }
  const ranges = listItemRanges(keys)
  const counts = after ? [] : await reader.readMany(ranges.map((range) => [range, COUNT]))
  if (
    after.startsWith('/') ||
    counts.reduce((sum, { count }) => sum + count, 0) > SORTED_ITEMS_MAX
  ) {
    const page = await scanFolders(
      reader,
      listFolders(keys),
      { limit, after: after.slice(1) },
      pick,
    )
    return { ...page, next: page.next && `/${page.next}` }
  }
  // A move gives an item a new key, so a member cannot sort by age.
  const all = await scanFolders(
    reader,
    ranges,
    { limit: SORTED_ITEMS_MAX, after: undefined },
    (kv) => {
      const item = pick(kv)
      return item && { item, cursor: toAgeCursor(item) }
    },
  )
  if (all.next !== undefined) reader.isPartial = true
  const rest = all.items
    .filter(({ cursor }) => cursor > after)
    .sort((a, b) => compareStrings(a.cursor, b.cursor))
  return toListed(
    rest.map(({ item }) => item),
    limit,
    toAgeCursor,
  )
}

/** An item that has its group's turn has a later revision than those behind it, so they come last. */
function toAgeCursor({ folder, revision, record, id }: StoredItem): string {
  return `${Number(folder === 'group')}${toHex(revision)}${toHex(record.place, 4)}${id}`
}
