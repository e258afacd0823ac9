/** Handles for held read locks and write locks. */

import { compare, op } from '../../client/index.js'
import { retryUntilSettled } from '../core/retry/retry-until-settled.js'
import { LockHandle } from './lock-handle.js'
import type { KeyOwnership } from './lock-protocol.js'

/** A read lock that is held. */
export class ReadLock extends LockHandle {}

/** A write lock that is held. */
export class WriteLock extends LockHandle {
  /**
   * Converts the write lock to a read lock, which has the same fencing token and signal. No other
   * writer gets the lock in between. This handle then counts as released.
   *
   * @throws {LostError} if the lock was lost.
   * @throws {NotHeldError} if it was already released.
   */
  async downgrade(): Promise<ReadLock> {
    const held = this.giveUp()
    held.check()
    const { session } = held
    const shouldStop = () => !session.alive
    await retryUntilSettled(
      session.client,
      shouldStop,
      () => convertToReader(held, this.owner),
      session.signal,
    )
    held.check()
    return new ReadLock(held, this.owner)
  }
}

/** Marks a writer's key as a reader's key, by putting it a second time. Idempotent. */
async function convertToReader(held: KeyOwnership, owner: string): Promise<void> {
  const { client, id } = held.session
  const { succeeded, responses } = await client
    .txn()
    .if(...held.guard(), compare(held.key).version('=', 1))
    .then(op.put(held.key, owner, { lease: id }))
    .else(op.get(held.key))
    .commit()
  if (succeeded) return
  const [own] = responses
  if (own.kvs[0]?.createRevision !== held.fencingToken) held.lose('deleted')
}
