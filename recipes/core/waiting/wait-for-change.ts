/** Waits for changes to keys, for recipes that check a condition after each change. */

import type { Range, WatchEvent, Watcher } from '../../../client/index.js'
import { sleep } from '../../../client/internal.js'
import { hasCode, isTransient } from '../errors.js'
import type { WaitContext } from './wait-context.js'

/** A key or range that may unblock a waiting key when it changes. */
export interface WatchTarget {
  readonly keyOrRange: string | Uint8Array | Range
  readonly filters: readonly ('no-put' | 'no-delete')[]
  /** Whether the event can unblock the key. Default: any event can. */
  readonly matters?: ((event: WatchEvent) => boolean) | undefined
}

/** What ends a wait. Without `throwIfEnded`, it throws the reason of the signal. */
type Waiting = Pick<WaitContext, 'client' | 'signal'> & Partial<Pick<WaitContext, 'throwIfEnded'>>

/** Delay before a failed watch is retried, in milliseconds. */
const RETRY_MS = 100

/**
 * Resolves when a watched key may have changed after `revision`. The caller must then check its
 * condition again.
 *
 * @throws the error that ended the wait, or one that is not transient.
 */
export async function waitForChange(
  waiting: Waiting,
  watched: readonly WatchTarget[],
  revision: number,
): Promise<void> {
  throwIfEnded(waiting)
  const { client, signal } = waiting
  const watchers: Watcher[] = []
  try {
    const changes = watched.map(async ({ keyOrRange, filters, matters = () => true }) => {
      const watcher = client.watch(keyOrRange, { startRevision: revision + 1, filters, signal })
      watchers.push(watcher)
      for await (const event of watcher) if (matters(event)) return
    })
    await Promise.race(changes)
  } catch (error) {
    await pauseAfterWatchError(waiting, error)
  } finally {
    for (const watcher of watchers) watcher.close()
  }
}

/**
 * Waits briefly after a watch has failed, before the caller reads again.
 *
 * @throws the error that ended the wait, or the watch's error if a retry cannot help.
 */
export async function pauseAfterWatchError(waiting: Waiting, error: unknown): Promise<void> {
  throwIfEnded(waiting)
  if (!hasCode(error, 'compacted') && !isTransient(error)) throw error
  await sleep(waiting.client.clock, RETRY_MS, waiting.signal)
}

function throwIfEnded(waiting: Waiting): void {
  if (waiting.throwIfEnded === undefined) waiting.signal.throwIfAborted()
  else waiting.throwIfEnded()
}
