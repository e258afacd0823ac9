/** Moves items back into the legacy keys, in their order. It can be repeated after a failure. */

import {
  ConclaveError,
  compare,
  type Keyspace,
  type KeyValue,
  type Op,
  op,
} from '../../../client/index.js'
import { SortedList } from '../../core/sorted-list.js'
import { runRequests } from '../../core/waiting/run-requests.js'
import type { WaitContext } from '../../core/waiting/wait-context.js'
import { withRemainingDelay } from '../store/delays.js'
import { retryRequest } from '../store/guarded.js'
import { hasInlineValue } from '../store/item-value.js'
import { changeAll, toBatches } from '../store/key-batches.js'
import { getEnding, type QueueKeys } from '../store/keys.js'
import { createGroupCleanUp, createRecordDeletions, getActiveKey } from '../store/moves.js'
import {
  type DeadRecord,
  encodeRecord,
  type ItemRecord,
  parseDeadRecord,
} from '../store/records.js'
import { getCount, hasSucceeded } from '../store/responses.js'
import { compareAges, isUnchanged, parseItem, type StoredItem } from '../store/stored-item.js'
import {
  createImportOp,
  createLegacyPutOps,
  createValueDeletion,
  LegacyKeys,
  parseLegacyItem,
} from './layout.js'

/** Legacy consumers list their queue, and cannot start on many more items. */
const LEGACY_ITEMS_MAX = 450_000
const BATCH_ITEMS = 31

/** Chooses items and dead letters by their records. */
export type ItemFilter = (record: Pick<ItemRecord, 'group' | 'terms'>) => boolean

/** Result of moving the items of a queue to the keys of version 0.2. */
export interface RollbackReport {
  readonly moved: number
  /** Items that stay where only this version finds them. */
  readonly left: number
}

/**
 * Moves the chosen items, which lose their groups.
 *
 * @param sortsAll whether younger items in the legacy keys move behind them. Legacy consumers sort
 *   by the creation of keys, so these items go to today's keys and back.
 * @throws {ConclaveError} `failed-precondition`: a consumer of this version runs; `too-many-keys`.
 */
export function exportItems(
  client: Keyspace,
  keys: QueueKeys,
  isChosen: ItemFilter,
  { sortsAll = false },
): Promise<RollbackReport> {
  const info = { label: `the rollback of the queue '${keys.name}'` }
  return runRequests(client, info, {}, async (waiting) => {
    const commit = async (ops: readonly Op[]) => {
      const txn = client
        .txn()
        .if(compare(keys.all('status/worker')).missing())
        .then(...ops)
      const result = await retryRequest(waiting, () => txn.commit({ signal: waiting.signal }))
      if (result.succeeded) return result.responses
      const text = `The queue '${keys.name}' has consumers of this version, which would take its items back. Stop them first.`
      throw new ConclaveError('failed-precondition', text)
    }
    const ranges = [keys.all('v2'), new LegacyKeys(keys).items]
    const counts = ranges.map((range) => op.get(range, { countOnly: true }))
    const [before = 0, legacy = 0] = (await commit(counts)).map(getCount)
    if (before > 0 && before + legacy > LEGACY_ITEMS_MAX) {
      const text = `The queue '${keys.name}' has ${before + legacy} items; version 0.2 supports ${LEGACY_ITEMS_MAX}. Let consumers work off the rest first.`
      throw new ConclaveError('too-many-keys', text)
    }
    const items = await listChosen(client, keys, isChosen, waiting)
    const oldest = items.reduce((min, { revision }) => Math.min(min, revision), Infinity)
    const importYounger = async (kvs: readonly KeyValue[]) => {
      const ops = kvs
        .flatMap((kv) => parseLegacyItem(kv) ?? [])
        .filter(
          ({ revision, record }) => revision > oldest && !record.wasExported && isChosen(record),
        )
        .map((item) => createImportOp(keys, item, withRemainingDelay(client, item.record)))
      let count = 0
      for (const batch of toBatches(ops, BATCH_ITEMS))
        count += (await commit(batch)).filter(hasSucceeded).length
      return count
    }
    const isMixed = sortsAll && items.length > 0 && legacy > 0
    const importedCount = isMixed
      ? await changeAll(client, new LegacyKeys(keys).items, waiting, importYounger)
      : 0
    const all = isMixed ? await listChosen(client, keys, isChosen, waiting) : items
    for (const batch of toBatches(all, BATCH_ITEMS))
      await commit(batch.map((item, place) => createExportOp(client, keys, item, place)))
    await changeAll(client, keys.all('dead'), waiting, async (kvs) => {
      const ops = kvs.flatMap((kv) => {
        const letter = parseDeadRecord(kv)
        return letter?.layout && isChosen(letter) ? createLetterOp(keys, kv, letter) : []
      })
      for (const batch of toBatches(ops, BATCH_ITEMS)) await commit(batch)
      return ops.length
    })
    const left = getCount((await commit(counts))[0])
    if (before > 0 && left === 0) await commit([createGroupCleanUp(keys)])
    return { moved: Math.max(0, before + importedCount - left), left }
  })
}

/** Returns the chosen items in today's keys, in the order in which they are to be written. */
async function listChosen(
  client: Keyspace,
  keys: QueueKeys,
  isChosen: ItemFilter,
  waiting: WaitContext,
): Promise<StoredItem[]> {
  // The active item of a group has a later revision than those behind it.
  const isBehind = ({ folder }: StoredItem) => Number(folder === 'group')
  const items = new SortedList<StoredItem>((a, b) => isBehind(a) - isBehind(b) || compareAges(a, b))
  await changeAll(client, keys.all('v2'), waiting, async (kvs) => {
    for (const item of kvs.flatMap((kv) => parseItem(keys, kv) ?? []))
      if (isChosen(item.record)) items.add(item)
    return 0
  })
  return items.toArray()
}

/** Moves one item, if it is unchanged. @param place order within the transaction. */
export function createExportOp(
  client: Keyspace,
  keys: QueueKeys,
  item: StoredItem,
  place: number,
): Op {
  const { id, record } = item
  if (record.isCancelled) {
    const success = createRecordDeletions(keys, item)
    if (!hasInlineValue(record)) success.push(createValueDeletion(keys, item))
    return op.txn({ compare: [isUnchanged(item)], success })
  }
  const {
    group,
    worker: _worker,
    isReplaced: _replaced,
    ...rest
  } = withRemainingDelay(client, record)
  const own = [
    item.key,
    keys.in('at', id),
    ...(group === undefined ? [] : [getActiveKey(keys, group, id)]),
  ]
  // If a legacy producer has written the id again, that item replaces this one.
  const put = op.txn({
    compare: [compare(new LegacyKeys(keys).item(id)).missing()],
    success: createLegacyPutOps(keys, id, { ...rest, place, wasExported: true }),
  })
  return op.txn({
    compare: [isUnchanged(item)],
    success: [...own.map((key) => op.delete(key)), put],
  })
}

/** Makes a dead letter return to the legacy keys when it is requeued. */
function createLetterOp(
  keys: QueueKeys,
  { keyString: key, modRevision }: KeyValue,
  letter: DeadRecord,
): Op {
  const { layout: _layout, terms: _terms, group, ...rest } = letter
  const success: Op[] = [op.put(key, encodeRecord(rest))]
  if (group !== undefined) success.push(op.delete(getActiveKey(keys, group, getEnding(key))))
  return op.txn({ compare: [isUnchanged({ key, modRevision })], success })
}
