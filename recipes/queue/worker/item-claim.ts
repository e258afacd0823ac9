/**
 * The claim that this process has on an item, until the item is settled (acknowledged, returned to
 * the queue or made a dead letter) or lost.
 *
 * One transaction settles it, on the condition that its key under `held/` is unchanged and that the
 * worker's key exists (`membership.guard`). It is retried until the cluster responds. If a retry
 * finds the item gone while the worker still has its key, an earlier request was applied, because
 * while a worker lives, only it moves its items. Most acknowledgements go with claim-txn.ts instead.
 *
 * If the session is lost, the worker's key stays for its running handlers. One that keeps its work
 * (callback.ts) can therefore still acknowledge the item, although the claim has ended.
 *
 * Others may rewrite the record: `cancel`, `upsert` and `result` do. The worker then follows the new
 * record, whichever way it wanted to settle the item.
 */

import { setMaxListeners } from 'node:events'
import {
  type Compare,
  ConclaveError,
  compare,
  type Keyspace,
  type KeyValue,
  type Lease,
  type Op,
  op,
  type Txn,
} from '../../../client/index.js'
import type { Callback } from '../../core/callbacks/callback.js'
import { commit } from '../../core/commits/commit.js'
import { hasCode, type LossReason, LostError, NotHeldError } from '../../core/errors.js'
import { type Failure, formatFailure } from '../../core/failure-record.js'
import { FailureReporter } from '../../core/failure-reporter.js'
import { abortForProgram } from '../../core/retry/abort.js'
import type { Hold } from '../../core/scope/running-work.js'
import type { Work } from '../../core/session/retained-keys.js'
import { createCancelledError, createStopError } from '../errors.js'
import { type PlannedAttempt, toReturnedRecord, toUncountedRecord } from '../store/attempts.js'
import { createDelay, withRemainingDelay } from '../store/delays.js'
import { writeFailure } from '../store/failure-write.js'
import { commitGuarded, type GuardedOutcome, limitToSession } from '../store/guarded.js'
import { readInlineValue, toInlineValue } from '../store/item-value.js'
import type { KeepOptions } from '../store/keep.js'
import type { QueueKeys } from '../store/keys.js'
import {
  createDeadOps,
  createDeleteOps,
  createGroupDepartures,
  createReturnOps,
} from '../store/moves.js'
import {
  createOutcomeOps,
  getResultLeases,
  isDropped,
  isKept,
  type JsonValue,
  KEPT_VALUE_BYTES_MAX,
  toJsonValue,
} from '../store/outcomes.js'
import {
  type ClaimMode,
  createDeadRecord,
  type DeadRecord,
  encodeRecord,
  type InlineValue,
  type ItemRecord,
  withFailure,
} from '../store/records.js'
import { getFirstKeyValue, hasSucceeded } from '../store/responses.js'
import { isUnchanged, parseItem, type StoredItem } from '../store/stored-item.js'
import type { Ack } from './claim-txn.js'
import type { Membership } from './membership.js'
import { ProgressWriter } from './progress-writer.js'

/** Receives the end of a claim. */
export interface ClaimListener {
  /** @param isInterrupted whether the claim was lost although its attempt had not failed. */
  onEnd(isInterrupted: boolean): void
  onDead(record: DeadRecord): void
}

/** What the claims of one worker share. */
export interface Settler {
  readonly membership: Membership
  readonly keep: KeepOptions | undefined
  readonly counts: { acked: number; failed: number }
  /** Acknowledges an item with the next batch. */
  ack(ack: Ack): void
}

/** Returns the operations for the item as it is stored now. @param lease for its result. */
type Write = (lease: Lease | undefined) => Op[]

const valueReporters = new WeakMap<QueueKeys, FailureReporter>()

/** The claim that one worker has on one item. */
export class ItemClaim implements Hold {
  readonly type = 'hold'
  readonly membership: Membership
  readonly id: string
  readonly token: number
  /** Whether the consumer has stopped the handler. A failure then does not count. */
  isInterrupted = false
  /** Set by `nack`, with its reason. */
  nacked: { readonly error: unknown } | undefined
  /** Why the attempt has failed, once that is to be stored. */
  failure: Failure | undefined
  /** Set once a consumer calls its handler for the item. */
  callback: Callback | undefined
  /** Delays the write that settles the item, until an aborted handler has stopped. */
  settlesAfter: Promise<void> | undefined
  /** Resolves when the consumer is done with the item. Undefined until it has a slot for it. */
  attemptEnded: Promise<void> | undefined
  readonly #settler: Settler
  readonly #client: Keyspace
  readonly #listener: ClaimListener
  readonly #value: Uint8Array | undefined
  readonly #claimedAtMs: number
  /** As of the claim. A loss takes the attempt back from the record. */
  readonly #attempts: number
  /** For an item without a handler. Created on first use, because it is expensive. */
  #controller: AbortController | undefined
  #abortError: ConclaveError | undefined
  #lostError: LostError | undefined
  #stored: StoredItem
  #preparation: PlannedAttempt['preparation']
  #state: 'held' | 'settled' | 'lost' = 'held'
  #settling: Promise<void> | undefined
  /** Whether the item is being acknowledged or made a dead letter, or that has happened. */
  #isEnding = false
  #hasEnded = false
  #progress: ProgressWriter | undefined

  constructor(
    settler: Settler,
    stored: StoredItem,
    preparation: PlannedAttempt['preparation'],
    value: Uint8Array | undefined,
    listener: ClaimListener,
  ) {
    this.membership = settler.membership
    this.id = stored.id
    this.token = stored.createRevision
    this.#settler = settler
    this.#client = this.membership.session.client
    this.#stored = stored
    this.#preparation = preparation
    this.#value = value
    this.#listener = listener
    this.#claimedAtMs = this.#client.clock.now()
    this.#attempts = stored.record.attempts
  }

  get work(): Work {
    return { kind: 'item', name: this.membership.keys.name, id: this.id }
  }

  isExempt(): boolean {
    return this.hasCallback
  }

  get hasCallback(): boolean {
    return this.callback !== undefined
  }

  get attempt(): PlannedAttempt {
    return { record: this.record, preparation: this.#preparation }
  }

  /** The stored record, as far as it is known. Its `attempts` include the current one. */
  get record(): ItemRecord {
    return this.#stored.record
  }

  /** Whether this attempt is cancelled. A new item may have overwritten the record since. */
  get isCancelled(): boolean {
    return this.record.isCancelled === true || this.record.cancelledToken === this.token
  }

  /** Whether the item is delivered again if this attempt is interrupted. */
  get willRunAgain(): boolean {
    return !this.isCancelled && !this.#isEnding
  }

  /** Number of the item's attempts that a close has interrupted, including this one. */
  get closeCount(): number {
    return (this.record.closeCount ?? 0) + (this.isInterrupted ? 1 : 0)
  }

  /** Aborts when the item is lost or cancelled, or its handler has to stop. */
  get signal(): AbortSignal {
    if (this.callback !== undefined) return this.callback.signal
    if (this.#controller === undefined) {
      this.#controller = new AbortController()
      setMaxListeners(0, this.#controller.signal)
      if (this.#abortError !== undefined) this.#controller.abort(this.#abortError)
    }
    return this.#controller.signal
  }

  get state(): 'held' | 'settled' | 'lost' {
    if (this.#state === 'held' && !this.membership.alive) this.lose('expired')
    return this.#state
  }

  /** Whether the item is settled, or a request to settle it is in flight. */
  get isSettled(): boolean {
    return this.#state === 'settled'
  }

  /** Answers the program. A handler that gets false may stop for that reason, as for its signal. */
  askIfHeld(): boolean {
    const isHeld = this.state === 'held' && !this.#isLeftToConsumer
    if (!isHeld && this.#state !== 'settled' && this.callback?.isRunning) this.callback.forfeit()
    return isHeld
  }

  guard(): Compare[] {
    return [compare(this.#stored.key).createRevision('=', this.token), this.membership.guard]
  }

  /** Marks the item as lost, unless it has been settled. */
  lose(reason: LossReason, cause?: unknown): void {
    if (this.#state !== 'held' || this.#isLeftToConsumer) return
    this.#state = 'lost'
    const finding = this.membership.session.findLossCause(reason)
    this.#lostError = new LostError(this.#description, reason, cause, finding)
    // A later request to acknowledge the item reports its own failure.
    const report = () =>
      this.#state === 'lost' && this.membership.session.reportLoss(this.work, reason)
    if (this.callback === undefined) report()
    else this.callback.onForfeit(report)
    this.#abort(this.#lostError)
    this.#end(true)
  }

  /** Aborts the signal of an item without a handler, unless it is being settled. */
  interrupt(): void {
    if (this.#state !== 'held') return
    this.isInterrupted = true
    const text = 'The queue was closed before the item was acknowledged or returned.'
    this.#abort(createStopError(text, () => this.willRunAgain))
  }

  /** Reads the record again, and aborts the signal if the item was cancelled. Never rejects. */
  async checkCancelled(): Promise<void> {
    const read = () => this.#client.kv.get(this.#stored.key)
    const kv = await commit({ client: this.#client, signal: this.membership.signal }, read).catch(
      () => null,
    )
    // An interrupted handler may still be running, and can read `willRunAgain`.
    if (kv !== null && (this.#state === 'held' || this.isInterrupted)) this.#follow(kv)
  }

  /** Stores a progress value in the background. */
  reportProgress(value: unknown): void {
    if (this.state !== 'held') return
    this.#progress ??= new ProgressWriter(this.membership, this.id, this.guard())
    this.#progress.write(this.#encode(value, 'progress'))
  }

  /** Resolves when the last request to settle the item has ended. Never rejects. */
  async waitForSettling(): Promise<void> {
    await (this.#isLeftToConsumer ? this.attemptEnded : this.#settling)?.catch(() => {})
  }

  /** Writes that the handler starts, so that a crash counts as an attempt. @throws {LostError} */
  async recordStart(mode: ClaimMode): Promise<void> {
    this.#checkHeld()
    const write = () => {
      const { key, record } = this.#stored
      const lastClaim = record.lastClaim && { ...record.lastClaim, mode }
      return [op.put(key, encodeRecord({ ...record, lastClaim })), op.get(key)]
    }
    this.#preparation = 'none'
    const outcome = await this.#retry(() => this.#send(this.#client.txn(), write))
    if (outcome !== 'done') this.lose(this.#lossReason)
    this.#checkHeld()
  }

  /** Removes the item from the queue. @param consumer gets its next item in the same batch. */
  ack(result: unknown, also: readonly Op[] = [], consumer?: object): Promise<void> {
    let encoded: JsonValue | undefined
    const getResult = () => (encoded ??= this.#encode(result, 'result'))
    const write: Write = (lease) => this.#createEndOps('done', lease, getResult)
    return this.#settle('acked', async () => {
      this.#isEnding = true
      const leases =
        this.record.terms?.keepsResult && also.length === 0
          ? getResultLeases(this.#client, this.membership.keys)
          : undefined
      // If the grant fails, the separate request below retries it.
      const lease = leases && (leases.find(1) ?? (await leases.get(1).catch(() => undefined)))
      const { record } = this
      let isInDoubt = false
      if (
        also.length === 0 &&
        !record.isCancelled &&
        !record.isReplaced &&
        (lease || !record.terms?.keepsResult)
      ) {
        const ops = this.#withProgressDeletion(write(lease))
        const bytes = encoded ? 6 * (record.bytes + Buffer.byteLength(encoded.json ?? '')) : 0
        const heldMs = this.#client.clock.now() - this.#claimedAtMs
        const outcome = await new Promise<GuardedOutcome>((resolve) =>
          this.#settler.ack({ item: this.#stored, ops, bytes, consumer, heldMs, resolve }),
        )
        isInDoubt = outcome === 'given-up' && this.#maySettle
        if (outcome !== 'rejected' && !isInDoubt) return outcome
      }
      const outcome = await this.#retry(() => this.#sendSettling(this.#client.txn(), write, also))
      return isInDoubt && outcome === 'rejected' ? 'perhaps' : outcome
    })
  }

  /** Returns the item to the queue without counting the attempt. */
  release(delayMs = 0, changes?: Partial<ItemRecord>): Promise<void> {
    const write = () =>
      this.#createReturnOps({
        ...toUncountedRecord(this.attempt),
        ...createDelay(this.#client, delayMs),
        ...changes,
        ...(this.isInterrupted && { closeCount: this.closeCount }),
      })
    return this.#settle(undefined, () =>
      this.#retry(() => this.#sendSettling(this.#client.txn(), write)),
    )
  }

  /** Returns the item to the queue after a failed attempt. */
  returnToQueue(failure: Failure, delayMs: number): Promise<void> {
    return this.#settleFailed(failure, (stored) =>
      this.#createReturnOps({
        ...toReturnedRecord(this.record),
        ...createDelay(this.#client, delayMs),
        error: formatFailure(stored),
      }),
    )
  }

  /** Turns the item into a dead letter. Returns false if it has been replaced or cancelled. */
  async moveToDeadLetters(failure: Failure): Promise<boolean> {
    const [client, { keys }] = [this.#client, this.membership]
    const dead = createDeadRecord(client, this.record, failure)
    this.#isEnding ||= this.#state === 'held'
    await this.#settleFailed(failure, (stored, lease) => [
      ...(isDropped(this.#settler.keep, this.record)
        ? createDeleteOps(keys, this.#stored)
        : createDeadOps(
            keys,
            this.#stored,
            withFailure({ ...dead, terms: this.record.terms }, stored),
          )),
      ...createOutcomeOps(
        client,
        keys,
        this.#stored,
        { state: 'dead', failure: stored },
        { lease, kept: undefined },
      ),
    ])
    if (this.record.isReplaced || this.record.isCancelled) return false
    this.#listener.onDead(dead)
    return true
  }

  /** A closing consumer settles the item once its handler has stopped, even after a loss. */
  get #isLeftToConsumer(): boolean {
    return this.isInterrupted && this.hasCallback && this.#state === 'held' && !this.#settling
  }

  /** Whether requests to settle the item are still retried. */
  get #maySettle(): boolean {
    const { alive, session } = this.membership
    return alive || (!!this.callback?.keepsWork && !session.alive && !session.renewalEnded.aborted)
  }

  /** @param isAck a handler that keeps its work may acknowledge a lost item. */
  #checkHeld(isAck = false): void {
    const { state } = this
    if (state === 'lost' && !(isAck && this.callback?.keepsWork)) {
      this.callback?.forfeit()
      throw this.#lostError
    }
    if (state === 'settled')
      throw new NotHeldError(
        this.#description,
        'It has already been acknowledged or returned. Call only one of ack(), nack() and release().',
      )
  }

  #abort(error: ConclaveError): void {
    this.#abortError ??= error
    this.callback?.abort(error instanceof LostError ? 'lost' : 'cancelled', error)
    abortForProgram(this.#controller, error)
  }

  #end(isInterrupted: boolean): void {
    if (this.#hasEnded) return
    this.#hasEnded = true
    this.#progress?.stop()
    this.#listener.onEnd(isInterrupted)
  }

  /** Adopts a version of the record. Returns false if the key does not have this claim. */
  #follow(kv: KeyValue | undefined): boolean {
    const item = parseItem(this.membership.keys, kv)
    if (item?.key !== this.#stored.key || item.createRevision !== this.token) return false
    if (item.modRevision > this.#stored.modRevision) this.#stored = item
    if (this.isCancelled) this.#abort(createCancelledError(this.membership.keys.name, this.id))
    return true
  }

  #encode(value: unknown, kind: 'result' | 'progress'): JsonValue {
    const { keys } = this.membership
    const encoded = toJsonValue(
      value,
      `The ${kind} of the item ${this.id} in the queue '${keys.name}'`,
    )
    if (encoded.problem === undefined) return encoded
    valueReporters
      .getOrInsertComputed(
        keys,
        () => new FailureReporter(this.#client, "Storing a handler's value"),
      )
      .reportSingleFailure(new ConclaveError('invalid-value', encoded.problem))
    return encoded
  }

  #createReturnOps(record: ItemRecord): Op[] {
    return createReturnOps(this.membership.keys, this.#stored, record)
  }

  #createEndOps(
    state: 'done' | 'cancelled',
    lease: Lease | undefined,
    getResult?: () => JsonValue,
  ): Op[] {
    const { keys } = this.membership
    const item = this.#stored
    const value = item.record.isReplaced ? readInlineValue(item.record) : this.#value
    const ops = createDeleteOps(keys, item)
    let kept: InlineValue | undefined
    if (isKept(this.#settler.keep, item.record))
      kept = value && value.length <= KEPT_VALUE_BYTES_MAX ? toInlineValue(value) : {}
    if (lease === undefined && kept === undefined) return ops
    return [
      ...ops,
      ...createOutcomeOps(
        this.#client,
        keys,
        { ...item, record: { ...item.record, attempts: this.#attempts } },
        { state, result: getResult?.() },
        { lease, kept },
      ),
    ]
  }

  #withProgressDeletion(ops: Op[]): Op[] {
    return this.#progress ? [...ops, op.delete(this.membership.keys.in('progress', this.id))] : ops
  }

  #settle(
    count: 'acked' | 'failed' | undefined,
    commit: () => Promise<GuardedOutcome>,
  ): Promise<void> {
    this.#checkHeld(count === 'acked')
    this.#state = 'settled'
    const { membership } = this
    this.#settling = (this.settlesAfter?.then(commit) ?? commit()).then(
      (outcome) => {
        // With `perhaps`, a response was lost and the retry found the item gone.
        const isDone = outcome === 'done' || (outcome === 'perhaps' && this.#maySettle)
        if (isDone && count) this.#settler.counts[count]++
        this.#end(!isDone && count !== 'failed')
        if (isDone) return
        const hasLeft = hasCode(membership.signal.reason, 'closed')
        const why = hasLeft ? 'unanswered' : this.#lossReason
        membership.session.reportLoss(this.work, why)
        const finding = membership.session.findLossCause(why)
        throw new LostError(this.#description, this.#lossReason, undefined, finding)
      },
      (error: unknown) => {
        // The transaction was rejected, for example because the caller passed an invalid operation.
        // The item is still held.
        this.#state = 'held'
        this.#isEnding = false
        if (!membership.alive) {
          this.callback?.forfeit()
          this.lose(this.#lossReason)
        }
        throw error
      },
    )
    return this.#settling
  }

  #settleFailed(
    failure: Failure,
    write: (stored: Failure, lease: Lease | undefined) => Op[],
  ): Promise<void> {
    const send = () =>
      writeFailure(this.#client, this.membership.keys, failure, (txn, stored) =>
        this.#sendSettling(txn, (lease) => write(stored, lease)),
      )
    const settling = this.#settle('failed', () => this.#retry(send))
    this.failure = failure
    return settling
  }

  #retry(send: () => Promise<boolean>): Promise<GuardedOutcome> {
    const { session, signal } = this.membership
    const ended = this.callback?.keepsWork ? session.renewalEnded : signal
    return commitGuarded(this.#client, () => !this.#maySettle, send, ended)
  }

  #sendSettling(txn: Txn, write: Write, also: readonly Op[] = []): Promise<boolean> {
    return this.#send(txn, (lease) => {
      const { record } = this
      let ops: Op[]
      if (record.isCancelled) ops = this.#createEndOps('cancelled', lease)
      else if (record.isReplaced)
        ops = this.#createReturnOps(withRemainingDelay(this.#client, record))
      else ops = write(lease)
      return [
        ...also,
        ...this.#withProgressDeletion(ops),
        ...createGroupDepartures(this.membership.keys, [record.group]),
      ]
    })
  }

  /** Returns false if the item is no longer held. */
  async #send(first: Txn, write: Write): Promise<boolean> {
    const { membership } = this
    const leases = getResultLeases(this.#client, this.membership.keys)
    for (let txn = first; ; txn = this.#client.txn()) {
      const lease = this.record.terms?.keepsResult ? await leases.get(1) : undefined
      txn.if(isUnchanged(this.#stored), membership.guard).then(...write(lease))
      txn.else(op.txn({ compare: [membership.guard] }), op.get(this.#stored.key))
      try {
        const { succeeded, responses } = await txn.commit(limitToSession(membership.session))
        if (!succeeded && !hasSucceeded(responses[0])) {
          this.callback?.forfeit()
          membership.lose('deleted')
        }
        const isHeld = this.#follow(getFirstKeyValue(responses.at(-1))) && this.#maySettle
        if (succeeded || !isHeld) return succeeded
      } catch (error) {
        if (lease === undefined || !hasCode(error, 'lease-not-found')) throw error
        leases.reset(lease)
        if (txn !== first) throw error
      }
    }
  }

  get #lossReason(): LossReason {
    return this.membership.session.alive ? 'deleted' : 'expired'
  }

  get #description(): string {
    return `The item ${this.id} in the queue '${this.membership.keys.name}'`
  }
}
