/**
 * Reads keys and then watches them from the next revision. After a compaction has ended the watch,
 * or after a failure, both start again.
 */

import type { Keyspace } from '../../../client/index.js'
import { sleep } from '../../../client/internal.js'
import { hasCode } from '../errors.js'
import { BackOff } from './back-off.js'

const RETRY_MS = 500

/** Gets each failure but a compaction. Returns whether to continue, or after how many milliseconds. */
type OnFailure = (error: unknown, startedAtMs: number) => boolean | number

/**
 * Yields what `pass` yields, and calls it again whenever it ends or fails.
 *
 * @param pass reads, and then watches. Must fail once the signal has aborted.
 * @throws the error of `pass` after an abort, when the client is closed, or as `onFailure` decides.
 */
export async function* readAndWatch<T>(
  client: Keyspace,
  signal: AbortSignal,
  pass: (isRestart: boolean) => AsyncIterable<T> | Promise<void>,
  onFailure: OnFailure,
): AsyncGenerator<T, never, undefined> {
  const backOff = new BackOff(client, signal)
  for (let isRestart = false; ; isRestart = true) {
    const startedAtMs = client.clock.now()
    try {
      const running = pass(isRestart)
      if (Symbol.asyncIterator in running) yield* running
      else await running
    } catch (error) {
      if (signal.aborted) throw error
      if (hasCode(error, 'compacted')) await backOff.wait(0)
      else {
        const retry = onFailure(error, startedAtMs)
        if (retry === false || client.closed) throw error
        await sleep(client.clock, retry === true ? RETRY_MS : retry, signal)
      }
    }
  }
}

/** Runs {@link readAndWatch} in the background, by default through all failures. Never rejects. */
export async function keepWatching(
  client: Keyspace,
  signal: AbortSignal,
  pass: (isRestart: boolean) => Promise<void>,
  onFailure: OnFailure = () => 2 * RETRY_MS,
): Promise<void> {
  const run = (isRestart: boolean) => {
    signal.throwIfAborted()
    return pass(isRestart)
  }
  const ended = readAndWatch(client, signal, run, onFailure).next()
  await ended.catch(() => {})
}
