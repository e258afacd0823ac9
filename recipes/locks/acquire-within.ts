/** Applies `waitMs` to an acquisition, with errors that tell other holders from a silent cluster. */

import { ConclaveError, type ErrorCode, type Holder } from '../../client/index.js'
import { hasCode, isTransient } from '../core/errors.js'
import {
  isShortWait,
  type Limits,
  limitWait,
  RESPONSE_MS,
  type WaitLimitOptions,
  type WaitOptions,
} from '../core/waiting/limits.js'
import { describeHolder, type HolderReader, isCallerTimeout } from '../core/waiting/wait-timeout.js'
import { describeOwnHold } from './enclosing-locks.js'

/** The ways to get a lock, permit, leadership or worker id. */
export interface Acquisition<T> {
  /** Subject of error messages, such as "The lock 'a'". */
  readonly label: string
  acquire(limits: Limits): Promise<T>
  /**
   * Returns undefined instead of waiting. A short wait starts with this, because callers that queued
   * only to leave again would make a free lock look busy to each other.
   */
  readonly tryAcquire?: ((options: WaitOptions) => Promise<T | undefined>) | false
  readonly readHolder?: HolderReader
  /** Whether this process is the named holder of a read-write lock, or shares the lock with it. */
  readonly isHeldHere?: ((holder: Holder | undefined) => boolean) | undefined
  /** A transient error that the recipe raises itself, and that does not mean `unavailable`. */
  readonly ownCode?: ErrorCode
}

/**
 * Acquires within the caller's limit. Without `waitMs`, the errors of `acquire` stay as they are.
 *
 * @throws {ConclaveError} `busy`, `unavailable`, `invalid-argument`, ….
 */
export function acquireWithin<T>(options: WaitLimitOptions, how: Acquisition<T>): Promise<T> {
  const wait = limitWait(options)
  const { waitMs } = options
  if (waitMs === undefined) return how.acquire(wait)
  const acquired = isShortWait(waitMs) ? acquireSoon(how, waitMs, wait) : how.acquire(wait)
  return acquired.catch((error: unknown) => {
    if (!isTransient(error) || (how.ownCode && hasCode(error, how.ownCode))) throw error
    if (isCallerTimeout(error, options.signal)) throw error
    const { timeoutReason, heldBy, message, cause } = error as ConclaveError
    const isSignal = options.signal?.aborted && cause === options.signal.reason
    if (timeoutReason === 'busy') throw createBusyError(how, isSignal ? undefined : waitMs, heldBy)
    const advice = message.includes(' Check ') ? '' : ' Check the endpoints and the cluster.'
    throw new ConclaveError('unavailable', message + advice, {
      cause: error,
      timeoutReason: 'unavailable',
    })
  })
}

async function acquireSoon<T>(how: Acquisition<T>, waitMs: number, wait: Limits): Promise<T> {
  if (!how.tryAcquire) return how.acquire(wait)
  const request = { timeoutMs: RESPONSE_MS, signal: wait.signal }
  const free = await how.tryAcquire(request)
  if (free !== undefined) return free
  try {
    if (waitMs > 0) return await how.acquire(wait)
  } catch (error) {
    // A slow cluster has just refused the try, so it gets its full time to name the holder.
    const isSlow = hasCode(error, 'deadline-exceeded') && error.timeoutReason !== 'busy'
    if (!isSlow || how.readHolder === undefined || wait.signal?.aborted) throw error
  }
  throw createBusyError(how, waitMs, await how.readHolder?.(request))
}

/** @param waitMs undefined if the caller's signal has timed out. */
function createBusyError(
  { label, isHeldHere }: Acquisition<unknown>,
  waitMs: number | undefined,
  heldBy?: Holder,
): ConclaveError {
  const [limit, remedy] =
    waitMs === undefined
      ? ['before the signal of the call timed out', 'give the signal more time']
      : [`within ${waitMs} ms`, 'raise waitMs']
  const nesting = isHeldHere?.(heldBy)
    ? 'This process holds the lock. If this call is nested, pass the handle down. If not, try'
    : 'Try'
  const advice =
    heldBy?.leaseId === 0n
      ? `The key '${heldBy.key}' has no lease, so it blocks until it is deleted.`
      : (describeOwnHold(heldBy) ?? `${nesting} again later, or ${remedy}.`)
  const message = `${label} did not become free ${limit}.${describeHolder(heldBy)} ${advice}`
  return new ConclaveError('busy', message, { timeoutReason: 'busy', heldBy })
}
