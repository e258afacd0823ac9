/** The options of `Coordinator.lock` and `Coordinator.hold`. */

import {
  checkBoolean,
  checkOptions,
  checkPositive,
  checkTtlSeconds,
  invalidArgument,
  type OptionTable,
  readProperty,
} from '../../client/internal.js'
import { WAIT_LIMIT_OPTIONS, type WaitLimitOptions } from '../core/waiting/limits.js'
import { type HandlerTimeoutOptions, LOCK_WAIT_MS } from '../locks/use-lock.js'
import type { ScopeOptions } from './options.js'

/** Options for `Coordinator.lock` and `Coordinator.lockAll`. */
export interface LockOptions extends ScopeOptions, HandlerTimeoutOptions {
  /**
   * How long to wait for other holders, in milliseconds; 0 does not wait. The cluster gets at least
   * 2 s to respond. Default: 10,000.
   */
  readonly waitMs?: number | undefined
  /** Aborting ends the wait with `cancelled`. It has no effect once the lock is held. */
  readonly signal?: AbortSignal | undefined
}

/** The checks of the {@link LockOptions}. */
export const LOCK_OPTIONS: OptionTable<LockOptions> = {
  ...WAIT_LIMIT_OPTIONS,
  shared: checkBoolean,
  handlerTimeoutMs: checkPositive,
}

/** @throws {ConclaveError} `invalid-argument`. */
export function checkLockOptions(options: LockOptions): void {
  if (readProperty(options, 'mode') !== undefined)
    throw invalidArgument(
      "Unknown option 'mode': this lock is always exclusive. shared: true is no read lock either, but shares the name with other services. For readers and writers, use app.rwLock(name).",
    )
  if (readProperty(options, 'timeout') !== undefined)
    throw invalidArgument(
      "Unknown option 'timeout'. Use waitMs to limit the wait, or handlerTimeoutMs to limit the callback.",
    )
  checkOptions(options, LOCK_OPTIONS)
}

/** Options for `Coordinator.hold`. */
export interface HoldOptions extends ScopeOptions, Pick<LockOptions, 'waitMs' | 'signal'> {
  /**
   * How long the hold lasts after its grant or its last renewal, in whole seconds. Required. The
   * cluster raises it to its own minimum, which is 2 by default.
   */
  readonly ttlSeconds: number
}

/** @throws {ConclaveError} `invalid-argument`. */
export function checkHoldOptions(options = {} as HoldOptions): void {
  checkOptions(options, { ...WAIT_LIMIT_OPTIONS, shared: checkBoolean, ttlSeconds: true })
  checkTtlSeconds(options.ttlSeconds, 'ttlSeconds')
}

/** Returns the options for `Mutex.acquire`. */
export function toLockWait(options: LockOptions, defaultMs = LOCK_WAIT_MS): WaitLimitOptions {
  return { waitMs: options.waitMs ?? defaultMs, signal: options.signal }
}
