/**
 * Operations and their outcomes, the input of the checkers.
 *
 * Operations are recorded at the client's API, so the client's retries are checked as well. One
 * recorder numbers the starts and ends of all operations in order: `a.ended < b.began` means that
 * `a` ended before `b` began.
 */

import type { EtcdErrorName } from '../../client/wire/etcd-errors.js'
import type { Call, Calls } from '../support/model/call.js'

/** Outcome of an operation. */
export type Answer =
  /** Executed, with this response. */
  | { readonly kind: 'ok'; readonly response: Calls[Call['kind']][1] }
  /** Rejected by etcd's rules; not executed. */
  | { readonly kind: 'rejected'; readonly error: EtcdErrorName }
  /** Certainly not executed, for another reason: no leader, no connection, too many requests. */
  | { readonly kind: 'failed'; readonly reason: string }
  /** May have been executed, may be executed later, or never. */
  | { readonly kind: 'unknown'; readonly reason: string }

/** One operation. */
export interface Operation {
  /** Number in order of start, from 0. */
  readonly id: number
  /** Name of the process. Its operations may overlap. */
  readonly process: string
  readonly call: Call
  /** Position in the common order of starts and ends. */
  readonly began: number
  /**
   * Position of the end. Infinity while the operation is pending, and if its outcome is unknown,
   * because it may still take effect.
   */
  readonly ended: number
  /** Virtual or monotonic milliseconds, for messages and the lease rules. */
  readonly beganMs: number
  /** Undefined while it is pending. */
  readonly endedMs: number | undefined
  /** Undefined while it is pending, which counts as unknown. */
  readonly answer: Answer | undefined
  /** Whether the response came in parts on a stream. */
  readonly streamed?: boolean
}

/** A violated rule, or a check that could not be completed, which also fails the run. */
export interface Violation {
  /** Name of the rule. */
  readonly rule: string
  /** What is wrong, with the operations and revisions involved. */
  readonly message: string
  /** The checker reached its limit. */
  readonly undecided?: true
}
