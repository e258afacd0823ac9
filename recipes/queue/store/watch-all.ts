/** Watches several keys and ranges as one. */

import type { Keyspace, Range, WatchEvent, Watcher } from '../../../client/index.js'

/** A key or range, and what to do with its events. A batch has whole revisions. */
export type Watched = readonly [
  keyOrRange: string | Range,
  onEvents: (events: readonly WatchEvent[]) => void,
  filter?: 'no-put' | 'no-delete',
]

/** Reports the changes after a revision. Rejects when a watch fails, or the signal aborts. */
export async function watchAll(
  client: Keyspace,
  revision: number,
  signal: AbortSignal,
  all: readonly Watched[],
): Promise<void> {
  const watchers: Watcher[] = []
  const follow = async ([keyOrRange, onEvents, filter]: Watched) => {
    const filters = filter ? [filter] : []
    const watcher = client.watch(keyOrRange, { startRevision: revision + 1, filters, signal })
    watchers.push(watcher)
    for await (const { events } of watcher.batches()) if (!signal.aborted) onEvents(events)
  }
  try {
    await Promise.race(all.map(follow))
  } finally {
    for (const watcher of watchers) watcher.close()
  }
}
