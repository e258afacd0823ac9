/** A lease that many keys share. It is neither renewed nor revoked, but replaced by a new one. */

import type { Clock, Lease } from '../../../client/index.js'

/** A lease, and its user's record of the keys on it. */
export interface SharedLease<Keys> {
  readonly lease: Lease
  keys: Keys
}

/** Holds the lease that takes new keys, and grants the next one on request. */
export class RotatingLease<Keys> {
  readonly #clock: Clock
  readonly #openMs: number
  readonly #create: () => Promise<SharedLease<Keys>>
  #granting: Promise<SharedLease<Keys>> | undefined
  /** The newest lease. Clear it if the server no longer has it. */
  newest: SharedLease<Keys> | undefined

  /**
   * @param openMs how long a lease takes new keys. They stay for the rest of its TTL.
   * @param create grants a lease.
   */
  constructor(clock: Clock, openMs: number, create: () => Promise<SharedLease<Keys>>) {
    this.#clock = clock
    this.#openMs = openMs
    this.#create = create
  }

  /** The lease that takes new keys; undefined if one has to be granted. */
  get open(): SharedLease<Keys> | undefined {
    const { newest } = this
    return newest && this.#clock.now() < newest.lease.grantedAtMs + this.#openMs
      ? newest
      : undefined
  }

  /** Grants the next lease. Concurrent calls share it. @throws {ConclaveError} `unavailable`, …. */
  rotate(): Promise<SharedLease<Keys>> {
    this.#granting ??= this.#create()
      .then((created) => (this.newest = created))
      .finally(() => {
        this.#granting = undefined
      })
    return this.#granting
  }
}
