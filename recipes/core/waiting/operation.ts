/** Runs a recipe's operation within the caller's time limit. */

import type { ConclaveError, Keyspace } from '../../../client/index.js'
import { readProperty } from '../../../client/internal.js'
import { createOutcomeUnknownError, isOutcomeUnknown } from '../errors.js'
import { WaitContext, type WaitOptions } from './wait-context.js'
import { createTimeoutError } from './wait-timeout.js'

/** What an operation waits for, as described in its timeout error. */
export interface OperationInfo {
  /** Completes "waiting for …", such as "an item from the queue 'a'". */
  readonly label: string
  /**
   * Returns why the operation has not finished, such as "the queue is full". Undefined if it was
   * waiting for the cluster.
   */
  readonly getObstacle?: () => string | undefined
}

/**
 * Runs an operation until it settles. When the caller's time is up, `run` must reject with the
 * reason of the signal passed to it, or with an error caused by that reason.
 *
 * @throws {ConclaveError} `deadline-exceeded`, `cancelled`, or any other error that `run` throws.
 */
export async function runOperation<T>(
  client: Keyspace,
  { label, getObstacle }: OperationInfo,
  options: WaitOptions,
  run: (waiting: WaitContext) => Promise<T>,
): Promise<T> {
  const waiting = new WaitContext(client, options, label)
  waiting.setObstacle(getObstacle)
  try {
    return await run(waiting)
  } catch (error) {
    // The client wraps the signal's reason in an error of its own.
    if (!isAbortedBy(waiting, error)) throw error
    if (!isOutcomeUnknown(error)) throw waiting.endError
    const end = waiting.endError as ConclaveError
    throw end.timeoutReason === undefined ? error : createOutcomeUnknownError(end)
  } finally {
    waiting.close()
  }
}

/** Returns the error of an operation that has timed out without a `WaitContext`. */
export function createOperationTimeout(
  client: Keyspace,
  { label }: OperationInfo,
  timeoutMs: number,
) {
  const message = `Timed out after ${timeoutMs} ms waiting for ${label}`
  return createTimeoutError(client, {
    message,
    elapsedMs: timeoutMs,
    obstacle: undefined,
    abortReason: undefined,
  })
}

/** Whether the end of the wait has caused the error. */
function isAbortedBy({ signal }: WaitContext, error: unknown): boolean {
  return signal.aborted && readProperty(error, 'cause') === signal.reason
}
