/**
 * Acknowledges several items of one session in one transaction, on the condition that all of their
 * claims are unchanged. Otherwise it does nothing, and each item is settled on its own; see
 * item-claim.ts, which also retries after a lost response.
 */

import { compare, op } from '../../client/index.js'
import { isOutcomeUnknown, isTransient } from '../errors.js'
import type { Session } from '../session/session.js'
import { CallMerger } from '../waiting/call-merger.js'
import { limitToSession } from './guarded.js'
import type { QueueKeys } from './keys.js'

/** Each item needs three operations, and etcd allows 128. */
const ACKS_PER_TXN = 42

interface Ack {
  readonly id: string
  readonly token: number
  resolve(isDone: boolean): void
  reject(error: unknown): void
}

/** Merges the acknowledgements of one session. */
export class MergedAcks {
  readonly session: Session
  readonly #keys: QueueKeys
  readonly #merger: CallMerger<Ack>

  constructor(session: Session, keys: QueueKeys) {
    this.session = session
    this.#keys = keys
    this.#merger = new CallMerger(session.client.clock, {
      countFitting: (acks, from) => Math.min(ACKS_PER_TXN, acks.length - from),
      send: (acks) => this.#send(acks),
    })
  }

  /**
   * Sends one request to acknowledge an item.
   *
   * @returns false if the request has changed nothing, which may be due to another item.
   * @throws {ConclaveError} that is transient, or has `outcomeUnknown`.
   */
  tryAck(id: string, token: number): Promise<boolean> {
    return new Promise((resolve, reject) => this.#merger.add({ id, token, resolve, reject }))
  }

  async #send(acks: readonly Ack[]): Promise<void> {
    const keys = this.#keys
    try {
      const txn = this.session.client.txn()
      for (const { id, token } of acks) {
        const claim = keys.claim(id)
        txn
          .if(compare(claim).modRevision('=', token))
          .then(op.delete(claim), op.delete(keys.item(id)), op.delete(keys.value(id)))
      }
      const { succeeded } = await txn.commit(limitToSession(this.session))
      for (const ack of acks) ack.resolve(succeeded)
    } catch (error) {
      const isRejected = !isTransient(error) && !isOutcomeUnknown(error)
      for (const ack of acks)
        if (isRejected) ack.resolve(false)
        else ack.reject(error)
    }
  }
}
