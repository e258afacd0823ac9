/** Walks over the items or dead letters of a queue, to change each of them. */

import type { Keyspace, KeyValue, RangeResult } from '../../../client/index.js'
import type { WaitContext } from '../../core/waiting/wait-context.js'
import { retryRequest } from './guarded.js'

const PAGE_KEYS = 1_000
/** Keys per batch. Each needs a nested transaction, and etcd allows 128 operations. */
export const BATCH_KEYS = 100

/** Returns the range of the keys with a prefix that ends in `/`, after one of them if given. */
export function toRangeAfter({ prefix }: { readonly prefix: string }, key: string | undefined) {
  return { from: key === undefined ? prefix : `${key}\0`, to: `${prefix.slice(0, -1)}0` }
}

/** Splits a list into lists of at most `size`. */
export function* toBatches<T>(all: readonly T[], size: number): Generator<T[]> {
  for (let i = 0; i < all.length; i += size) yield all.slice(i, i + size)
}

/** Reads a folder in pages, each at the latest revision, so that no compaction interrupts it. */
export async function* readPages(
  client: Keyspace,
  range: { readonly prefix: string },
  waiting: WaitContext,
  { limit = PAGE_KEYS, keysOnly = false },
): AsyncGenerator<RangeResult> {
  for (let after: string | undefined; ;) {
    const options = { limit, keysOnly, signal: waiting.signal }
    const page = await retryRequest(waiting, () =>
      client.kv.getAll(toRangeAfter(range, after), options),
    )
    yield page
    if (!page.more) return
    after = page.kvs.at(-1)!.keyString
  }
}

/**
 * Calls `change` for batches of the keys that exist now, one batch at a time.
 *
 * @param change returns the number of keys that it has changed.
 * @param options.getRevision returns since when the contents of a key have existed.
 * @returns the sum of these numbers.
 */
export async function changeAll(
  client: Keyspace,
  range: { readonly prefix: string },
  waiting: WaitContext,
  change: (kvs: readonly KeyValue[], startRevision: number) => Promise<number>,
  { getRevision = (kv: KeyValue) => kv.createRevision, keysOnly = false } = {},
): Promise<number> {
  let count = 0
  let startRevision: number | undefined
  for await (const { kvs, revision } of readPages(client, range, waiting, { keysOnly })) {
    startRevision ??= revision
    const older = kvs.filter((kv) => getRevision(kv) <= startRevision!)
    for (const batch of toBatches(older, BATCH_KEYS)) count += await change(batch, startRevision)
  }
  return count
}
