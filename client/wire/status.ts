/** gRPC status codes, and the error of failed calls and streams. */

import { recognizeCopies } from '../copies.js'

/** gRPC status codes, https://grpc.github.io/grpc/core/md_doc_statuscodes.html */
export const Status = {
  OK: 0,
  CANCELLED: 1,
  UNKNOWN: 2,
  INVALID_ARGUMENT: 3,
  DEADLINE_EXCEEDED: 4,
  NOT_FOUND: 5,
  ALREADY_EXISTS: 6,
  PERMISSION_DENIED: 7,
  RESOURCE_EXHAUSTED: 8,
  FAILED_PRECONDITION: 9,
  ABORTED: 10,
  OUT_OF_RANGE: 11,
  UNIMPLEMENTED: 12,
  INTERNAL: 13,
  UNAVAILABLE: 14,
  DATA_LOSS: 15,
  UNAUTHENTICATED: 16,
} as const
/** A value of {@link Status}. */
export type Status = (typeof Status)[keyof typeof Status]

/** Formats a status code like Go: `OutOfRange`. */
export function formatStatus(status: Status): string {
  const name = Object.entries(Status).find(([, code]) => code === status)?.[0] ?? `Code(${status})`
  return name
    .split('_')
    .map((word) => word[0] + word.slice(1).toLowerCase())
    .join('')
}

/** Failure of a call or a stream. */
export class RpcError extends Error {
  override readonly name = 'RpcError'

  /**
   * @param code gRPC status.
   * @param details status message, exactly as sent.
   * @param neverSent whether the request was provably not sent. If so, a retry cannot apply it
   *   twice.
   */
  constructor(
    readonly code: Status,
    readonly details: string,
    readonly neverSent = false,
    options?: ErrorOptions,
  ) {
    super(details, options)
  }
}
recognizeCopies({ RpcError })
