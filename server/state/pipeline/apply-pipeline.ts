/**
 * Applies a batch of writes from one session.
 *
 *   1. Check that the session's lease exists, is the one that the batch belongs to, and was granted
 *      by the same user.
 *   2. Drop the answers that the client has acknowledged.
 *   3. Skip calls that have already been applied. If there is a gap in the sequence numbers before
 *      the batch, skip all of it.
 *   4. Decode, check and run each of the other calls like a separate command. Keep its answer, an
 *      encoded PipelineAnswer, even if the call is rejected. Stop if no more answers can be kept.
 *
 * Invalid bytes are not a fatal error: the call is rejected. This member's settings do not affect
 * the result: limits that request validation takes from flags are not checked here, and the quota
 * only decides whether to raise an alarm.
 */

import { InvalidMessage } from '../../../client/wire/codec.js'
import { etcdErrors } from '../../../client/wire/etcd-errors.js'
import type { PipelineBatch } from '../../../client/wire/generated/command.js'
import { PipelineCall } from '../../../client/wire/generated/pipeline.js'
import { AlarmType } from '../../../client/wire/generated/rpc.js'
import { RpcError } from '../../../client/wire/status.js'
import { isDeeperThan, isReadOnly } from '../../../client/wire/txn-shape.js'
import type { Steps } from '../../mvcc/steps.js'
import type { ApplyResponse } from '../applied.js'
import type { ReplicatedState } from '../apply.js'
import { authorizeWrite, type Caller, mayUseSession, renewCaller } from '../auth/authorize.js'
import { callEffects } from '../auth/effects.js'
import { applyCompaction, applyDeleteRange, applyPut } from '../kv/apply-kv.js'
import { checkDeleteRange, checkTxn } from '../kv/check.js'
import { applyTxn } from '../kv/txn.js'
import { applyLeaseGrant, revokeLease } from '../leases/apply-lease.js'
import { cost } from '../space/quota.js'
import { StepBudget } from '../step-budget.js'
import {
  encodeAnswer,
  encodeError,
  encodePutAnswer,
  encodeRefusal,
  sessionErrors,
  TxnAnswerEncoder,
} from './pipeline-answer.js'
import type { OpenBatch } from './sessions.js'

/** Nesting depth at which a call is decoded, so that the request in it is at depth 0. */
const CALL_DEPTH = -1

/**
 * Number of transactions after which a step ends and their answers are sent. The client then works
 * on them while the member applies the rest.
 */
const STEP_TXNS = 50
/** A transaction with this many operations stands for many calls, and ends a step by itself. */
const STEP_TXN_OPS = 30

/** Outcome of a batch. */
export interface PipelineOutcome {
  /** Number of calls that were applied. */
  readonly writes: number
  /** Bytes that these calls may have added, as the quota counts them. */
  readonly costBytes: number
  /** Encoded PipelineAnswers to the calls that ran, including rejected ones. Used by observers. */
  readonly answers: readonly Uint8Array[]
}

/**
 * Decodes a call, both when a request is validated and when its log entry is applied.
 *
 * @throws {InvalidMessage} if the bytes are not a call.
 */
export function decodeCall(bytes: Uint8Array): PipelineCall {
  return PipelineCall.decode(bytes, undefined, CALL_DEPTH)
}

/**
 * Applies a batch from one session.
 *
 * @param index index of the log entry.
 * @throws leaseNotFound if the session has ended, even if a new one has the same id, or if it
 *   belongs to another user. The batch then has no effect.
 */
export function* applyPipeline(
  state: ReplicatedState,
  batch: PipelineBatch,
  caller: Caller,
  index: number,
): Steps<PipelineOutcome> {
  const { store, sessions } = state
  if (!mayUseSession(state, caller, batch.session)) throw etcdErrors.leaseNotFound.error()
  const open = sessions.open(batch.session, batch.grantedIndex, batch.acknowledged)
  const run = new BatchRun(state, caller, index)
  yield* store.group(() => run.applyCalls(batch, open))
  sessions.close(open)
  return run
}

class BatchRun implements PipelineOutcome {
  writes = 0
  costBytes = 0
  readonly answers: Uint8Array[] = []
  readonly #state: ReplicatedState
  readonly #caller: Caller
  readonly #index: number
  readonly #step: StepBudget
  readonly #txnAnswers = new TxnAnswerEncoder()
  /** Constant within a batch, because no call raises or disarms an alarm. */
  readonly #isCorrupt: boolean
  readonly #isOutOfSpace: boolean

  constructor(state: ReplicatedState, caller: Caller, index: number) {
    this.#state = state
    this.#caller = renewCaller(state.auth, caller)
    this.#index = index
    this.#step = new StepBudget(state.store)
    this.#isCorrupt = state.alarms.isActive(AlarmType.CORRUPT)
    this.#isOutOfSpace = state.alarms.isActive(AlarmType.NOSPACE)
  }

  /** Runs the calls that have not been applied yet. A rejected call has an error as its answer. */
  *applyCalls({ calls, first }: PipelineBatch, open: OpenBatch): Steps<void> {
    const { store, sessions, checkedTxns } = this.#state
    const next = open.session.applied + 1 - first
    let txns = 0
    let wasLarge = false
    for (let i = next; i >= 0 && i < calls.length; i++) {
      if (open.ended) break
      if (sessions.isStuck(open)) {
        sessions.notifyWaiting(open)
        break
      }
      const callsLeft = calls.length - i
      if (wasLarge || this.#step.isSpent || (txns >= STEP_TXNS && callsLeft >= STEP_TXNS / 2)) {
        yield* this.#step.pause()
        txns = 0
      }
      sessions.notifyApplying(open)
      const before = store.revision
      let call: PipelineCall | undefined
      let answer: Uint8Array
      try {
        if (sessions.isFull(open)) throw etcdErrors.requestTooManyRequests.error()
        const checked = checkedTxns.take(calls[i]!)
        call = checkSequence(checked ?? tryDecodeCall(calls[i]!), first + i)
        if (call.txn) txns++
        answer = call.refusal
          ? encodeError(before, call.refusal)
          : yield* this.#run(call, callsLeft, checked !== undefined)
      } catch (error) {
        if (!(error instanceof RpcError)) throw error
        if (store.revision !== before)
          throw new Error('A rejected call changed the state', { cause: error })
        if (call !== undefined) this.#report(call, error)
        answer = encodeRefusal(before, error)
      }
      wasLarge = (call?.txn?.success.length ?? 0) >= STEP_TXN_OPS
      this.answers.push(answer)
      sessions.addAnswer(open, answer)
    }
  }

  /** @throws {RpcError} if the call is rejected. It then has no effect. */
  *#run(call: PipelineCall, callsLeft: number, isChecked: boolean): Steps<Uint8Array> {
    const state = this.#state
    const bytes = cost(call)
    if (this.#isCorrupt) throw etcdErrors.corrupt.error()
    if (this.#isOutOfSpace && bytes > 0) throw etcdErrors.noSpace.error()
    if (state.auth.isEnabled) yield* authorizeWrite(state, this.#caller, callEffects(call))
    const { put, txn } = call
    let answer: Uint8Array
    if (put) answer = encodePutAnswer(this.#report(call, applyPut(state, put)))
    else if (txn) {
      // A log of 0.6 can have a numbered read with nested transactions.
      if (isReadOnly(txn) && !isDeeperThan(txn, 0)) throw sessionErrors.numberedRead.error()
      if (!isChecked) checkTxn(txn, Number.POSITIVE_INFINITY)
      const response = this.#report(call, yield* applyTxn(state, txn, this.#step))
      answer = this.#txnAnswers.encode(response, callsLeft)
    } else answer = yield* this.#runOther(call)
    this.writes++
    this.costBytes += bytes
    return answer
  }

  *#runOther(call: PipelineCall): Steps<Uint8Array> {
    const { deleteRange, compaction, leaseGrant, leaseRevoke } = call
    const state = this.#state
    if (deleteRange) {
      checkDeleteRange(deleteRange)
      return encodeAnswer(
        'deleteRange',
        this.#report(call, yield* applyDeleteRange(state, deleteRange)),
      )
    }
    if (compaction)
      return encodeAnswer('compaction', this.#report(call, applyCompaction(state, compaction)))
    if (leaseGrant)
      return encodeAnswer(
        'leaseGrant',
        this.#report(call, applyLeaseGrant(state, leaseGrant, this.#index, this.#caller.username)),
      )
    if (leaseRevoke)
      return encodeAnswer(
        'leaseRevoke',
        this.#report(call, yield* revokeLease(state, leaseRevoke.ID)),
      )
    throw (call.range ? sessionErrors.numberedRead : sessionErrors.invalidCall).error()
  }

  /** Passes the outcome of a call to the observer, and returns it. */
  #report<T extends ApplyResponse | RpcError>(call: PipelineCall, outcome: T): T {
    this.#state.writeObserver?.onWrite(call, outcome, this.#caller.username, this.#index)
    return outcome
  }
}

/** @throws invalidCall if there is no call, or it has a different number. */
function checkSequence(call: PipelineCall | undefined, sequence: number): PipelineCall {
  if (call === undefined || (call.sequence !== 0 && call.sequence !== sequence))
    throw sessionErrors.invalidCall.error()
  return call
}

function tryDecodeCall(bytes: Uint8Array): PipelineCall | undefined {
  try {
    return decodeCall(bytes)
  } catch (error) {
    if (!(error instanceof InvalidMessage)) throw error
    return undefined
  }
}
