/**
 * Applies transactions.
 *
 *   1. Evaluate all compares, including those of nested transactions, on the state before the
 *      transaction.
 *   2. Check every operation that will run. If one is invalid, the whole transaction fails before
 *      anything is changed (etcd PR #18799).
 *   3. Run the operations in order. Reads see the effects of earlier operations.
 */

import type { Init } from '../../../client/wire/codec.js'
import { etcdErrors } from '../../../client/wire/etcd-errors.js'
import type {
  RangeRequest,
  RequestOp,
  ResponseOp,
  TxnRequest,
  TxnResponse,
} from '../../../client/wire/generated/rpc.js'
import { contains, decodeKey, type Interval, toInterval } from '../../mvcc/interval.js'
import {
  executeRangeSteps,
  executeSmallRange,
  type RangeSink,
  type RangeSource,
} from '../../mvcc/range-query.js'
import { runAtOnce, type Steps } from '../../mvcc/steps.js'
import { type StoredKv, toWire } from '../../mvcc/store.js'
import type { ReadableStore } from '../../mvcc/store-at.js'
import type { WriteTransaction } from '../../mvcc/write-transaction.js'
import type { Lessor } from '../leases/lessor.js'
import { StepBudget } from '../step-budget.js'
import {
  checkPutState,
  executeDeleteKey,
  executeDeleteRange,
  executePut,
  type KvState,
  revisionIn,
} from './apply-kv.js'
import { checkRange } from './check.js'
import { compareHolds, smallCompareHolds } from './compare.js'
import type { KvList } from './kv-list.js'
import { ResponseBudget } from './response-budget.js'

/** Number of compares that are evaluated without a pause. */
const SMALL_COMPARES_MAX = 8

/** A transaction whose compares have been evaluated. */
export interface ExecutionPath {
  readonly succeeded: boolean
  /** Operations, and paths through nested transactions. */
  readonly steps: readonly (RequestOp | ExecutionPath)[]
}

/** Whether a transaction has only ranges that accept stale data. As in etcd, a nested one does not. */
export function isSerializable(request: TxnRequest): boolean {
  return [...request.success, ...request.failure].every((op) => op.requestRange?.serializable)
}

/**
 * Applies a transaction. If the response is too large, the writes still take effect, and the response
 * has `isIncomplete`.
 *
 * @param step shared by all transactions in a log entry.
 * @throws leaseNotFound, keyNotFound, compacted, futureRev
 */
export function* applyTxn(
  state: KvState,
  request: TxnRequest,
  step = new StepBudget(state.store),
): Steps<Init<TxnResponse>> {
  const stepKeys = state.store.sliceRecords
  const path =
    (step.isSpent ? undefined : resolveSmallPath(state.store, request)) ??
    (yield* resolvePath(state.store, request, stepKeys, step))
  checkPath(state, path)
  const transaction = state.store.begin()
  const running: TxnExecution = {
    transaction,
    lessor: state.lessor,
    stepKeys,
    heldKeysMax: state.store.heldKeysMax,
    step,
    response: new ResponseBudget(state.heapQuota?.bytesMax),
    isIncomplete: false,
  }
  const responses = runWhileSmall(path, running)
  if (responses.length < path.steps.length) yield* runRest(path, running, responses)
  transaction.end()
  const response = {
    header: { revision: revisionIn(transaction) },
    succeeded: path.succeeded,
    responses,
  }
  return running.isIncomplete ? Object.assign(response, { isIncomplete: true }) : response
}

/** Executes a read-only transaction. @throws compacted, futureRev */
export function readTxn(store: ReadableStore, request: TxnRequest): Init<TxnResponse> {
  const budget = {
    stepKeys: Number.POSITIVE_INFINITY,
    heldKeysMax: Number.POSITIVE_INFINITY,
    response: new ResponseBudget(),
    isIncomplete: false,
  }
  const { path } = runAtOnce(selectRanges(store, request, budget.stepKeys))
  const { revision } = store
  const read = (step: RequestOp | ExecutionPath): Init<ResponseOp> =>
    isOperation(step)
      ? (runSmallRange(store, step.requestRange!, revision, budget) ??
        runAtOnce(runRange(store, step.requestRange!, revision, budget)))
      : toNestedResponse(step, step.steps.map(read))
  return { header: { revision }, succeeded: path.succeeded, responses: path.steps.map(read) }
}

/**
 * Evaluates the compares of a read-only transaction, and checks the ranges that it will read. The
 * store must not change between the steps.
 *
 * @param stepKeys maximum number of keys to read in one step.
 * @returns the path, and all of its ranges in order.
 * @throws compacted, futureRev
 */
export function* selectRanges(
  store: ReadableStore,
  request: TxnRequest,
  stepKeys: number,
): Steps<{ path: ExecutionPath; ranges: RangeRequest[] }> {
  const path = yield* resolvePath(store, request, stepKeys)
  const ranges = listOperations(path).map(({ requestRange: range }) => {
    if (range === undefined) throw new Error('The transaction is not read-only')
    checkRangeState(store, range)
    return range
  })
  return { path, ranges }
}

function toNestedResponse({ succeeded }: ExecutionPath, responses: Responses): Init<ResponseOp> {
  return { responseTxn: { header: {}, succeeded, responses } }
}

/** Like {@link resolvePath} for a few small compares and no nested transaction; else undefined. */
function resolveSmallPath(reader: RangeSource, request: TxnRequest): ExecutionPath | undefined {
  const { compare: compares, success, failure } = request
  if (compares.length > SMALL_COMPARES_MAX || success.some(isNested) || failure.some(isNested))
    return undefined
  for (const compare of compares) {
    const holds = smallCompareHolds(reader, compare)
    if (holds === undefined) return undefined
    if (!holds) return { succeeded: false, steps: failure }
  }
  return { succeeded: true, steps: success }
}

function isNested(op: RequestOp): boolean {
  return op.requestTxn !== undefined
}

function* resolvePath(
  reader: RangeSource,
  request: TxnRequest,
  stepKeys: number,
  step?: StepBudget,
): Steps<ExecutionPath> {
  let succeeded = true
  for (const compare of request.compare) {
    if (step?.isSpent) yield* step.pause()
    succeeded =
      smallCompareHolds(reader, compare) ?? (yield* compareHolds(reader, compare, stepKeys))
    if (!succeeded) break
  }
  const steps: (RequestOp | ExecutionPath)[] = []
  for (const op of succeeded ? request.success : request.failure)
    steps.push(op.requestTxn ? yield* resolvePath(reader, op.requestTxn, stepKeys, step) : op)
  return { succeeded, steps }
}

/** All operations in a path in order, including nested ones. */
function listOperations({ steps }: ExecutionPath): readonly RequestOp[] {
  return steps.every(isOperation) ? steps : addOperations(steps, [])
}

function addOperations(steps: ExecutionPath['steps'], into: RequestOp[]): RequestOp[] {
  for (const step of steps) {
    if (isOperation(step)) into.push(step)
    else addOperations(step.steps, into)
  }
  return into
}

/** Whether a step is no nested transaction. */
export function isOperation(step: RequestOp | ExecutionPath): step is RequestOp {
  return !('steps' in step)
}

function checkPath(state: KvState, path: ExecutionPath): void {
  const operations = listOperations(path)
  for (const { requestPut, requestRange } of operations) {
    if (requestPut) checkPutState(state, requestPut)
    else if (requestRange) checkRangeState(state.store, requestRange)
  }
  if (operations.some(keepsValueOrLease)) checkKeptKeys(operations)
}

/**
 * Checks a range in a transaction. Unlike in a plain range request, a negative revision counts as
 * compacted.
 */
function checkRangeState(store: ReadableStore, request: RangeRequest): void {
  checkRange(request)
  const { revision } = request
  if (revision === 0) return
  if (revision > store.revision) throw etcdErrors.futureRev.error()
  if (revision < store.compactRevision) throw etcdErrors.compacted.error()
}

/**
 * Rejects a put that keeps the value of a key that an earlier operation deletes. Request validation
 * misses the conflict if the deletion is open-ended. etcd panics in this case.
 */
function checkKeptKeys(operations: readonly RequestOp[]): void {
  const deleted: Interval[] = []
  for (const op of operations) {
    const { requestPut, requestDeleteRange } = op
    if (requestDeleteRange)
      deleted.push(toInterval(requestDeleteRange.key, requestDeleteRange.rangeEnd))
    else if (requestPut && keepsValueOrLease(op)) {
      const key = decodeKey(requestPut.key)
      if (deleted.some((interval) => contains(interval, key))) throw etcdErrors.keyNotFound.error()
    }
  }
}

function keepsValueOrLease({ requestPut }: RequestOp): boolean {
  return requestPut !== undefined && (requestPut.ignoreValue || requestPut.ignoreLease)
}

/** Limits how many keys a transaction reads: before it yields, and in total. */
interface ReadBudget extends Omit<RangeSink, 'add'> {
  readonly response: ResponseBudget
  /** Whether a range has left out keys. */
  isIncomplete: boolean
}

/** State that the operations of a transaction use. */
interface TxnExecution extends ReadBudget {
  readonly transaction: WriteTransaction
  readonly lessor: Lessor
  readonly step: StepBudget
}

type Responses = Init<ResponseOp>[]

/** Runs the operations of a path that have no response yet. */
function* runRest(
  path: ExecutionPath,
  running: TxnExecution,
  responses: Responses,
): Steps<Responses> {
  for (const step of path.steps.slice(responses.length)) {
    if (running.step.isSpent) yield* running.step.pause()
    responses.push(runSmall(step, running) ?? (yield* run(step, running)))
  }
  return responses
}

/** Runs the operations of a path until one needs steps. Most paths then need no generator. */
function runWhileSmall(path: ExecutionPath, running: TxnExecution): Responses {
  const responses: Responses = []
  for (const step of path.steps) {
    const response = running.step.isSpent ? undefined : runSmall(step, running)
    if (response === undefined) break
    responses.push(response)
  }
  return responses
}

/** Runs an operation that covers only a few keys, without steps. Undefined for any other. */
function runSmall(
  step: RequestOp | ExecutionPath,
  running: TxnExecution,
): Init<ResponseOp> | undefined {
  if (!isOperation(step)) return undefined
  const { transaction, lessor } = running
  const { requestRange, requestPut, requestDeleteRange: deletion } = step
  if (requestPut) return { responsePut: executePut(transaction, lessor, requestPut) }
  if (requestRange)
    return runSmallRange(transaction, requestRange, revisionIn(transaction), running)
  if (deletion === undefined || deletion.rangeEnd.length > 0 || deletion.prevKv) return undefined
  return { responseDeleteRange: executeDeleteKey(transaction, lessor, deletion) }
}

function* run(step: RequestOp | ExecutionPath, running: TxnExecution): Steps<Init<ResponseOp>> {
  const { transaction, lessor } = running
  if (!isOperation(step)) return toNestedResponse(step, yield* runRest(step, running, []))
  const { requestRange, requestDeleteRange } = step
  if (requestRange)
    return yield* runRange(transaction, requestRange, revisionIn(transaction), running)
  if (requestDeleteRange) {
    const response = yield* executeDeleteRange(
      transaction,
      lessor,
      requestDeleteRange,
      running.response,
    )
    return { responseDeleteRange: response }
  }
  return {}
}

function runSmallRange(
  reader: RangeSource,
  request: RangeRequest,
  revision: number,
  budget: ReadBudget,
): Init<ResponseOp> | undefined {
  const answer = budget.isIncomplete ? undefined : executeSmallRange(reader, request)
  if (answer === undefined) return undefined
  const { more, count } = answer
  const list = budget.response.createList()
  for (const kv of answer.kvs) addKv(budget, list, kv)
  return { responseRange: { header: { revision }, kvs: list.kvs, more, count } }
}

function* runRange(
  reader: RangeSource,
  request: RangeRequest,
  revision: number,
  budget: ReadBudget,
): Steps<Init<ResponseOp>> {
  const { stepKeys, heldKeysMax, response } = budget
  if (budget.isIncomplete) return {}
  const list = response.createList()
  const { more, count } = yield* executeRangeSteps(reader, request, {
    stepKeys,
    heldKeysMax,
    add: (kv) => addKv(budget, list, kv),
  })
  return { responseRange: { header: { revision }, kvs: list.kvs, more, count } }
}

/** Adds a key to the response. Returns false if the response is too large for it. */
function addKv(budget: ReadBudget, list: KvList, kv: StoredKv): boolean {
  budget.isIncomplete ||= budget.response.isSpent
  if (!budget.isIncomplete) budget.response.add(list, toWire(kv))
  return !budget.isIncomplete
}
