/** Creates the errors for failed calls, which are the same for all transports. */

import { messageOf, readProperty } from '../../thrown-value.js'
import { RpcError, Status } from '../../wire/status.js'

/**
 * Converts an error thrown by a handler. An `RpcError` is returned unchanged; any other error
 * becomes UNKNOWN with the same message, as in grpc-go. A member with a damaged database stops, so
 * that is UNAVAILABLE, after which clients try another member.
 */
export function toRpcError(error: unknown): RpcError {
  if (error instanceof RpcError) return error
  const text = messageOf(error)
  const isDamage = readProperty(error, 'code') === 'DATABASE_DAMAGED'
  return new RpcError(isDamage ? Status.UNAVAILABLE : Status.UNKNOWN, text, false, { cause: error })
}

/** Creates the error for a cancelled call. @param neverSent whether it had not been sent yet. */
export function cancelled(neverSent = false): RpcError {
  return new RpcError(Status.CANCELLED, 'the call was cancelled', neverSent)
}

/** Creates the error for a call that has timed out. */
export function deadlineExceeded(): RpcError {
  return new RpcError(Status.DEADLINE_EXCEEDED, 'the deadline of the call has passed')
}

/** Creates the error for a call to an unknown method. */
export function unimplemented(path: string): RpcError {
  return new RpcError(Status.UNIMPLEMENTED, `unknown method ${path}`)
}

/** Creates the error for a call on a closed channel. @param neverSent whether it never started. */
export function channelClosed(neverSent: boolean): RpcError {
  return new RpcError(Status.CANCELLED, 'the channel is closed', neverSent)
}
