/** The position in the order of revisions that a response claims for its operation. */

import type { Calls } from '../../support/model/call.js'
import { hasChangedKeys, isSerializable } from '../call-parts.js'
import type { Operation } from '../operation.js'

/** An operation and its revision. */
export interface Claim {
  readonly operation: Operation
  /**
   * For a change, the revision that it created; otherwise the revision of the state that it read.
   */
  readonly revision: number
  readonly changes: boolean
  /** Whether the operation was a serializable read, which may return an old state. */
  readonly serializable: boolean
  /** Undefined for an operation without a response whose change was found in the store. */
  readonly response: Calls[keyof Calls][1] | undefined
}

/** Returns the claim of an operation, or undefined if it has no response. */
export function toClaim(operation: Operation): Claim | undefined {
  const { answer, call } = operation
  if (answer?.kind !== 'ok') return undefined
  const { response } = answer
  const revision = response.header?.revision ?? 0
  const changes = hasChangedKeys(call, response)
  return { operation, revision, changes, serializable: isSerializable(call), response }
}

/**
 * Whether an operation without a response may have been executed. This includes operations that a
 * member rejected because it was over its quota, because such a member still applies them.
 */
export function mayHaveHappened({ answer }: Operation): boolean {
  if (answer === undefined || answer.kind === 'unknown') return true
  return answer.kind === 'rejected' && answer.error === 'noSpace'
}
