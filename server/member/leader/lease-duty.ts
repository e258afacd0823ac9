/**
 * The leader's periodic work for leases: revoking expired ones and replicating remaining times.
 *
 * The command that revokes a lease contains the leader's term. It has no effect if it is applied in
 * another term, so a deposed leader cannot revoke a lease (etcd #15247, #12528). A leader whose
 * process was paused skips one check, so that keep-alives that arrived in the meantime are
 * processed first.
 */

import type { Clock, Timer } from '../../../client/host/clock.js'
import type { Init } from '../../../client/wire/codec.js'
import type { Command } from '../../../client/wire/generated/command.js'
import {
  LEASE_CHECKPOINT_CHECK_INTERVAL_MS,
  LEASE_CHECKPOINTS_MAX,
  LEASE_EXPIRY_INTERVAL_MS,
} from '../../config/limits.js'
import type { Lessor } from '../../state/leases/lessor.js'

/** Options for {@link LeaseDuty}. */
export interface LeaseDutyOptions {
  readonly clock: Clock
  readonly lessor: () => Lessor
  /** Maximum number of leases that a check revokes. */
  readonly revokesMax: number
  /** Proposes a command. Has no effect if this member is not the leader. */
  readonly propose: (command: Init<Command>) => void
}

/** A timer that fires this many milliseconds late shows that the process was paused. */
const STALL_MS = 500

/** Revokes expired leases and replicates remaining times while this member is the leader. */
export class LeaseDuty {
  readonly #options: LeaseDutyOptions
  #expiryTimer: Timer | undefined
  #checkpointTimer: Timer | undefined
  #dueAtMs = 0

  constructor(options: LeaseDutyOptions) {
    this.#options = options
  }

  /** Starts the checks for a term in which this member is the leader. */
  start(term: number): void {
    this.stop()
    this.#armExpiry(term)
    this.#armCheckpoint()
  }

  stop(): void {
    this.#expiryTimer?.cancel()
    this.#checkpointTimer?.cancel()
  }

  #armExpiry(term: number): void {
    const { clock } = this.#options
    this.#dueAtMs = clock.now() + LEASE_EXPIRY_INTERVAL_MS
    this.#expiryTimer = clock.after(LEASE_EXPIRY_INTERVAL_MS, () => {
      const wasPaused = clock.now() - this.#dueAtMs > STALL_MS
      if (!wasPaused) this.#revokeExpired(term)
      this.#armExpiry(term)
    })
  }

  #revokeExpired(term: number): void {
    const { lessor, revokesMax, propose } = this.#options
    for (const ID of lessor().expired(revokesMax))
      propose({ leaseRevoke: { ID, leaderTerm: term } })
  }

  #armCheckpoint(): void {
    const { clock, lessor, propose } = this.#options
    this.#checkpointTimer = clock.after(LEASE_CHECKPOINT_CHECK_INTERVAL_MS, () => {
      const checkpoints = lessor().checkpoints(LEASE_CHECKPOINTS_MAX)
      if (checkpoints.length > 0) propose({ leaseCheckpoint: { checkpoints } })
      this.#armCheckpoint()
    })
  }
}
