/** Decides which requests may be retried after a failure. */

import type { BackoffBounds } from '../backoff.js'
import type { Intent } from '../errors.js'
import { findEtcdErrorName, isPasswordRefusal, resolveStatus } from '../wire/etcd-errors.js'
import { type RpcError, Status } from '../wire/status.js'

/**
 * Whether the request may be retried. For a read, that is the case if the member is unavailable. A
 * write may be retried only if it was provably not sent, or was rejected; otherwise it could be
 * applied twice (etcd issues 14890 and 18424).
 */
export function mayRetry(error: RpcError, intent: Intent): boolean {
  if (resolveStatus(error) === Status.CANCELLED) return false
  if (error.neverSent || isNoLeaderRefusal(error)) return true
  return intent === 'read' && isEndpointFailure(error)
}

/** Whether the failure is caused by the endpoint and not by the request. */
export function isEndpointFailure(error: RpcError): boolean {
  const status = resolveStatus(error)
  return status === Status.UNAVAILABLE || status === Status.DEADLINE_EXCEEDED
}

/**
 * Whether a learner rejected the request. The request had no effect, and a voting member would
 * serve it.
 */
export function isLearnerRefusal(error: RpcError): boolean {
  return findEtcdErrorName(error.details) === 'notSupportedForLearner'
}

/** Whether a member rejected the request because it has no leader. The request had no effect. */
export function isNoLeaderRefusal(error: RpcError): boolean {
  return findEtcdErrorName(error.details) === 'noLeader'
}

/** Whether a stream would fail on every endpoint. */
export function isPermanentFailure(error: RpcError): boolean {
  const name = findEtcdErrorName(error.details)
  const status = resolveStatus(error)
  return (
    status === Status.UNIMPLEMENTED ||
    status === Status.PERMISSION_DENIED ||
    status === Status.UNAUTHENTICATED ||
    isPasswordRefusal(error) ||
    // A client with credentials changes the status to UNAVAILABLE: its next stream has a token.
    (name === 'userEmpty' && status !== Status.UNAVAILABLE)
  )
}

/** Limits for retrying a request. */
export interface RetryBounds extends BackoffBounds {
  /** Maximum number of attempts per call, including the first. */
  readonly attemptsMax: number
}

/** Default limits: as many attempts as the call's timeout allows. */
export const RETRY_DEFAULT: RetryBounds = {
  attemptsMax: Number.POSITIVE_INFINITY,
  minMs: 50,
  maxMs: 2_000,
}

/** A read's timeout is divided by the number of endpoints, but at most by this number. */
const READ_SHARES_MAX = 3

/**
 * Returns the time limit for one attempt, in milliseconds.
 *
 * A read gets only a share of the timeout, so that there is time to try other endpoints. A write
 * gets all the remaining time, because its outcome is unknown after a timeout.
 */
export function computeAttemptTimeoutMs(
  intent: Intent,
  timeoutMs: number,
  leftMs: number,
  endpoints: number,
): number {
  if (intent === 'write' || endpoints === 1) return leftMs
  return Math.min(leftMs, timeoutMs / Math.min(endpoints, READ_SHARES_MAX))
}
