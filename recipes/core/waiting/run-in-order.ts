/** Runs the calls of one client that change the same key one after the other. */

import type { Keyspace, RequestOptions } from '../../../client/index.js'
import { KeyedLock, type KeyedLockMode, withTimeLeft } from '../../../client/internal.js'
import { limitCall, startTimeLimit } from './limits.js'
import { noteResponse } from './responses.js'
import { runWait } from './wait-context.js'

/**
 * Runs a call after the earlier ones for the same key, so that the last one wins.
 *
 * @param call gets the options with the time that is left.
 * @throws {ConclaveError} `deadline-exceeded`, `cancelled`, or the error of `call`.
 */
export async function runInOrder<Options extends RequestOptions, T>(
  client: Keyspace,
  key: string,
  mode: KeyedLockMode,
  options: Options,
  call: (options: Options) => Promise<T>,
): Promise<T> {
  const lock = new KeyedLock(client, mode)
  let left = withTimeLeft(client.clock, options)
  try {
    if (!lock.tryAcquire(key)) {
      const limits = limitCall(client, { signal: options.signal, timeoutMs: options.timeoutMs })
      const getLeftMs = startTimeLimit(client, limits)
      const info = { label: `Earlier calls that change '${key}'` }
      await runWait(client, info, limits, (waiting) => lock.acquire(key, waiting))
      if (options.timeoutMs === undefined)
        left = { ...options, timeoutMs: Math.max(1, Math.ceil(getLeftMs())) }
    }
    const result = await call(left)
    noteResponse(client)
    return result
  } finally {
    lock.release()
  }
}
