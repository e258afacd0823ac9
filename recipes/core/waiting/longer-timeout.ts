/**
 * Lets a call wait for the cluster for longer than the client's `timeoutMs`. A request that several
 * calls may share always has that limit, so such a call needs more than one.
 */

import type { Keyspace } from '../../../client/index.js'
import { sleep } from '../../../client/internal.js'
import { isOutcomeUnknown, isTransient } from '../errors.js'
import type { WaitContext, WaitOptions } from './wait-context.js'

/** Pause before the next request, in milliseconds. */
export const RESEND_DELAY_MS = 200

/** Whether the caller allows more time than one request has. */
export function hasLongerTimeout(client: Keyspace, { timeoutMs = 0 }: WaitOptions): boolean {
  return timeoutMs > (client.timeoutMs ?? Number.POSITIVE_INFINITY)
}

/** Whether the request has changed nothing, and may succeed when the cluster is back. */
export function mayResend(error: unknown): boolean {
  return isTransient(error) && !isOutcomeUnknown(error)
}

/** Calls `send`, and with a longer timeout again after each error that allows it, until the wait ends. */
export function resendWithinTimeout<T>(
  waiting: WaitContext,
  options: WaitOptions,
  send: () => Promise<T>,
): Promise<T> {
  return hasLongerTimeout(waiting.client, options) ? resend(waiting, send) : send()
}

async function resend<T>(waiting: WaitContext, send: () => Promise<T>): Promise<T> {
  for (;;) {
    try {
      return await send()
    } catch (error) {
      if (waiting.hasEnded || !mayResend(error)) throw error
    }
    await sleep(waiting.client.clock, RESEND_DELAY_MS, waiting.signal)
    waiting.throwIfEnded()
  }
}
