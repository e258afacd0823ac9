/**
 * Acknowledges several items of one session in one transaction, on the condition that all of their
 * claims are unchanged. Otherwise it does nothing, and each item is settled on its own; see
 * item-claim.ts.
 */

import { compare, op } from '../../client/index.js'
import { isOutcomeUnknown } from '../core/errors.js'
import { CallMerger } from '../core/merging/call-merger.js'
import type { Session } from '../core/session/session.js'
import { commitGuarded, type GuardedOutcome, limitToSession } from './guarded.js'
import type { QueueKeys } from './keys.js'

/** Each item needs three operations, and etcd allows 128. */
const ACKS_PER_TXN = 42

interface Ack {
  readonly id: string
  readonly token: number
}

/** Merges the acknowledgements of one session. */
export class MergedAcks {
  readonly session: Session
  readonly #keys: QueueKeys
  readonly #merger = new CallMerger((acks: readonly Ack[]) => this.#send(acks), {
    countFitting: () => ACKS_PER_TXN,
  })

  constructor(session: Session, keys: QueueKeys) {
    this.session = session
    this.#keys = keys
  }

  /**
   * Acknowledges an item, and retries until the cluster responds or the session is lost.
   *
   * @returns `rejected` and `perhaps` may be due to another item.
   */
  tryAck(id: string, token: number): Promise<GuardedOutcome> {
    return this.#merger.add(this.session.client, '', { id, token })
  }

  /** Sends the waiting acknowledgements now. */
  flush(): void {
    this.#merger.flush(this.session.client, '')
  }

  async #send(acks: readonly Ack[]): Promise<GuardedOutcome> {
    const { session } = this
    const keys = this.#keys
    let requestCount = 0
    const commit = async () => {
      requestCount++
      const txn = session.client.txn()
      // The server finds a key faster right after its neighbour.
      for (const { id, token } of acks) {
        const claim = Buffer.from(keys.claim(id))
        txn.if(compare(claim).modRevision('=', token)).then(op.delete(claim))
      }
      txn.then(...acks.map(({ id }) => op.delete(keys.item(id))))
      txn.then(...acks.map(({ id }) => op.delete(keys.value(id))))
      return (await txn.commit(limitToSession(session))).succeeded
    }
    try {
      return await commitGuarded(session.client, () => !session.alive, commit, session.signal)
    } catch (error) {
      if (acks.length === 1 || isOutcomeUnknown(error)) throw error
      return requestCount > 1 ? 'perhaps' : 'rejected'
    }
  }
}
