/** Lists the groups of a queue. Their keys have hashes, so their names come from their items. */

import { locateItems } from '../../queue/lookup/locate.js'
import { getEnding, type QueueKeys } from '../../queue/store/keys.js'
import { hashName } from '../../queue/store/positions.js'
import { parseDeadRecord, parseItemRecord } from '../../queue/store/records.js'
import { countRowsToRead, type Listed, type Slice, toFiltered } from '../catalog.js'
import { skipPrefix, toPosition, toSpan } from '../key-spans.js'
import type { Reader } from '../reader.js'
import type { ItemGroupSummary } from '../summaries.js'
import { toKeyReader } from './items.js'

/** Upper bound on the started items of a group that are checked for being dead letters. */
const CHECKED_ITEMS_MAX = 20

/** Returns a page of groups. A filter that is the whole name of a group finds only that one. */
export async function listGroups(
  reader: Reader,
  keys: QueueKeys,
  slice: Slice,
): Promise<Listed<ItemGroupSummary>> {
  const [exact] = slice.filter ? await describeGroups(reader, keys, [hashName(slice.filter)]) : []
  if (exact !== undefined) return { items: [exact], next: undefined }
  const count = countRowsToRead(slice)
  const lists = await Promise.all(
    (['waiting', 'active'] as const).map((folder) =>
      listHashes(reader, keys.all(folder).prefix, slice.after, count),
    ),
  )
  const hashes = [...new Set(lists.flat())].sort().slice(0, count)
  const rows = (await describeGroups(reader, keys, hashes)).map((group, i) => ({
    group,
    hash: hashes[i]!,
  }))
  const { items, next } = toFiltered(
    rows,
    slice,
    ({ hash }) => hash,
    ({ group }) => group?.name ?? '',
  )
  return { items: items.flatMap(({ group }) => group ?? []), next }
}

/** Returns at least the first `count` hashes in a folder, if it has so many. */
async function listHashes(
  reader: Reader,
  prefix: string,
  after: string | undefined,
  count: number,
): Promise<string[]> {
  const hashes = new Set<string>()
  const [start, end] = toSpan(prefix)
  for (let [last, reads] = [after, 0]; hashes.size < count && reads < count; reads++) {
    const kvs = await reader.scanKeys(
      [last ? skipPrefix(toPosition(prefix + last)) : start, end],
      count,
    )
    for (const { keyString } of kvs) {
      last = keyString.slice(prefix.length).split('/')[0]!
      hashes.add(last)
    }
    if (kvs.length < count) break
  }
  return [...hashes]
}

/** Returns undefined for a group without items. */
async function describeGroups(
  reader: Reader,
  keys: QueueKeys,
  hashes: readonly string[],
): Promise<(ItemGroupSummary | undefined)[]> {
  const revision = reader.pastRevision ?? reader.latestRevision
  const found = await reader.readEach(hashes, (hash) => [
    [{ prefix: keys.in('v2/group', `${hash}/`) }, { limit: 1, revision }],
    [{ prefix: keys.in('active', `${hash}/`) }, { limit: CHECKED_ITEMS_MAX, revision }],
  ])
  const started = found.map(([, active]) => active!.kvs.map((kv) => getEnding(kv.keyString)))
  const dead = await reader.readEach(started, (ids) =>
    ids.map((id) => [keys.in('dead', id), { revision }]),
  )
  const unnamed = started.flatMap(([id], i) => (found[i]![0]!.count === 0 && id) || [])
  const located = await locateItems(toKeyReader(reader, revision), keys, unnamed)
  const records = new Map(located.map(({ item }) => [item?.id, item?.record]))
  return found.map(([waiting, active], i) => {
    const [[first], letters] = [waiting!.kvs, dead[i]!.flatMap(({ kvs }) => kvs)]
    const record = first
      ? parseItemRecord(first)
      : (parseDeadRecord(letters[0]) ?? records.get(started[i]![0]))
    if (record?.group === undefined) return undefined
    const heldBy = letters.map((kv) => getEnding(kv.keyString))
    return {
      name: record.group,
      waiting: waiting!.count,
      active: active!.count - heldBy.length,
      heldBy,
    }
  })
}
