/** The interface to the thread that renews leases while the event loop is blocked. */

import type { KeyPage } from './waiting-keys.js'

/** Where and as whom the thread renews the leases of a client. */
export interface RenewalTarget {
  /** The endpoints, starting with the one to try first. */
  readonly addresses: readonly string[]
  /** Responses from other clusters are ignored. */
  readonly clusterId: bigint
  readonly token: string | undefined
  /** Used to log in when the token is refused. */
  readonly credentials: { readonly username: string; readonly password: string } | undefined
}

/** A lease that the thread renews. */
export interface ThreadLease {
  readonly id: bigint
  readonly ttlMs: number
  /** The thread stops renewing once a block has lasted this long, in milliseconds. */
  readonly blockedMsMax: number
  /** Memory of its `SharedLeaseTimes`. */
  readonly memory: SharedArrayBuffer
  /** Memory of its `WaitingKeys`. */
  readonly waiting: readonly KeyPage[]
  /** The namespace of those keys. */
  readonly keyPrefix: Uint8Array
}

/** The thread's work for one client. Calls take effect even if the loop blocks right afterwards. */
export interface Renewer {
  setTarget(target: RenewalTarget): void
  /** Adds, replaces or, with undefined, removes the lease under a key that the client chooses. */
  setLease(key: number, lease: ThreadLease | undefined): void
  close(): void
}

/** Starts the thread unless it runs. Returns undefined where no thread can start. Never throws. */
export type OpenRenewer = () => Renewer | undefined

/** A member's response to a renewal. */
export interface RenewalResponse {
  readonly clusterId: bigint
  /** The store has reached at least this revision. */
  readonly revision: number
  readonly id: bigint
  /** 0 or less if the lease does not exist. */
  readonly ttlSeconds: number
}

/** The thread's connection to one endpoint. A member's refusal rejects with an `RpcError`. */
export interface RenewalConnection {
  /** Renews leases on one stream. Resolves after as many responses as there are ids. */
  renew(
    ids: readonly bigint[],
    metadata: Readonly<Record<string, string>>,
    onResponse: (response: RenewalResponse) => void,
  ): Promise<void>
  /** Deletes a key if it was created at or before this revision. Returns whether it was. */
  deleteKey(
    key: Uint8Array,
    revision: number,
    metadata: Readonly<Record<string, string>>,
  ): Promise<boolean>
  /** Logs in, and returns the token. */
  authenticate(username: string, password: string): Promise<string>
  /** Closes the connection. Pending calls reject. Idempotent. */
  close(): void
}
