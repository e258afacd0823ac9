/**
 * The leader's periodic work for leases: revoking expired ones and replicating remaining times.
 *
 * The command that revokes a lease contains the leader's term. It has no effect if it is applied in
 * another term, so a deposed leader cannot revoke a lease (etcd #15247, #12528).
 *
 * Each check first waits for all that a renewal would wait for. A paused process, a blocked event
 * loop, a stalled disk and a missing quorum thus all delay it, and the lessor does not count that
 * delay against leases.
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
  /** Takes as long as a renewal, and returns whether one would have succeeded. Never rejects. */
  readonly canRenew: () => Promise<boolean>
  /** Maximum number of leases that a check revokes. */
  readonly revokesMax: number
  /** Proposes a command. Has no effect if this member is not the leader. */
  readonly propose: (command: Init<Command>) => void
}

/** Revokes expired leases and replicates remaining times while this member is the leader. */
export class LeaseDuty {
  readonly #options: LeaseDutyOptions
  #expiryTimer: Timer | undefined
  #checkpointTimer: Timer | undefined
  /** What the running check waits for. */
  #probe: Promise<boolean> | undefined

  constructor(options: LeaseDutyOptions) {
    this.#options = options
  }

  /** Starts the checks for a term in which this member is the leader. */
  start(term: number): void {
    this.stop()
    this.#options.lessor().confirmServing()
    this.#armExpiry(term)
    this.#armCheckpoint()
  }

  stop(): void {
    this.#probe = undefined
    this.#expiryTimer?.cancel()
    this.#checkpointTimer?.cancel()
  }

  #armExpiry(term: number): void {
    this.#expiryTimer = this.#options.clock.after(LEASE_EXPIRY_INTERVAL_MS, () => {
      this.#armExpiry(term)
      if (this.#probe === undefined) void this.#check(term)
    })
  }

  async #check(term: number): Promise<void> {
    const { lessor, canRenew, revokesMax, propose } = this.#options
    if (lessor().size > 0) {
      const probe = canRenew()
      this.#probe = probe
      const isServing = await probe
      if (this.#probe !== probe) return
      this.#probe = undefined
      if (!isServing) return
    }
    lessor().confirmServing()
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
