/** Handles for the permits of a semaphore. */

import { op } from '../../client/index.js'
import { retryUntilSettled } from '../core/retry/retry-until-settled.js'
import { LockHandle } from './lock-handle.js'
import type { KeyOwnership } from './lock-protocol.js'

/** Permits that are held. */
export class Permit extends LockHandle {
  /** Number of permits. */
  readonly permits: number

  /** @internal */
  constructor(held: KeyOwnership, owner: string, permits: number) {
    super(held, owner)
    this.permits = permits
  }
}

/**
 * Wakes the next waiter by putting the key of the granted permits a second time. The waiter watches
 * that key, and then checks whether its own permits are free. Transient failures are retried while
 * the permits are held.
 */
export async function notifyNextWaiter(held: KeyOwnership, value: string): Promise<void> {
  const { client, id } = held.session
  const put = () =>
    client
      .txn()
      .if(...held.guard())
      .then(op.put(held.key, value, { lease: id }))
      .commit({ signal: held.signal })
  try {
    await retryUntilSettled(client, () => held.state !== 'held', put, held.signal)
  } catch {
    // The next waiter is then woken when the permits are released.
  }
}
