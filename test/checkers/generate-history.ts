/**
 * Generates random correct histories: calls from several processes overlap, each takes effect
 * between its start and end, and some never get a response.
 *
 * A follower lags behind the model and serves serializable reads.
 */

import type { PutRequest, RequestOp, TxnRequest } from '../../client/wire/generated/rpc.js'
import type { Call, Outcome } from '../support/model/call.js'
import { CallGenerator, type CallGeneratorOptions } from '../support/model/generate.js'
import { Model } from '../support/model/model.js'
import { bytesOf } from '../support/model/requests.js'
import { SeededRandom } from '../support/random.js'
import { isSerializable } from './call-parts.js'
import {
  FAILED,
  HistoryBuilder,
  type MutableOperation,
  toAnswer,
  UNKNOWN,
} from './history-builder.js'
import { toCall } from './log-replay.js'

/** Options for {@link generateHistory}. */
export interface GenerateHistoryOptions extends CallGeneratorOptions {
  readonly operations: number
  readonly processes?: number
  /**
   * Probability that a call gets no response; default 0.05. About half of these calls take effect
   * later.
   */
  readonly unknown?: number
  /** Whether serializable reads may return old states; default true. */
  readonly staleReads?: boolean
  /** Returns a replacement for a generated call. By default, calls are not replaced. */
  readonly rewrite?: (call: Call, random: SeededRandom, model: Model) => Call
}

const DEFAULTS = { processes: 5, unknown: 0.05, staleReads: true }

/** A call in flight. */
interface PendingCall {
  readonly operation: MutableOperation
  outcome: Outcome | undefined
  readonly lost: boolean
}

/** Generates the history for a seed. */
export function generateHistory(seed: number, options: GenerateHistoryOptions): HistoryBuilder {
  return new HistoryGenerator(seed, options).generate()
}

class HistoryGenerator {
  readonly #builder = new HistoryBuilder()
  readonly #random: SeededRandom
  readonly #generator: CallGenerator
  readonly #options: GenerateHistoryOptions & typeof DEFAULTS
  readonly #pendingCalls: (PendingCall | undefined)[]
  /** Calls without a response that may still take effect. */
  readonly #lostCalls: Call[] = []
  readonly #follower = new Model()
  #followed = 0
  #values = 0

  constructor(seed: number, options: GenerateHistoryOptions) {
    this.#random = new SeededRandom(seed)
    this.#generator = new CallGenerator(this.#random, { invalid: 0.005, ...options })
    this.#options = { ...DEFAULTS, ...options }
    this.#pendingCalls = Array.from({ length: this.#options.processes }, () => undefined)
  }

  generate(): HistoryBuilder {
    while (this.#builder.operations.length < this.#options.operations) this.#step()
    return this.#builder
  }

  #step(): void {
    if (this.#random.chance(0.3)) this.#follow()
    if (this.#lostCalls.length > 0 && this.#random.chance(0.02))
      this.#builder.execute(this.#lostCalls.pop()!)
    const process = this.#random.between(0, this.#pendingCalls.length - 1)
    const each = this.#pendingCalls[process]
    if (each === undefined) this.#pendingCalls[process] = this.#begin(`c${process}`)
    else if (each.outcome === undefined && !each.lost) each.outcome = this.#applyCall(each)
    else this.#pendingCalls[process] = this.#end(each)
  }

  #begin(process: string): PendingCall {
    const { model } = this.#builder
    const generated = this.#generator.next(model)
    const rewritten = this.#options.rewrite?.(generated, this.#random, model) ?? generated
    const call = this.#unique(rewritten, process)
    const operation = this.#builder.begin(process, call)
    return { operation, outcome: undefined, lost: this.#random.chance(this.#options.unknown) }
  }

  #applyCall({ operation: { call } }: PendingCall): Outcome {
    if (this.#options.staleReads && isSerializable(call)) return this.#follower.execute(call)
    return this.#builder.execute(call)
  }

  #end({ operation, outcome, lost }: PendingCall): undefined {
    if (!lost) this.#builder.end(operation, toAnswer(outcome!))
    else if (this.#random.chance(0.2)) this.#builder.end(operation, FAILED)
    else {
      this.#builder.end(operation, UNKNOWN)
      if (this.#random.chance(0.6)) this.#lostCalls.push(operation.call)
    }
    return undefined
  }

  /** Applies the next log entry to the follower. */
  #follow(): void {
    const entry = this.#builder.log[this.#followed]
    const call = entry?.command && toCall(entry.command)
    if (call === undefined) return
    this.#follower.execute(call)
    this.#followed++
  }

  /** Replaces the values of a call with unique ones. */
  #unique(call: Call, process: string): Call {
    const put = (request: PutRequest): PutRequest => {
      if (request.value.length === 0) return request
      return { ...request, value: bytesOf(`${process}#${this.#values++}`) }
    }
    const op = (each: RequestOp): RequestOp => ({
      ...each,
      requestPut: each.requestPut && put(each.requestPut),
      requestTxn: each.requestTxn && txn(each.requestTxn),
    })
    const txn = (request: TxnRequest): TxnRequest => ({
      ...request,
      success: request.success.map(op),
      failure: request.failure.map(op),
    })
    if (call.kind === 'put') return { kind: 'put', request: put(call.request) }
    return call.kind === 'txn' ? { kind: 'txn', request: txn(call.request) } : call
  }
}
