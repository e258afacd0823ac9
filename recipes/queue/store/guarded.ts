/** Retries the requests of a queue until the cluster responds. */

import { ConclaveError, type Keyspace, type RequestOptions } from '../../../client/index.js'
import { messageOf } from '../../../client/internal.js'
import { commit, commitUntil } from '../../core/commits/commit.js'
import { hasCode } from '../../core/errors.js'
import type { Session } from '../../core/session/session.js'
import { noteResponse } from '../../core/waiting/responses.js'
import type { WaitContext } from '../../core/waiting/wait-context.js'

/**
 * Result of the transaction:
 *
 * - `done`: it was applied.
 * - `rejected`: its condition was false.
 * - `perhaps`: its condition was false, possibly because an earlier request without a response was
 *   applied.
 * - `given-up`: `shouldStop` returned true first.
 */
export type GuardedOutcome = 'done' | 'rejected' | 'perhaps' | 'given-up'

/**
 * Retries a transaction until the cluster responds. The transaction must make its own condition
 * false, for example by deleting a key that must exist, so that a retry is not applied twice.
 *
 * @param shouldStop called after each failure; returns true to give up, which it must do
 *   eventually.
 * @param holds sends one request; returns whether the condition held.
 */
export async function commitGuarded(
  client: Keyspace,
  shouldStop: () => boolean,
  holds: () => Promise<boolean>,
  signal: AbortSignal,
): Promise<GuardedOutcome> {
  const send = async (isInDoubt: boolean) => {
    if (await holds()) return 'done'
    return isInDoubt ? 'perhaps' : 'rejected'
  }
  return (await commitUntil(client, shouldStop, send, signal)) ?? 'given-up'
}

/** Retries a request that is safe to repeat. @throws the error that ended the wait, if it ends. */
export async function retryRequest<T>(waiting: WaitContext, send: () => Promise<T>): Promise<T> {
  const response = await commit(waiting, send)
  noteResponse(waiting.client)
  return response
}

/** Whether the server has rejected a transaction for its size. */
export function isTooLarge(error: unknown): boolean {
  return hasCode(error, 'too-many-operations') || hasCode(error, 'request-too-large')
}

/** Returns options that end a request when its session would have expired, if not before. */
export function limitToSession({ client, ttlSeconds }: Session): RequestOptions {
  return { timeoutMs: Math.min(client.timeoutMs ?? Number.POSITIVE_INFINITY, ttlSeconds * 1_000) }
}

/** Creates the error for a call that has ended after a write without a response. */
export function createDoubtError(text: string, cause: unknown): ConclaveError {
  const message = `${text}: ${messageOf(cause)}`
  return new ConclaveError('outcome-unknown', message, { cause, outcomeUnknown: true })
}
