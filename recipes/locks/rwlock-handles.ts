/** Handles for held read locks and write locks. */

import { compare, op } from '../../client/index.js'
import { commitUntil } from '../core/commits/commit.js'
import { toMarkerRange } from '../core/session/own-key.js'
import type { KeyOwnership } from './key-ownership.js'
import { LockHandle } from './lock-handle.js'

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
    const reader = new ReadLock(held, this.owner, this)
    const { session } = held
    const convert = () => convertToReader(held, this.owner)
    await commitUntil(session.client, () => !session.alive, convert, session.signal)
    held.check()
    return reader
  }
}

/** Marks a writer's key as a reader's key, by putting it a second time. Idempotent. */
async function convertToReader(held: KeyOwnership, owner: string): Promise<void> {
  const { session, own, key } = held
  while (session.alive) {
    const { succeeded, revision } = await session.client
      .txn()
      .if(...own.createConditions(), compare(key).version('=', 1))
      .then(op.put(key, owner, { lease: session.id }), op.delete(toMarkerRange(key)))
      .commit()
    if (succeeded) {
      own.modRevision = revision
      return
    }
    const [kv] = await own.refresh()
    if (kv === undefined) held.lose('deleted')
    if (kv?.version !== 1) return
  }
}
