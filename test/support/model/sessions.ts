/**
 * Model of pipeline sessions (docs/internals/protocol.md). Each write in a session has a sequence number, and
 * is executed once and in order.
 *
 * A session belongs to a lease. The model keeps the number of its last executed write, and the
 * number up to which the client has acknowledged answers. The caller executes the writes.
 */

import { InvalidMessage } from '../../../client/wire/codec.js'
import { etcdErrors } from '../../../client/wire/etcd-errors.js'
import type { PipelineBatch } from '../../../client/wire/generated/command.js'
import { PipelineCall, type PipelineError } from '../../../client/wire/generated/pipeline.js'
import { Status } from '../../../client/wire/status.js'
import type { Call, Calls, Outcome } from './call.js'

/** Answer to a write in a session. */
export type SessionAnswer =
  | { readonly ok: true; readonly response: Calls[Call['kind']][1] }
  | { readonly ok: false; readonly error: PipelineError }

/** A write that was executed or rejected. Either uses up its sequence number. */
export interface NumberedCall {
  readonly sequence: number
  /**
   * Undefined for bytes that cannot be decoded, and for a call that a member rejected before
   * proposing it.
   */
  readonly call: Call | undefined
  readonly answer: SessionAnswer
}

/** An active session. */
export interface ModelSession {
  /** Index of the entry that granted its lease. */
  readonly grantedIndex: number
  /** Number of the last executed or rejected write, or 0 before the first. */
  applied: number
  /** Number up to which answers have been dropped. */
  acknowledged: number
}

/** Limits for the stored answers of a session. */
export interface SessionBounds {
  /** Number of stored answers at which further writes are rejected. */
  readonly answersMax: number
  /** Number of rejections that are stored in addition. After that, writes are ignored. */
  readonly refusalsMax: number
}

/**
 * Initial nesting depth for decoding a call, so that the request inside it starts at depth 0, as if
 * it were decoded on its own.
 */
const CALL_DEPTH = -1

/** Errors that only sessions return. */
const INVALID_CALL: PipelineError = {
  status: Status.INVALID_ARGUMENT,
  text: 'conclave: the call cannot be read',
}
const NUMBERED_READ: PipelineError = {
  status: Status.INVALID_ARGUMENT,
  text: 'conclave: a call that only reads takes no sequence number',
}

/** All active sessions. */
export class ModelSessions {
  /** Sessions by lease id. Every existing lease has one. */
  readonly active = new Map<bigint, ModelSession>()
  readonly #bounds: SessionBounds

  constructor(bounds: SessionBounds) {
    this.#bounds = bounds
  }

  /** Adds a session for a granted lease. */
  addSession(id: bigint, grantedIndex: number): void {
    this.active.set(id, { grantedIndex, applied: 0, acknowledged: 0 })
  }

  /** Removes the session of a lease that has ended. */
  removeSession(id: bigint): void {
    this.active.delete(id)
  }

  /**
   * Executes a batch.
   *
   * @param execute executes or rejects the call with this number. `call` is undefined for bytes
   *   that cannot be decoded. The function must call `addSession` and `removeSession` for leases.
   * @returns the new writes in order, or undefined if there is no such session.
   */
  run(
    batch: PipelineBatch,
    execute: (call: Call | undefined, sequence: number) => Outcome | undefined,
  ): NumberedCall[] | undefined {
    const session = this.active.get(batch.session)
    if (session?.grantedIndex !== batch.grantedIndex) return undefined
    const acknowledged = Math.min(batch.acknowledged, session.applied)
    session.acknowledged = Math.max(session.acknowledged, acknowledged)
    const ran: NumberedCall[] = []
    for (const [i, bytes] of batch.calls.entries()) {
      const sequence = batch.first + i
      const kept = session.applied - session.acknowledged
      const { answersMax, refusalsMax } = this.#bounds
      if (sequence !== session.applied + 1 || kept >= answersMax + refusalsMax) continue
      session.applied++
      ran.push({ sequence, ...runCall(bytes, sequence, kept >= answersMax, execute) })
      // The call has revoked the lease of its own session, so the remaining calls are skipped.
      if (this.active.get(batch.session) !== session) break
    }
    return ran
  }
}

function runCall(
  bytes: Uint8Array,
  sequence: number,
  isFull: boolean,
  execute: (call: Call | undefined, sequence: number) => Outcome | undefined,
): Pick<NumberedCall, 'call' | 'answer'> {
  const reject = (error: PipelineError, call?: Call) =>
    ({ call, answer: { ok: false, error } }) as const
  if (isFull) return reject(toPipelineError('requestTooManyRequests'))
  const message = tryDecodeCall(bytes)
  if (message === undefined || (message.sequence !== 0 && message.sequence !== sequence))
    return reject(INVALID_CALL)
  if (message.refusal) return reject(message.refusal)
  const call = readCall(message)
  const outcome = execute(call, sequence)
  if (outcome === undefined) return reject(call === undefined ? INVALID_CALL : NUMBERED_READ, call)
  if (!outcome.ok) return reject(toPipelineError(outcome.error), call)
  return { call, answer: outcome }
}

/** Converts an error to the wire format. */
export function toPipelineError(error: keyof typeof etcdErrors): PipelineError {
  const { code, text } = etcdErrors[error]
  return { status: code, text }
}

/** Whether a call must not have a sequence number. A read with nested transactions may have one. */
export function isReadOnlyCall(call: Call): boolean {
  if (call.kind !== 'txn') return call.kind === 'range'
  const { success, failure } = call.request
  return [...success, ...failure].every(({ requestRange }) => requestRange !== undefined)
}

/** Decodes a call. */
export function readCall(message: PipelineCall): Call | undefined {
  const { range, put, deleteRange, txn, compaction, leaseGrant, leaseRevoke } = message
  if (range) return { kind: 'range', request: range }
  if (put) return { kind: 'put', request: put }
  if (deleteRange) return { kind: 'deleteRange', request: deleteRange }
  if (txn) return { kind: 'txn', request: txn }
  if (compaction) return { kind: 'compaction', request: compaction }
  if (leaseGrant) return { kind: 'leaseGrant', request: leaseGrant }
  return leaseRevoke && { kind: 'leaseRevoke', request: leaseRevoke }
}

function tryDecodeCall(bytes: Uint8Array): PipelineCall | undefined {
  try {
    return PipelineCall.decode(bytes, undefined, CALL_DEPTH)
  } catch (error) {
    if (!(error instanceof InvalidMessage)) throw error
    return undefined
  }
}
