/** Keeps the requests of a call within the time limit of the call and the limits of etcd. */

import type { Keyspace, RequestOptions } from '../../../client/index.js'
import { getRunningClock, pickRequestOptions, sleep } from '../../../client/internal.js'
import { isOutcomeUnknown } from '../../core/errors.js'
import { KeyedLock, type KeyedLockMode } from '../../core/waiting/keyed-lock.js'
import { noteResponse, runRequests, startTimeLimit } from '../../core/waiting/run-requests.js'

const ATTEMPTS_MAX = 10
const RETRY_MS = 100

/**
 * Returns the upper bound on a node's requests of one kind in flight. Their responses may all
 * arrive in one turn of the event loop, and each costs several times more without the pipeline.
 */
export function getPendingMax({ guarantees }: Keyspace): number {
  return guarantees.transport === 'pipeline' ? 48 : 16
}

/**
 * Calls `write` again while its outcome is unknown, until the time limit of the call has passed.
 *
 * @param write must be safe to repeat. It gets the options for its requests.
 * @throws {ConclaveError} `outcome-unknown` if the cluster does not respond again in time.
 */
export async function retryUnknownOutcome<T>(
  client: Keyspace,
  options: RequestOptions,
  write: (request: RequestOptions, isRetry: boolean) => Promise<T>,
): Promise<T> {
  const clock = getRunningClock(client.clock)
  const { timeoutMs = Number.POSITIVE_INFINITY } = client
  const endMs = clock.now() + (options.timeoutMs ?? timeoutMs)
  let request = pickRequestOptions(options)
  let unknown: unknown
  for (let attempt = 1; attempt <= ATTEMPTS_MAX; attempt++) {
    try {
      return await write(request, attempt > 1)
    } catch (error) {
      if (!isOutcomeUnknown(error)) throw unknown ?? error
      unknown = error
    }
    await sleep(client.clock, RETRY_MS, options.signal)
    const leftMs = Math.floor(endMs - clock.now())
    if (leftMs <= 0 || options.signal?.aborted) break
    if (Number.isFinite(leftMs)) request = { ...request, timeoutMs: leftMs }
  }
  throw unknown
}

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
  let left = options
  try {
    if (!lock.tryAcquire(key)) {
      const wait = { signal: options.signal, timeoutMs: options.timeoutMs }
      const getLeftMs = startTimeLimit(client, wait)
      const info = { label: `Earlier calls that change '${key}'` }
      await runRequests(client, info, wait, (waiting) => lock.acquire(key, waiting))
      left = { ...options, timeoutMs: Math.max(1, Math.ceil(getLeftMs())) }
    }
    const result = await call(left)
    noteResponse(client)
    return result
  } finally {
    lock.release()
  }
}
