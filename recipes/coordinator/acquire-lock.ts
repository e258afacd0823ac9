/** Acquires a mutex, with errors that tell a busy lock from a cluster that is down. */

import { ConclaveError, type Holder } from '../../client/index.js'
import { checkNotNegative, checkOptionNames, type Known } from '../../client/internal.js'
import { hasCode, isTransient } from '../core/errors.js'
import { describeHolder } from '../core/waiting/wait-timeout.js'
import { describeOwnHold } from '../locks/enclosing-locks.js'
import type { Lock, Mutex } from '../locks/mutex.js'
import type { ScopeOptions } from './options.js'

/** Options for `Coordinator.lock`. */
export interface LockOptions extends ScopeOptions {
  /**
   * How long to wait for other holders, in milliseconds; 0 does not wait. The cluster gets at least
   * 2 s to respond. Default: 10,000.
   */
  readonly waitMs?: number
  /** Aborting ends the wait with `cancelled`. It has no effect once the lock is held. */
  readonly signal?: AbortSignal | undefined
}

const LOCK_NAMES: Known<keyof LockOptions> = { waitMs: true, signal: true, shared: true }

const WAIT_MS = 10_000
/** A cluster that responds within this time is not down, in milliseconds. */
const RESPONSE_MS = 2_000

/** @throws {ConclaveError} `invalid-argument`. */
export function checkLockOptions(options: LockOptions): void {
  checkOptionNames(options, LOCK_NAMES)
  if (options.waitMs !== undefined) checkNotNegative(options.waitMs, 'waitMs')
}

/** @throws {ConclaveError} `busy`, `unavailable`, `cancelled`, `permission-denied`, …. */
export async function acquireLock(mutex: Mutex, options: LockOptions): Promise<Lock> {
  const { waitMs = WAIT_MS, signal } = options
  try {
    if (waitMs >= RESPONSE_MS) return await mutex.acquire({ timeoutMs: waitMs, signal })
    return await acquireSoon(mutex, waitMs, signal)
  } catch (error) {
    if (!isTransient(error)) throw error
    const { timeoutReason, heldBy, message } = error as ConclaveError
    if (timeoutReason === 'busy') throw createBusyError(mutex, waitMs, heldBy)
    throw new ConclaveError('unavailable', `${message} Check the endpoints and the cluster.`, {
      cause: error,
      timeoutReason: 'unavailable',
    })
  }
}

/** A short wait may end before the cluster has responded, so the first request has its own limit. */
async function acquireSoon(mutex: Mutex, waitMs: number, signal?: AbortSignal): Promise<Lock> {
  const request = { timeoutMs: RESPONSE_MS, signal }
  const free = await mutex.tryAcquire(request)
  if (free !== undefined) return free
  try {
    if (waitMs > 0) return await mutex.acquire({ timeoutMs: waitMs, signal })
  } catch (error) {
    if (!hasCode(error, 'deadline-exceeded') || error.timeoutReason === 'busy') throw error
  }
  const [first] = await mutex.participants(request)
  throw createBusyError(mutex, waitMs, first)
}

function createBusyError({ name }: Mutex, waitMs: number, heldBy?: Holder): ConclaveError {
  const advice = describeOwnHold(heldBy) ?? 'Try again later, or raise waitMs.'
  const message = `The lock '${name}' is still held after ${waitMs} ms.${describeHolder(heldBy)} ${advice}`
  return new ConclaveError('busy', message, { timeoutReason: 'busy', heldBy })
}
