/**
 * `--auto-promote-learners`: the leader promotes learners that have caught up.
 *
 * A learner has caught up if it stores, within one election timeout, all entries that were
 * committed at the start of that time (Ongaro's thesis, 4.2.1).
 */

import type { Clock, Timer } from '../../../client/host/clock.js'
import type { Log } from '../../../client/host/log.js'
import type { RaftStatus } from '../../raft/raft.js'
import type { Members } from '../../state/members/members.js'

/** Options for {@link LearnerPromoter}. */
export interface LearnerPromoterOptions {
  readonly clock: Clock
  readonly log: Log
  readonly electionTimeoutMs: number
  readonly raft: () => RaftStatus
  readonly members: () => Members
  /** Whether the connection to a member counts as healthy. */
  readonly isStable: (id: bigint) => boolean
  /** Promotes a learner, with the checks of `member promote`. */
  readonly promote: (id: bigint) => Promise<unknown>
}

/** Promotes one learner at a time, from its creation until {@link LearnerPromoter.stop}. */
export class LearnerPromoter {
  readonly #options: LearnerPromoterOptions
  #timer: Timer | undefined
  #isStopped = false

  constructor(options: LearnerPromoterOptions) {
    this.#options = options
    this.#startRound()
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  #startRound(): void {
    const { clock, electionTimeoutMs, raft } = this.#options
    const { commit } = raft()
    this.#timer = clock.after(electionTimeoutMs, () => void this.#endRound(commit))
  }

  async #endRound(commit: number): Promise<void> {
    const id = this.#findReadyLearner(commit)
    if (id !== undefined) await this.#promote(id)
    if (!this.#isStopped) this.#startRound()
  }

  /** Finds none on a follower, because only the leader knows the progress of other members. */
  #findReadyLearner(commit: number): bigint | undefined {
    const { raft, members, isStable } = this.#options
    for (const [id, { isLearner, state, match }] of raft().progress) {
      const hasCaughtUp = isLearner && state === 'replicate' && match >= commit
      // In an idle cluster, a learner that has stopped has all entries too.
      if (hasCaughtUp && isStable(id) && members().get(id)?.name !== '') return id
    }
    return undefined
  }

  async #promote(id: bigint): Promise<void> {
    const { log, promote } = this.#options
    const learner = id.toString(16)
    try {
      await promote(id)
      log.info('promoted a learner that has caught up', { learner })
    } catch (error) {
      if (!this.#isStopped)
        log.warn('could not promote a learner, retrying', { learner, error: String(error) })
    }
  }
}
