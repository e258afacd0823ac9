/** Logs why a member has no leader. */

import type { Clock } from '../../../client/host/clock.js'
import type { Log } from '../../../client/host/log.js'
import type { PeerProblem } from '../../cluster/peers.js'
import { LEADER_ABSENCE_WARNING_INTERVAL_MS } from '../../config/limits.js'

/** Number of election timeouts without a leader before the first warning. */
const FIRST_WARNING_ELECTION_TIMEOUTS = 5

/** Options for {@link LeaderAbsenceWarning}. */
export interface LeaderAbsenceWarningOptions {
  readonly clock: Clock
  readonly log: Log
  readonly electionTimeoutMs: number
  readonly hasLeader: () => boolean
  /** Peers that this member cannot exchange messages with, and why. */
  readonly peerProblems: () => readonly PeerProblem[]
}

/** Warns after five election timeouts without a leader, then every minute. */
export class LeaderAbsenceWarning {
  readonly #options: LeaderAbsenceWarningOptions
  /** When the member was first seen without a leader, in monotonic milliseconds. */
  #sinceMs: number | undefined
  #nextWarningMs = 0

  constructor(options: LeaderAbsenceWarningOptions) {
    this.#options = options
  }

  /** Warns if a warning is due. Call it regularly. */
  check(): void {
    const { clock, electionTimeoutMs, hasLeader } = this.#options
    if (hasLeader()) {
      this.#sinceMs = undefined
      return
    }
    const nowMs = clock.now()
    if (this.#sinceMs === undefined) {
      this.#sinceMs = nowMs
      this.#nextWarningMs = nowMs + FIRST_WARNING_ELECTION_TIMEOUTS * electionTimeoutMs
    }
    if (nowMs < this.#nextWarningMs) return
    this.#nextWarningMs = nowMs + LEADER_ABSENCE_WARNING_INTERVAL_MS
    this.#warn(nowMs - this.#sinceMs)
  }

  #warn(durationMs: number): void {
    const problems = this.#options.peerProblems()
    const unreachable = problems.filter(({ clusterId }) => clusterId === undefined)
    const mismatched = problems.filter(({ clusterId }) => clusterId !== undefined)
    this.#options.log.warn('this member has no leader and cannot answer requests', {
      forSeconds: Math.round(durationMs / 1000),
      ...(unreachable.length > 0 && { unreachablePeers: unreachable.map(describe).join('; ') }),
      ...(mismatched.length > 0 && {
        peersOfOtherClusters: mismatched.map(describe).join('; '),
        remedy:
          'to join the cluster of these peers, add this member there with "member add", move its data directory away, and start it with --initial-cluster-state existing',
      }),
    })
  }
}

function describe({ urls, reason }: PeerProblem): string {
  return `${urls.join()}: ${reason}`
}
