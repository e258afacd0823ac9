/** Applies the timeout and the abort signal of a call. */

import type { RpcError } from '../../wire/status.js'
import { nodeClock } from '../clock-node.js'
import type { CallOptions } from '../transport.js'
import { cancelled, deadlineExceeded } from './failure.js'

/**
 * Longest timeout that is sent to servers, in milliseconds. grpc-js servers read only 31 bits, and
 * would cancel a call with a longer timeout.
 */
const GRPC_TIMEOUT_MS_MAX = 2_147_483_647

/**
 * Formats a timeout as the value of the `grpc-timeout` header: at most eight digits and a unit.
 * Undefined if the call has no timeout, or one that is too long to send.
 */
export function formatGrpcTimeout(timeoutMs = Number.POSITIVE_INFINITY): string | undefined {
  if (!(timeoutMs <= GRPC_TIMEOUT_MS_MAX)) return undefined
  const whole = Math.max(1, Math.ceil(timeoutMs))
  return whole < 100_000_000 ? `${whole}m` : `${Math.ceil(whole / 1000)}S`
}

/**
 * Calls `cancel` when the call times out or its signal is aborted. Returns a function that removes
 * the timer and the listener.
 */
export function cancelOnTimeoutOrAbort(
  cancel: (error: RpcError) => void,
  { signal, timeoutMs }: CallOptions,
  clock = nodeClock,
): () => void {
  const timer =
    timeoutMs === undefined ? undefined : clock.after(timeoutMs, () => cancel(deadlineExceeded()))
  const onAbort = () => cancel(cancelled())
  signal?.addEventListener('abort', onAbort, { once: true })
  return () => {
    timer?.cancel()
    signal?.removeEventListener('abort', onAbort)
  }
}
