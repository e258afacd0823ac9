/** Sends an HTTP request to one instance after another, and reports each result to the balancer. */

import type { InstancePicker, Target } from '../instance-picker.js'
import { CANCELLATION, isTimeout, type PickedInstance } from '../picked.js'
import type { AttemptFailure } from './http-attempt.js'

/** How an attempt has ended. */
export interface AttemptResult {
  /** Undefined if there was no response, or the connection was upgraded. */
  readonly status?: number | undefined
  readonly failure?: AttemptFailure
  /** Set if the caller's abort has caused the failure. */
  readonly abort?: { readonly reason: unknown; readonly wasWaiting: boolean } | undefined
}

/** How a kind of HTTP client sends a request, and when it repeats one. */
export interface RetryPolicy {
  /** Starts an attempt, and calls `end` once with its result. Must not throw. */
  send(target: Target, end: (result: AttemptResult) => void): void
  /** Whether a status counts as a failure of the instance. Must not throw. */
  isFailure(status: number): boolean
  /** Whether to try another instance. Called once for each failure. */
  shouldRetry(failure: AttemptFailure): boolean
}

/**
 * Tries instances until one has responded.
 *
 * @throws the error of the last attempt, or of the picker.
 */
export async function sendWithRetries(
  picker: Pick<InstancePicker, 'useNext' | 'recordFailure'>,
  policy: RetryPolicy,
): Promise<void> {
  const attempt = (target: Target) =>
    new Promise<AttemptFailure | undefined>((resolve) =>
      policy.send(target, (result) => {
        if (target.picked !== undefined) report(target.picked, result, policy)
        resolve(result.failure)
      }),
    )
  for (;;) {
    const failure = await picker.useNext(attempt)
    if (failure === undefined) return
    if (!policy.shouldRetry(failure)) throw failure.error
    picker.recordFailure(failure.error, failure.isAbandoned && failure.stage === 'sent')
  }
}

/** Counts a failure against the instance, unless the caller is responsible for it. */
function report(picked: PickedInstance, result: AttemptResult, policy: RetryPolicy): void {
  const { status, failure, abort } = result
  const badStatus = status && policy.isFailure(status) ? `status ${status}` : undefined
  if (failure === undefined) picked.done(badStatus)
  else if (abort === undefined && !failure.isOwn) picked.done(failure.error)
  else if (abort?.wasWaiting && isTimeout(abort.reason)) picked.done('timeout')
  else if (abort !== undefined && status !== undefined) picked.done(badStatus)
  else if (abort?.wasWaiting) picked.done(CANCELLATION)
  else picked[Symbol.dispose]()
}
