/**
 * Records of lease requests for the lease checker.
 *
 * Positions and times come from the recorder that also records operations, so both share one order.
 * Grants and revocations are recorded twice: here, and as operations for the checkers of the store.
 */

/** Outcome of a lease request. */
export type LeaseAnswer =
  /** The lease exists. */
  | {
      readonly kind: 'ok'
      /**
       * Seconds. Grant: the granted TTL. Keep-alive: the renewed TTL. Time to live: the remaining
       * time, rounded by the server. Revocation: 0.
       */
      readonly ttlSeconds: number
      /** Time to live only: the granted TTL. */
      readonly grantedTtlSeconds?: number
      /** Time to live only, if requested: keys attached to the lease. */
      readonly keys?: readonly Uint8Array[]
      /** Revision in the header, or undefined if the client does not expose it. */
      readonly revision?: number
      /** Id of the member that responded, or undefined if the client does not expose it. */
      readonly memberId?: bigint
    }
  /** The server reports that the lease does not exist. */
  | { readonly kind: 'gone' }
  /** Rejected by a rule, such as a grant of an id in use. Not executed. */
  | { readonly kind: 'rejected'; readonly error: string }
  /** Certainly not executed. */
  | { readonly kind: 'failed'; readonly reason: string }
  /** May have been executed. For a keep-alive and a time to live: no response arrived in time. */
  | { readonly kind: 'unknown'; readonly reason: string }

/** A lease request. */
export interface LeaseRecord {
  readonly process: string
  readonly leaseId: bigint
  readonly kind: 'grant' | 'keepAlive' | 'timeToLive' | 'revoke'
  /**
   * Position in the common order, at or before the moment when the request was sent. The recorder
   * does not see when a client's keep-alive sends a renewal: for renewals, `began` is the position
   * of the previous response, and `beganMs` is computed from the client's clock and rounded down,
   * so it may be early by a few percent of the round trip.
   */
  readonly began: number
  /** Milliseconds, at or before the moment when the request was sent. */
  readonly beganMs: number
  /** Infinity while the request is pending, and for an unknown outcome. */
  readonly ended: number
  /** Undefined while it is pending. */
  readonly endedMs: number | undefined
  /** Undefined while it is pending, which counts as unknown. */
  readonly answer: LeaseAnswer | undefined
  /** Id of the operation, for grants and revocations. */
  readonly operation?: number
}
