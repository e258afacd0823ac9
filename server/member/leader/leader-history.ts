/** Remembers recent leaders, to explain why a request timed out. */

import { etcdErrors } from '../../../client/wire/etcd-errors.js'
import type { RpcError } from '../../../client/wire/status.js'

/** The leaders that a member has known. Times are monotonic milliseconds. */
export class LeaderHistory {
  readonly #electionTimeoutMs: number
  #leader = 0n
  #electedAtMs = 0
  #lostAtMs: number | undefined = 0

  constructor(electionTimeoutMs: number) {
    this.#electionTimeoutMs = electionTimeoutMs
  }

  /** The current leader; 0n if none is known. */
  get leader(): bigint {
    return this.#leader
  }

  /** When the last leader was lost; undefined while there is a leader. */
  get leaderlessSinceMs(): number | undefined {
    return this.#lostAtMs
  }

  /** Records the leader that Raft reports. */
  recordLeader(leader: bigint, nowMs: number): void {
    if (leader === this.#leader) return
    this.#leader = leader
    if (leader === 0n) this.#lostAtMs = nowMs
    else {
      this.#electedAtMs = nowMs
      this.#lostAtMs = undefined
    }
  }

  /** Creates the error for a request that was started at this time and got no response. */
  timeoutError(startedAtMs: number): RpcError {
    if (this.#leader === 0n) return etcdErrors.timeoutDueToConnectionLost.error()
    const lostFromMs = this.#electedAtMs - 2 * this.#electionTimeoutMs
    if (startedAtMs > lostFromMs && startedAtMs <= this.#electedAtMs)
      return etcdErrors.timeoutDueToLeaderFail.error()
    return etcdErrors.timeout.error()
  }
}
