/** The error for a wait that has timed out: it says whether others or the cluster were the cause. */

import {
  ConclaveError,
  type ErrorCode,
  type Holder,
  type Keyspace,
  type RequestOptions,
} from '../../../client/index.js'
import { isError } from '../../../client/internal.js'
import { hasCode, isTransient } from '../errors.js'
import { findOutage } from './responses.js'

/** What blocks a wait: an error, or a clause such as "the key a/b is in front". */
export type Obstacle = Error | string

/** Reads the holder of what a caller waits for. Undefined if there is none. */
export type HolderReader = (options: RequestOptions) => Promise<Holder | undefined>

/** What is known about a wait when its time is up. */
export interface TimedOutWait {
  /** Start of the message, such as "Timed out waiting for the lock 'a'". */
  readonly message: string
  readonly elapsedMs: number
  /** Undefined if the wait was waiting for the cluster. */
  readonly obstacle: Obstacle | undefined
  /** Reason of the caller's signal, if that ended the wait. */
  readonly abortReason: unknown
}

/** How long a request must have had no response to count as an outage, in milliseconds. */
const OUTAGE_MS = 1_000

/** Creates the error from what the client knows. */
export function createTimeoutError(client: Keyspace, wait: TimedOutWait): ConclaveError {
  const { message, elapsedMs, obstacle, abortReason } = wait
  if (isError(obstacle)) {
    // More time would not help after a refused login.
    const code = hasCode(obstacle, 'unauthenticated') ? 'unauthenticated' : chooseCode(client, wait)
    return new ConclaveError(code, `${message}: ${(obstacle as Error).message}`, {
      cause: obstacle,
      timeoutReason: hasCode(obstacle, 'taken') ? 'busy' : 'unavailable',
    })
  }
  const isOwnLimit = obstacle === undefined && abortReason === undefined
  const outage = findOutage(client, isOwnLimit ? Math.min(OUTAGE_MS, elapsedMs / 2) : OUTAGE_MS)
  if (outage !== undefined || isOwnLimit) return createUnavailableError(client, wait, outage)
  if (obstacle !== undefined) return createBusyError(wait)
  // The caller's signal may have had no time left.
  const advice = `The call had waited ${Math.round(elapsedMs)} ms. Give the signal more time.`
  return new ConclaveError('deadline-exceeded', `${message}. ${advice}`, { cause: abortReason })
}

/** Creates the error of a call that has timed out on a short path, without a wait. */
export function createRequestTimeout(client: Keyspace, label: string, timeoutMs: number) {
  const message = `Timed out after ${timeoutMs} ms waiting for ${label}`
  return createTimeoutError(client, {
    message,
    elapsedMs: timeoutMs,
    obstacle: undefined,
    abortReason: undefined,
  })
}

/** As with a request of the client, a time limit that passes in an outage gives `unavailable`. */
function chooseCode({ connectionError }: Keyspace, { abortReason }: TimedOutWait): ErrorCode {
  return connectionError && abortReason === undefined ? 'unavailable' : 'deadline-exceeded'
}

/** Whether the caller's signal has timed out, although neither the cluster nor others were to blame. */
export function isCallerTimeout(error: unknown, signal: AbortSignal | undefined): boolean {
  if (!signal?.aborted || !hasCode(error, 'deadline-exceeded')) return false
  return error.timeoutReason === undefined && error.cause === signal.reason
}

/**
 * Asks the cluster for the holder after a wait was found `busy`. That also reveals an outage which
 * began during the wait. Never rejects.
 */
export async function confirmBusy(
  client: Keyspace,
  wait: TimedOutWait,
  read: () => Promise<Holder | undefined>,
): Promise<ConclaveError> {
  try {
    return createBusyError(wait, await read())
  } catch (error) {
    return isTransient(error) ? createUnavailableError(client, wait, error) : createBusyError(wait)
  }
}

function createBusyError(wait: TimedOutWait, heldBy?: Holder): ConclaveError {
  const holder = describeHolder(heldBy)
  return new ConclaveError('deadline-exceeded', `${wait.message}: ${wait.obstacle}.${holder}`, {
    cause: wait.abortReason,
    timeoutReason: 'busy',
    heldBy,
  })
}

/** Returns a sentence with a space in front; empty if the holder has no name. */
export function describeHolder(heldBy: Holder | undefined): string {
  return heldBy?.owner ? ` The holder is ${quote(heldBy.owner)}.` : ''
}

function createUnavailableError(client: Keyspace, wait: TimedOutWait, outage: unknown) {
  const text = client.connectionError?.etcd?.text
  const message = `${wait.message}: the cluster did not respond${text ? ` (${text})` : ''}.`
  return new ConclaveError(chooseCode(client, wait), message, {
    cause: outage ?? wait.abortReason,
    timeoutReason: 'unavailable',
  })
}

/** Quotes text from the store: at most 100 characters, with control characters escaped. */
function quote(text: string): string {
  return JSON.stringify(text.length > 100 ? `${text.slice(0, 100)}…` : text)
}
