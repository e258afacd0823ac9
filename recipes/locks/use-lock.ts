/** Runs a callback while a lock or a permit is held. */

import { checkObject, checkPositive } from '../../client/internal.js'
import type { Callback } from '../core/callbacks/callback.js'
import { checkHandler } from '../core/checks/values.js'
import type { Scope } from '../core/scope/scope.js'
import type { RetainTerms } from './lock-handle.js'

/** How long a coordinator's locks wait for other holders by default, in milliseconds. */
export const LOCK_WAIT_MS = 10_000

/** The time limit for a callback that holds a lock. */
export interface HandlerTimeoutOptions {
  /**
   * Time limit for the callback, in milliseconds, which does not include the wait before it.
   * Default: no limit.
   *
   * After that time, the callback's signal aborts, and it has 5 s to stop. The lock is then
   * released, and the call fails with `deadline-exceeded`, whatever the callback returns. An error
   * that it throws is the `cause`.
   */
  readonly handlerTimeoutMs?: number | undefined
}

/** The part of a handle that {@link useLock} needs. */
interface Releasable extends AsyncDisposable {
  readonly released: boolean
  /** The read lock into which a write lock has been downgraded. */
  readonly successor?: Releasable | undefined
  retain(terms: RetainTerms): Callback
  release(): Promise<void>
}

/**
 * Acquires a lock with the other options, calls `work` with its handle, and releases it. Under a
 * coordinator, it also releases the read lock of a downgrade, unless `work` returns that lock.
 *
 * @throws the error thrown by `work`.
 * @throws {LostError} if the lock was lost before `work` finished successfully.
 */
export async function useLock<Handle extends Releasable, Options extends object, T>(
  scope: Scope,
  acquire: (options: Options) => Promise<Handle>,
  work: (handle: Handle) => T | Promise<T>,
  options: Options & HandlerTimeoutOptions,
): Promise<T> {
  checkHandler(work, 'work')
  checkObject(options, 'The options')
  const { handlerTimeoutMs: timeoutMs, ...wait } = options
  if (timeoutMs !== undefined) checkPositive(timeoutMs, 'handlerTimeoutMs')
  const handle = await acquire(wait as Options)
  const callback = handle.retain({ scope, timeoutMs })
  const getLast = () => (scope.parent && handle.successor) ?? handle
  try {
    const result = await callback.run(() => work(handle))
    if (!getLast().released && (result === undefined || result !== handle.successor))
      await getLast().release()
    return result
  } catch (error) {
    callback.stopRetaining()
    // The caller gets the first error.
    await Promise.resolve(getLast()[Symbol.asyncDispose]()).catch(() => {})
    callback.end()
    return await scope.rethrow(error)
  } finally {
    callback.end()
  }
}
