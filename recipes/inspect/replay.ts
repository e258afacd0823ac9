/** Reads the past changes under a prefix. Only a watch can find keys that no longer exist. */

import type { WatchEvent } from '../../client/index.js'
import { getRunningClock, sleep } from '../../client/internal.js'
import { hasCode } from '../core/errors.js'
import { findFirstKept } from './kept-history.js'
import type { Reader } from './reader.js'

const REPLAY_MS_MAX = 3_000
/** etcd sends past events every 100 ms, and 3.4 reports progress before it has sent them all. */
const ETCD_QUIET_MS = 250
const QUIET_MS = 10

/** Returns the first revision from `revision` on that has not been compacted. */
export function skipCompacted(reader: Reader, prefix: string, revision: number): Promise<number> {
  return findFirstKept(Math.max(1, revision), reader.revision, (one) =>
    reader.read(prefix, { revision: one }),
  )
}

/**
 * Passes the events after the revision `from`, up to the reader's revision, to `visit`, one
 * revision at a time, until it returns false. Sets `isPartial` if that takes too long.
 *
 * @returns whether it has passed them all.
 */
export async function replay(
  reader: Reader,
  prefix: string,
  from: number,
  visit: (events: readonly WatchEvent[], revision: number) => boolean,
): Promise<boolean> {
  const { client, request, revision: to } = reader
  if (from >= to) return true
  const quietMs = (await reader.readTimes([to])).get(to) === undefined ? ETCD_QUIET_MS : QUIET_MS
  const ended = new AbortController()
  const signal = AbortSignal.any([ended.signal, request.signal ?? ended.signal])
  // A server reports no progress on a stream with a watch from a future revision, as recipes have.
  // `requireLeader: false` selects the client's other stream.
  const watcher = client.watch(
    { prefix },
    { startRevision: from + 1, signal, requireLeader: false },
  )
  const timer = getRunningClock(client.clock).after(REPLAY_MS_MAX, () => ended.abort())
  let batches = 0
  const askForProgress = async () => {
    await watcher.created
    for (let seen = batches; !signal.aborted; seen = batches) {
      await sleep(client.clock, quietMs, signal)
      if (seen === batches) watcher.requestProgress()
    }
  }
  // The iteration reports the error too.
  askForProgress().catch(() => {})
  try {
    for await (const { events, revision } of watcher.batches()) {
      batches++
      for (const group of groupByRevision(events)) {
        const { modRevision } = group[0]!.kv
        if (modRevision > to || !visit(group, modRevision)) return true
      }
      if ((events.at(-1)?.kv.modRevision ?? revision) >= to) return true
    }
  } catch (error) {
    if (!ended.signal.aborted && !hasCode(error, 'permission-denied')) throw error
  } finally {
    timer.cancel()
    ended.abort()
  }
  reader.isPartial = true
  return false
}

function groupByRevision(events: readonly WatchEvent[]): WatchEvent[][] {
  const groups: WatchEvent[][] = []
  for (const event of events)
    if (groups.at(-1)?.[0]?.kv.modRevision === event.kv.modRevision) groups.at(-1)!.push(event)
    else groups.push([event])
  return groups
}
