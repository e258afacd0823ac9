/**
 * The claim that this process has on an item, until the item is settled (acknowledged, returned to
 * the queue or made a dead letter) or lost.
 *
 * One transaction settles it, on the condition that the claim key is unchanged. The transaction is
 * retried until the cluster responds. If a retry finds no claim key while the session is alive, an
 * earlier request was applied, because only this session deletes its claims.
 *
 * `Queue.upsert` writes the key of a claim again when it replaces the item. Settling then only
 * deletes the claim, and leaves the new item in the queue.
 */

import { setMaxListeners } from 'node:events'
import { type Compare, compare, type Op, op, type Txn } from '../../client/index.js'
import { type LossReason, LostError, NotHeldError } from '../core/errors.js'
import { type Failure, formatFailure } from '../core/failure-record.js'
import type { Session } from '../core/session/session.js'
import { type PlannedAttempt, toUncountedRecord } from './attempts.js'
import { writeFailure } from './failure-write.js'
import { commitGuarded, type GuardedOutcome, limitToSession } from './guarded.js'
import type { QueueKeys } from './keys.js'
import type { MergedAcks } from './merged-acks.js'
import {
  type ClaimMode,
  createDeadRecord,
  type DeadRecord,
  encodeRecord,
  getFirstKeyValue,
  type ItemRecord,
  withFailure,
} from './records.js'
import { createDelay } from './retry-rule.js'

/** Receives the end of a claim. */
export interface ClaimListener {
  /** @param isInterrupted whether the claim was lost although its attempt had not failed. */
  onEnd(isInterrupted: boolean): void
  onDead(record: DeadRecord): void
}

/** The claim that one session has on one item. */
export class ItemClaim {
  readonly session: Session
  readonly id: string
  readonly token: number
  /** Whether the consumer has stopped the handler. A failure then does not count. */
  isInterrupted = false
  /** Called when the item is lost, before {@link signal} aborts. */
  onLost: ((error: LostError) => void) | undefined
  readonly #keys: QueueKeys
  readonly #acks: MergedAcks
  readonly #listener: ClaimListener
  /** Created on first use, because it is expensive and most handlers have their own signal. */
  #controller: AbortController | undefined
  #lostError: LostError | undefined
  #attempt: PlannedAttempt
  #state: 'held' | 'settled' | 'lost' = 'held'
  #settling: Promise<void> | undefined
  /** Whether a write has found that `Queue.upsert` has replaced the item. */
  #isReplaced = false

  constructor(
    acks: MergedAcks,
    keys: QueueKeys,
    { id, attempt, token }: { id: string; attempt: PlannedAttempt; token: number },
    listener: ClaimListener,
  ) {
    this.session = acks.session
    this.#acks = acks
    this.#keys = keys
    this.id = id
    this.#attempt = attempt
    this.token = token
    this.#listener = listener
  }

  get attempt(): PlannedAttempt {
    return this.#attempt
  }

  /** The stored record. Its `attempts` include the current one. */
  get record(): ItemRecord {
    return this.#attempt.record
  }

  /** Number of the item's attempts that a close has interrupted, including this one. */
  get closeCount(): number {
    return (this.record.closeCount ?? 0) + (this.isInterrupted ? 1 : 0)
  }

  /** Aborts when the item is lost. */
  get signal(): AbortSignal {
    if (this.#controller === undefined) {
      this.#controller = new AbortController()
      setMaxListeners(0, this.#controller.signal)
      if (this.#lostError !== undefined) this.#controller.abort(this.#lostError)
    }
    return this.#controller.signal
  }

  get state(): 'held' | 'settled' | 'lost' {
    if (this.#state === 'held' && !this.session.alive) this.lose('expired')
    return this.#state
  }

  guard(): Compare[] {
    return [compare(this.#keys.claim(this.id)).createRevision('=', this.token)]
  }

  /** Marks the item as lost, unless it has been settled. */
  lose(reason: LossReason, cause?: unknown): void {
    if (this.#state !== 'held') return
    this.#state = 'lost'
    this.#lostError = new LostError(this.#description, reason, cause)
    this.onLost?.(this.#lostError)
    this.#controller?.abort(this.#lostError)
    this.#listener.onEnd(true)
  }

  /** Resolves when the last request to settle the item has ended. Never rejects. */
  async waitForSettling(): Promise<void> {
    await this.#settling?.catch(() => {})
  }

  /** Writes that the handler starts, so that a crash counts as an attempt. @throws {LostError} */
  async recordStart(mode: ClaimMode): Promise<void> {
    this.#checkHeld()
    const record = { ...this.record, lastClaim: { ...this.record.lastClaim!, mode } }
    this.#attempt = { record, preparation: 'none' }
    const ops = [op.put(this.#keys.item(this.id), encodeRecord(record))]
    const outcome = await this.#commit(ops)
    if (outcome !== 'done') this.lose(this.session.alive ? 'deleted' : 'expired')
    this.#checkHeld()
  }

  /** Removes the item from the queue. */
  ack(also: readonly Op[] = []): Promise<void> {
    return this.#settle(() => (also.length > 0 ? this.#ackAlone(also) : this.#ackWithOthers()))
  }

  /** Returns the item to the queue without counting the attempt. */
  release(delayMs = 0, changes?: Partial<ItemRecord>): Promise<void> {
    const delay = createDelay(this.session.client, delayMs)
    const record = {
      ...toUncountedRecord(this.#attempt),
      ...delay,
      ...changes,
      ...(this.isInterrupted && { closeCount: this.closeCount }),
    }
    const ops = [op.put(this.#keys.item(this.id), encodeRecord(record))]
    return this.#settle(() => this.#commitSettling(ops))
  }

  /** Returns the item to the queue with this record, after a failed attempt. */
  returnToQueue(failure: Failure, record: ItemRecord): Promise<void> {
    return this.#settleFailed(failure, (stored) => [
      op.put(this.#keys.item(this.id), encodeRecord({ ...record, error: formatFailure(stored) })),
    ])
  }

  /** Turns the item into a dead letter. Returns false if it has been replaced. */
  async moveToDeadLetters(failure: Failure): Promise<boolean> {
    const keys = this.#keys
    const record = createDeadRecord(this.session.client, this.record, failure)
    await this.#settleFailed(failure, (stored) => [
      op.delete(keys.item(this.id)),
      op.put(keys.deadItem(this.id), encodeRecord(withFailure(record, stored))),
    ])
    if (!this.#isReplaced) this.#listener.onDead(record)
    return !this.#isReplaced
  }

  #checkHeld(): void {
    const { state } = this
    if (state === 'lost') throw this.#lostError
    if (state === 'settled')
      throw new NotHeldError(
        this.#description,
        'It has already been acknowledged or returned. Call only one of ack(), nack() and release().',
      )
  }

  #settle(commit: () => Promise<GuardedOutcome>, hasFailed = false): Promise<void> {
    this.#checkHeld()
    this.#state = 'settled'
    const { session } = this
    this.#settling = commit().then(
      (outcome) => {
        const isDone = outcome === 'done' || (outcome === 'perhaps' && session.alive)
        this.#listener.onEnd(!isDone && !hasFailed)
        if (!isDone) throw new LostError(this.#description, session.alive ? 'deleted' : 'expired')
      },
      (error: unknown) => {
        // The transaction was rejected, for example because the caller passed an invalid operation.
        // The item is still held.
        this.#state = 'held'
        if (!session.alive) this.lose('expired')
        throw error
      },
    )
    return this.#settling
  }

  #settleFailed(failure: Failure, createOps: (stored: Failure) => Op[]): Promise<void> {
    const unclaim = [op.delete(this.#keys.claim(this.id))]
    const send = () =>
      writeFailure(this.session.client, this.#keys, failure, (txn, stored) =>
        this.#send(txn, createOps(stored), unclaim),
      )
    return this.#settle(() => this.#retry(send), true)
  }

  async #ackWithOthers(): Promise<GuardedOutcome> {
    const merged = await this.#acks.tryAck(this.id, this.token)
    if (merged === 'done' || merged === 'given-up') return merged
    const outcome = await this.#ackAlone([])
    return outcome === 'rejected' ? merged : outcome
  }

  #ackAlone(also: readonly Op[]): Promise<GuardedOutcome> {
    const keys = this.#keys
    return this.#commitSettling(
      [op.delete(keys.item(this.id)), op.delete(keys.value(this.id))],
      also,
    )
  }

  #commitSettling(itemOps: readonly Op[], also: readonly Op[] = []): Promise<GuardedOutcome> {
    return this.#commit(itemOps, [op.delete(this.#keys.claim(this.id)), ...also])
  }

  #commit(itemOps: readonly Op[], otherOps: readonly Op[] = []): Promise<GuardedOutcome> {
    return this.#retry(() => this.#send(this.session.client.txn(), itemOps, otherOps))
  }

  #retry(send: () => Promise<boolean>): Promise<GuardedOutcome> {
    const { session } = this
    return commitGuarded(session.client, () => !session.alive, send, session.signal)
  }

  /** @param itemOps operations that are omitted if the item has been replaced. */
  async #send(txn: Txn, itemOps: readonly Op[], otherOps: readonly Op[]): Promise<boolean> {
    const { session, token } = this
    const key = this.#keys.claim(this.id)
    if (!this.#isReplaced) {
      const { succeeded, responses } = await txn
        .if(compare(key).modRevision('=', token))
        .then(...otherOps, ...itemOps)
        .else(op.get(key))
        .commit(limitToSession(session))
      if (succeeded || getFirstKeyValue(responses[0])?.createRevision !== token) return succeeded
      this.#isReplaced = true
    }
    const guarded = session.client.txn().if(...this.guard())
    return (await guarded.then(...otherOps).commit(limitToSession(session))).succeeded
  }

  get #description(): string {
    return `The item ${this.id} in the queue '${this.#keys.name}'`
  }
}
