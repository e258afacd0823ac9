/** Sends a request until the cluster responds, and settles what a lost response leaves in doubt. */

import type { ConclaveError, Keyspace } from '../../../client/index.js'
import { type BackoffBounds, computeBackoffMs, sleep, toError } from '../../../client/internal.js'
import { hasCode, isOutcomeUnknown, isTransient, withOutcomeUnknown } from '../errors.js'
import { type FailureReporter, getConnectionReporter } from '../failure-reporter.js'
import { hasLongerTimeout, type WaitOptions } from '../waiting/limits.js'
import { trackRequest } from '../waiting/responses.js'

/** What ends the retries: a wait, a session, or just a signal. */
export interface Lifetime {
  readonly client: Keyspace
  /** Ends the delay before a retry. */
  readonly signal?: AbortSignal | undefined
  /** Called before each attempt, and with each failure. Default: throws the reason of the signal. */
  throwIfEnded?(failure?: unknown): void
}

/** What a {@link commit} does besides retrying. */
export interface CommitTerms<T> {
  /**
   * Finds out what a request without a response has done. Returns its result if it was applied.
   * Otherwise the request is sent again, so it must do no harm if it arrives late. This runs even
   * after the lifetime has ended, so that the caller can undo the write.
   */
  readonly settle?: (error: ConclaveError) => Promise<T | undefined>
  /** The session whose lease is the only one in the request. It is lost if that lease is gone. */
  readonly session?: { lose(reason: 'expired', cause: ConclaveError): void }
  /** Bounds on the delays between attempts. Default: 50 ms to 1 s. */
  readonly backoff?: BackoffBounds
  /** Receives the failures. Default: the client's reporter for outages. */
  readonly reporter?: FailureReporter
}

const BACKOFF: BackoffBounds = { minMs: 50, maxMs: 1_000 }
const NO_TERMS = {}
const STOPPED = Symbol('stopped')

/**
 * Calls `send` until it succeeds, a retry cannot help, or the lifetime ends.
 *
 * @param send a read, a write whose condition fails once it has been applied, or one that `settle`
 *   finds. It learns whether an earlier attempt may have been applied.
 * @throws the last error, or the one that ended the lifetime. It has `outcomeUnknown` if an attempt
 *   may have been applied.
 */
export async function commit<T>(
  lifetime: Lifetime,
  send: (isInDoubt: boolean) => Promise<T>,
  terms: CommitTerms<T> = NO_TERMS,
): Promise<T> {
  const { client } = lifetime
  const { settle, session, backoff = BACKOFF } = terms
  const reporter = terms.reporter ?? getConnectionReporter(client)
  let isInDoubt = false
  try {
    for (let retries = 0; ; retries++) {
      throwIfEnded(lifetime)
      const request = trackRequest(client)
      const startedAtMs = client.clock.now()
      try {
        const result = await send(isInDoubt)
        reporter.reportRecovery()
        return result
      } catch (error) {
        if (hasCode(error, 'lease-not-found')) session?.lose('expired', error)
        if (isOutcomeUnknown(error)) {
          isInDoubt = settle === undefined
          const settled = await settle?.(error)
          if (settled !== undefined) return settled
        }
        throwIfEnded(lifetime, error)
        if (!isTransient(error)) throw error
        reporter.reportFailure(toError(error), startedAtMs)
      } finally {
        request.remove()
      }
      const delayMs = computeBackoffMs(backoff, retries, 'half', client.random)
      await sleep(client.clock, delayMs, lifetime.signal)
    }
  } catch (error) {
    throw isInDoubt ? withOutcomeUnknown(error) : error
  }
}

/**
 * Like {@link commit}, for background work that just stops: returns undefined then. It always makes
 * one attempt.
 *
 * @param shouldStop called with each failure, and without one after each delay. Must return true
 *   eventually.
 * @param signal ends a delay early.
 */
export async function commitUntil<T>(
  client: Keyspace,
  shouldStop: (failure?: unknown) => boolean,
  send: (isInDoubt: boolean) => Promise<T>,
  signal?: AbortSignal,
  terms?: CommitTerms<T>,
): Promise<T | undefined> {
  let checks = 0
  const throwIfEnded = (failure?: unknown) => {
    if (checks++ > 0 && shouldStop(failure)) throw STOPPED
  }
  try {
    return await commit({ client, signal, throwIfEnded }, send, terms)
  } catch (error) {
    if (error === STOPPED) return undefined
    throw error
  }
}

/**
 * Sends a request that several calls may share, and that therefore has the client's `timeoutMs`. For a
 * call with a longer one, it is sent again after each error that allows that, until the wait ends.
 */
export function commitShared<T>(
  waiting: Lifetime,
  options: WaitOptions,
  send: () => Promise<T>,
): Promise<T> {
  return hasLongerTimeout(waiting.client, options) ? commitResending(waiting, send) : send()
}

/** Like {@link commit}, for a write that is not safe to repeat: a lost response ends the retries. */
export function commitResending<T>(waiting: Lifetime, send: () => Promise<T>): Promise<T> {
  const throwIfEnded = (failure?: unknown) => {
    if (failure !== undefined && !mayResend(failure)) throw failure
    waiting.throwIfEnded?.()
  }
  return commit({ client: waiting.client, signal: waiting.signal, throwIfEnded }, send)
}

/** Whether the request has changed nothing, and may succeed when the cluster is back. */
export function mayResend(error: unknown): boolean {
  return isTransient(error) && !isOutcomeUnknown(error)
}

function throwIfEnded(lifetime: Lifetime, failure?: unknown): void {
  if (lifetime.throwIfEnded === undefined) lifetime.signal?.throwIfAborted()
  else lifetime.throwIfEnded(failure)
}
