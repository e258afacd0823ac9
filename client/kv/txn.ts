/** Transactions: conditions, and the operations to execute if they hold and if they do not. */

import type { Calls } from '../calls/calls.js'
import { checkList } from '../checks.js'
import { recognizeCopies } from '../copies.js'
import { describeValue } from '../describe-value.js'
import { ConclaveError, invalidArgument } from '../errors.js'
import { type Known, rejectUnknownOptions } from '../options/known-names.js'
import type { RequestOptions } from '../options/request-options.js'
import type { BacklogTxn } from '../wire/backlog.js'
import type { Init } from '../wire/codec.js'
import { encodeBacklogTerms } from '../wire/encode-backlog-terms.js'
import type { BacklogTerms, TxnRequest, TxnResponse } from '../wire/generated/rpc.js'
import { KV } from '../wire/methods.js'
import { isDeeperThan, isReadOnly, TXN_DEPTH_MAX } from '../wire/txn-shape.js'
import { Compare } from './compare.js'
import { Op, type ResultsOf } from './op.js'
import { type OpResult, type TxnResult, toTxnResult } from './op-result.js'
import { describeRange } from './range.js'
import { checkRequestOptions } from './request-checks.js'

/** Parts of a nested transaction, named as in etcd's API. */
export interface TxnParts<
  Success extends readonly Op[] = readonly Op[],
  Failure extends readonly Op[] = readonly Op[],
> {
  /** Conditions, all of which must hold. */
  readonly compare?: readonly Compare[] | undefined
  /** Operations to execute if the conditions hold. */
  readonly success?: Success | undefined
  /** Operations to execute if the conditions do not hold. */
  readonly failure?: Failure | undefined
}

let getCalls: (txn: Txn) => Calls | undefined

/**
 * Builds a transaction. `if`, `then` and `else` add to it and return it.
 *
 * If the transaction is built in a single chain of calls, the compiler knows the type of each
 * result. If operations are added in a loop, check the `type` field of each result instead.
 *
 * @example
 * const { succeeded } = await client
 *   .txn()
 *   .if(compare('color').value('=', 'green'))
 *   .then(op.put('color', 'blue'))
 *   .commit()
 *
 * @typeParam Then results if the conditions hold.
 * @typeParam Else results if the conditions do not hold.
 */
export class Txn<
  Then extends readonly OpResult[] = readonly OpResult[],
  Else extends readonly OpResult[] = readonly OpResult[],
> {
  readonly #calls: Calls
  readonly #compares: Compare[] = []
  readonly #success: Op[] = []
  readonly #failure: Op[] = []
  #backlogPrefix: string | undefined
  #backlogTerms: BacklogTerms | undefined
  #skipsWait = false
  #rebase: string | undefined

  static {
    getCalls = (txn) => (#calls in txn ? txn.#calls : undefined)
  }

  /** @internal Created by `Client.txn`. */
  constructor(calls: Calls) {
    this.#calls = calls
  }

  /** Adds conditions, all of which must hold. */
  if(...compares: Compare[]): this {
    addCompares(this.#compares, compares)
    return this
  }

  /** Adds operations to execute if the conditions hold. */
  // biome-ignore lint/suspicious/noThenProperty: the name that all etcd clients use
  then<Ops extends readonly Op[]>(...ops: Ops): Txn<[...Then, ...ResultsOf<Ops>], Else> {
    if (ops.some((one) => typeof one === 'function'))
      throw invalidArgument('A transaction is not a promise. Await its commit().')
    addOps(this.#success, ops)
    return this as unknown as Txn<[...Then, ...ResultsOf<Ops>], Else>
  }

  /** Adds operations to execute if the conditions do not hold. */
  else<Ops extends readonly Op[]>(...ops: Ops): Txn<Then, [...Else, ...ResultsOf<Ops>]> {
    addOps(this.#failure, ops)
    return this as unknown as Txn<Then, [...Else, ...ResultsOf<Ops>]>
  }

  /**
   * @internal Has the transaction refused before the store is full; see wire/backlog.ts.
   * @param skipsWait see {@link BacklogTxn}.
   */
  addsToBacklog(prefix: string, terms?: BacklogTerms, skipsWait = false): this {
    this.#skipsWait = skipsWait
    this.#backlogPrefix = prefix
    this.#backlogTerms = terms
    return this
  }

  /** @internal Lets the leader compute the first put from a newer value; see wire/rebase.ts. */
  allowRebase(rebase: string): void {
    this.#rebase = rebase
  }

  /** The conditions and operations added so far. */
  get parts(): Required<TxnParts> {
    return { compare: this.#compares, success: this.#success, failure: this.#failure }
  }

  /**
   * Sends the transaction. If it contains no writes at any depth, it is a read: it adds nothing to
   * the log of a conclave cluster, and is retried after a failure.
   *
   * @throws {ConclaveError} `outcome-unknown`, `duplicate-key`, `too-many-operations`.
   */
  async commit(options: RequestOptions = {}): Promise<TxnResult<Then, Else>> {
    const request: BacklogTxn = createTxnRequest(this.#compares, this.#success, this.#failure)
    if (isDeeperThan(request, TXN_DEPTH_MAX))
      throw new ConclaveError(
        'too-many-operations',
        `The transaction has more than ${TXN_DEPTH_MAX} levels of nested transactions. Put them side by side, or split it.`,
      )
    if (this.#backlogPrefix !== undefined) request.backlogPrefix = Buffer.from(this.#backlogPrefix)
    if (this.#backlogTerms !== undefined)
      request.backlogTerms = encodeBacklogTerms(this.#backlogTerms)
    if (this.#skipsWait) request.skipsWait = true
    if (this.#rebase !== undefined) request.rebase = this.#rebase
    const response = await this.#calls.call(
      KV.txn,
      request,
      isReadOnly(request) ? 'read' : 'write',
      checkRequestOptions(options, 'txn().commit()'),
    )
    // The response has one result per requested operation.
    return toTxnResult(response) as TxnResult<Then, Else>
  }
}
recognizeCopies({ Txn })

/** Whether {@link commitWire} works with a client. It does not with one from another copy of the package. */
export function takesWire(client: { txn(): Txn }): boolean {
  return getCalls(client.txn()) !== undefined
}

/** Sends a transaction that writes, without checks or conversions. For paths where they cost too much. */
export function commitWire(
  client: { txn(): Txn },
  request: BacklogTxn,
  options?: RequestOptions,
): Promise<TxnResponse> {
  return getCalls(client.txn())!.call(KV.txn, request, 'write', options)
}

const PARTS: Known<keyof TxnParts> = { compare: true, success: true, failure: true }

/** Creates the request for a nested transaction. */
export function createNestedTxnRequest(nested: TxnParts | Txn): Init<TxnRequest> {
  const parts = nested instanceof Txn ? nested.parts : nested
  if (typeof parts !== 'object' || parts === null || Object.keys(parts).length === 0)
    throw invalidArgument(
      `The nested transaction must be a Txn or { compare, success, failure }, not ${describeRange(parts)}.`,
    )
  rejectUnknownOptions(parts, PARTS, 'op.txn')
  const { compare = [], success = [], failure = [] } = parts
  for (const [name, part] of Object.entries({ compare, success, failure }))
    checkList(part, `The ${name}`)
  addCompares([], compare)
  addOps([], success)
  addOps([], failure)
  return createTxnRequest(compare, success, failure)
}

function addCompares(to: Compare[], compares: readonly Compare[]): void {
  for (const one of compares) {
    if (!(one instanceof Compare))
      throw invalidArgument(
        `The condition must be created with compare(), such as compare(key).exists(), not ${describeValue(one)}.`,
      )
    to.push(one)
  }
}

function addOps(to: Op[], ops: readonly Op[]): void {
  for (const one of ops) {
    if (!(one instanceof Op))
      throw invalidArgument(
        `The operation must be created with op, such as op.put(key, value), not ${describeValue(one)}.`,
      )
    to.push(one)
  }
}

function createTxnRequest(
  compares: readonly Compare[],
  success: readonly Op[],
  failure: readonly Op[],
): Init<TxnRequest> {
  return {
    compare: compares.map(toWire),
    success: success.map(toWire),
    failure: failure.map(toWire),
  }
}

function toWire<T>(one: { readonly wire: T }): T {
  return one.wire
}
