/**
 * Records the calls that processes make with the client, and their outcomes.
 *
 * It works with simulated and real clusters. Every start and end gets the next position in one
 * common order, which also includes the lease and lock records made with
 * {@link Recorder.nextMoment}.
 *
 * Errors are classified conservatively, because checkers rely on them:
 *
 * | the client reports | read | write |
 * | --- | --- | --- |
 * | a rejection by etcd's rules, see {@link REJECTION_ERRORS} | rejected | rejected |
 * | `outcomeUnknown` | — | unknown |
 * | corruption: the member may have applied the write before detecting it | failed | unknown |
 * | anything else: never sent, too many requests, cancelled before sending | failed | failed |
 *
 * "Space exceeded" does not count as such a rejection, because a member over its quota returns it
 * for commands that it has applied. The client reports an unknown outcome for it, as for every
 * error that does not rule out that the write was applied.
 */

import type { Client } from '../../client/index.js'
import { ConclaveError, type Intent } from '../../client/index.js'
import type { Init } from '../../client/wire/codec.js'
import { type EtcdErrorName, findEtcdErrorName } from '../../client/wire/etcd-errors.js'
import type { TxnRequest } from '../../client/wire/generated/rpc.js'
import type { Method } from '../../client/wire/method.js'
import { KV, Lease } from '../../client/wire/methods.js'
import type { Call, Calls } from '../support/model/call.js'
import type { Moment } from './lock-record.js'
import type { Answer, Operation } from './operation.js'
import { readStreamed } from './range-pieces.js'

/** A process and its client. */
export interface RecordedClient {
  /** Name of the process, unique in a run. */
  readonly process: string
  readonly client: Client
}

/** Options for an operation. */
export interface PerformOptions {
  /** Timeout including all retries, in milliseconds; default: the client's. */
  readonly timeoutMs?: number | undefined
  readonly signal?: AbortSignal | undefined
  /** Read the range with RangeStream, without retries. It is recorded as a plain range. */
  readonly streamed?: boolean
}

/** An operation that is still pending. */
type Pending = { -readonly [Field in keyof Operation]: Operation[Field] }

/** Records operations. */
export class Recorder {
  readonly #operations: Pending[] = []
  readonly #nowMs: () => number
  readonly #onEnd: (operation: Operation) => void
  #nextPlace = 0

  /**
   * @param nowMs clock for all processes: virtual or monotonic milliseconds.
   * @param onEnd called with every completed operation.
   */
  constructor(nowMs: () => number, onEnd: (operation: Operation) => void = () => {}) {
    this.#nowMs = nowMs
    this.#onEnd = onEnd
  }

  /** All operations in order of start. Pending ones are completed later. */
  get operations(): readonly Operation[] {
    return this.#operations
  }

  /** Current time of the common clock in milliseconds. */
  get nowMs(): number {
    return this.#nowMs()
  }

  /** Returns the next position in the common order. */
  nextMoment(): Moment {
    return { at: this.#nextPlace++, ms: this.nowMs }
  }

  /** Executes and records a call. Never rejects for errors that a cluster or network can cause. */
  async perform(
    { process, client }: RecordedClient,
    call: Call,
    options: PerformOptions = {},
  ): Promise<Operation & { readonly answer: Answer }> {
    const began = this.nextMoment()
    const operation: Pending = {
      id: this.#operations.length,
      process,
      call,
      began: began.at,
      ended: Number.POSITIVE_INFINITY,
      beganMs: began.ms,
      endedMs: undefined,
      answer: undefined,
      ...(options.streamed && { streamed: true }),
    }
    this.#operations.push(operation)
    const answer = await sendCall(client, call, options)
    const ended = this.nextMoment()
    if (answer.kind !== 'unknown') operation.ended = ended.at
    operation.endedMs = ended.ms
    operation.answer = answer
    this.#onEnd(operation)
    return operation as Operation & { readonly answer: Answer }
  }
}

const METHODS: {
  readonly [Kind in Call['kind']]: Method<Calls[Kind][0], Calls[Kind][1], 'unary'>
} = {
  range: KV.range,
  put: KV.put,
  deleteRange: KV.deleteRange,
  txn: KV.txn,
  compaction: KV.compact,
  leaseGrant: Lease.leaseGrant,
  leaseRevoke: Lease.leaseRevoke,
}

async function sendCall(client: Client, call: Call, options: PerformOptions): Promise<Answer> {
  const intent = intentOf(call)
  const method = METHODS[call.kind] as Method<Call['request'], Calls[Call['kind']][1], 'unary'>
  const { streamed = false, ...limits } = options
  try {
    if (streamed && call.kind === 'range')
      return { kind: 'ok', response: await readStreamed(client, call.request, limits) }
    const request = call.request as Init<Call['request']>
    return { kind: 'ok', response: await client.rpc(method, request, { ...limits, intent }) }
  } catch (error) {
    if (error instanceof ConclaveError) return classifyError(error, intent)
    throw error
  }
}

/** The intent that a user would declare: a transaction without writes is a read. */
export function intentOf(call: Call): Intent {
  if (call.kind === 'range') return 'read'
  return call.kind === 'txn' && onlyReads(call.request) ? 'read' : 'write'
}

function onlyReads({ success, failure }: TxnRequest): boolean {
  return [...success, ...failure].every(
    ({ requestPut, requestDeleteRange, requestTxn }) =>
      !requestPut && !requestDeleteRange && (!requestTxn || onlyReads(requestTxn)),
  )
}

/** Errors of etcd's data model, returned before anything was changed. */
const REJECTION_ERRORS: ReadonlySet<EtcdErrorName> = new Set([
  'emptyKey',
  'keyNotFound',
  'valueProvided',
  'leaseProvided',
  'tooManyOps',
  'duplicateKey',
  'invalidSortOption',
  'compacted',
  'futureRev',
  'leaseNotFound',
  'leaseExist',
  'leaseTTLTooLarge',
  'requestTooLarge',
])

/** Classifies a client error; see the table at {@link Recorder}. */
export function classifyError(error: ConclaveError, intent: Intent): Answer {
  const name = findEtcdErrorName(error.etcd?.text ?? '')
  if (error.outcomeUnknown || (intent === 'write' && error.code === 'corrupt'))
    return { kind: 'unknown', reason: name ?? error.code }
  if (name !== undefined && REJECTION_ERRORS.has(name)) return { kind: 'rejected', error: name }
  return { kind: 'failed', reason: name ?? error.code }
}
