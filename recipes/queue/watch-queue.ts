/** Keeps a consumer's copy of a queue up to date: lists the queue, then watches for changes. */

import { ConclaveError, type Keyspace, type RangeResult } from '../../client/index.js'
import { nextTurn } from '../../client/internal.js'
import { isTransient } from '../core/errors.js'
import { keepWatching } from '../core/retry/read-and-watch.js'
import type { QueueKeys } from './keys.js'
import type { KnownItem } from './known-item.js'
import type { KnownItems } from './known-items.js'

/** Upper bound on the keys under `live/` that a consumer keeps. */
const KEYS_MAX = 500_000
/** Keys per request. For each request, the server counts all keys that are left. */
const PAGE_KEYS = 5_000
/** Keys that are added to the copy in one turn of the event loop. */
const SLICE_KEYS = 1_000

/** Receives the updates. */
export interface QueueWatchListener {
  /** The copy has changed. @param entries changed items; undefined if any item may have changed. */
  readonly onChange: (entries: ReadonlySet<KnownItem> | undefined) => void
  /** The watch ended with an error that is not retried. */
  readonly onFailure: (error: unknown) => void
}

/**
 * Updates `items` until the signal aborts or an error occurs that cannot be retried. That error is
 * passed to `listener.onFailure`. Never rejects.
 */
export async function watchQueue(
  client: Keyspace,
  keys: QueueKeys,
  items: KnownItems,
  listener: QueueWatchListener,
  signal: AbortSignal,
): Promise<void> {
  const pass = async () => {
    await listQueue(client, keys, items, signal)
    listener.onChange(undefined)
    const watcher = client.watch(keys.live, { startRevision: items.revision + 1, signal })
    for await (const { events } of watcher.batches()) listener.onChange(items.apply(events))
  }
  await keepWatching(client, signal, pass, (error) => {
    if (!isTransient(error) || client.closed) listener.onFailure(error)
    return isTransient(error)
  })
}

async function listQueue(
  client: Keyspace,
  keys: QueueKeys,
  items: KnownItems,
  signal: AbortSignal,
): Promise<void> {
  items.clear()
  const pages = client.kv.pages(keys.live, { signal, pageSize: PAGE_KEYS })
  try {
    for (let page = await pages.next(); !page.done; ) {
      const { count } = page.value
      if (count > KEYS_MAX)
        throw new ConclaveError(
          'too-many-keys',
          `The queue '${keys.name}' has ${count} keys; consumers support at most ${KEYS_MAX}. Remove items, and set lengthMax on the producers.`,
        )
      // The server reads the next page while this one is added.
      const next = pages.next()
      next.catch(() => {})
      await addInSlices(client, items, page.value)
      page = await next
    }
  } finally {
    await pages.return()
  }
  items.isSynced = true
}

async function addInSlices(client: Keyspace, items: KnownItems, page: RangeResult): Promise<void> {
  const { kvs, count, revision } = page
  for (let from = 0; from === 0 || from < kvs.length; from += SLICE_KEYS) {
    if (count > SLICE_KEYS) await nextTurn(client.clock)
    items.addPage(kvs.slice(from, from + SLICE_KEYS), revision)
  }
}
