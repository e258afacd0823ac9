/** What the page and the request handler agree on. The page imports this file too. */

/** Every call has this header. Its value is the token of a login, or `none`. */
export const SESSION_HEADER = 'x-conclave-session'

/** The response to a call that succeeded. */
export interface ApiAnswer<T = unknown> {
  readonly data: T
  /** The time that the data shows, in milliseconds since 1970. */
  readonly nowMs: number
  /** How long the call took. The page repeats a costly query less often. */
  readonly costMs: number
}

/** The response to a call that failed. */
export interface ApiFailure {
  /** The code of a `ConclaveError`, or `refused`. */
  readonly code: string
  readonly message: string
}

/** A value after its way through JSON. */
export type Json<T> = T extends bigint
  ? string
  : T extends object
    ? { readonly [K in keyof T]: Json<T[K]> }
    : T
