/** Transfers leadership to another member. */

import { type Clock, sleep } from '../../../client/host/clock.js'
import { LEADER_TRANSFER_POLL_INTERVAL_MS } from '../../config/limits.js'
import { ProposalDropped, type RaftStatus } from '../../raft/raft.js'

/** Options for {@link LeaderTransfer}. */
export interface LeaderTransferOptions {
  readonly clock: Clock
  readonly raft: () => RaftStatus
  /** Starts the transfer, here or on the leader. @throws {ProposalDropped} */
  readonly transfer: (to: bigint) => void
  readonly electionTimeoutMs: number
}

/** Starts transfers of leadership and waits for the result. */
export class LeaderTransfer {
  readonly #options: LeaderTransferOptions

  constructor(options: LeaderTransferOptions) {
    this.#options = options
  }

  /**
   * Transfers leadership to `to`.
   *
   * @param isDone returns whether the transfer is complete, given the current leader.
   * @returns false if the transfer is not complete after an election timeout, when Raft cancels it.
   */
  async start(to: bigint, isDone: (leader: bigint) => boolean): Promise<boolean> {
    const { clock, raft, transfer, electionTimeoutMs } = this.#options
    try {
      transfer(to)
    } catch (error) {
      if (!(error instanceof ProposalDropped)) throw error
      return false
    }
    const untilMs = clock.now() + electionTimeoutMs
    while (!isDone(raft().leader)) {
      if (clock.now() >= untilMs) return false
      await sleep(clock, LEADER_TRANSFER_POLL_INTERVAL_MS)
    }
    return true
  }
}
