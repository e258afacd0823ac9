/** The members of the cluster: the current configuration, replication progress, and votes. */

import type { ConfState } from '../../client/wire/generated/raft.js'
import { collectMembers } from './config-change.js'
import { Progress, type WindowLimits } from './progress.js'
import { majorityIndex, majorityVote, type VoteResult } from './quorum.js'

/** Tracks all members. A leader uses their progress, a candidate their votes. */
export class ProgressTracker {
  readonly #limits: WindowLimits
  #confState!: ConfState
  /** Invariant: has exactly the members of `confState`, this one included. */
  readonly progress = new Map<bigint, Progress>()
  /** Invariant: the progress of `confState.voters`. */
  #voters: Progress[] = []
  readonly #votes = new Map<bigint, boolean>()

  constructor(limits: WindowLimits, confState: ConfState) {
    this.#limits = limits
    this.setConfState(confState, 0)
  }

  get confState(): ConfState {
    return this.#confState
  }

  /** Activates a configuration. New members are probed from `lastIndex` + 1. */
  setConfState(confState: ConfState, lastIndex: number): void {
    this.#confState = confState
    const members = collectMembers(confState)
    const learners = new Set(confState.learners)
    for (const id of this.progress.keys()) if (!members.has(id)) this.progress.delete(id)
    for (const id of members) {
      const known = this.progress.get(id)
      if (known) known.isLearner = learners.has(id)
      else this.#track(id, lastIndex, learners.has(id))
    }
    this.#voters = this.#selectVoters()
  }

  #track(id: bigint, lastIndex: number, isLearner: boolean): void {
    const progress = new Progress(id, lastIndex + 1, isLearner, this.#limits)
    // A new member counts as active at first, so that it does not make the next quorum check fail.
    progress.recentActive = true
    this.progress.set(id, progress)
  }

  #selectVoters(): Progress[] {
    return this.#confState.voters.map((id) => this.progress.get(id)!)
  }

  /** Resets all progress for a new leader whose log ends at `lastIndex`. */
  resetProgress(lastIndex: number): void {
    for (const [id, { isLearner }] of this.progress)
      this.progress.set(id, new Progress(id, lastIndex + 1, isLearner, this.#limits))
    this.#voters = this.#selectVoters()
  }

  isVoter(id: bigint): boolean {
    return this.#confState.voters.includes(id)
  }

  isMember(id: bigint): boolean {
    return this.progress.has(id)
  }

  /** Whether these members include a majority of the voters. */
  isMajority(members: readonly bigint[]): boolean {
    return majorityVote(this.#voters.map(({ id }) => members.includes(id))) === 'won'
  }

  /** The last index that a majority has on disk. */
  committedIndex(): number {
    return majorityIndex(this.#voters.map(({ match }) => match))
  }

  /** The newest heartbeat round that a majority has responded to. */
  confirmedRound(): number {
    return majorityIndex(this.#voters.map(({ answeredRound }) => answeredRound))
  }

  /** Whether a majority has been active since {@link clearActive}. */
  quorumActive(): boolean {
    return majorityVote(this.#voters.map(({ recentActive }) => recentActive)) === 'won'
  }

  /** Starts a new period for {@link quorumActive}, in which only `self` is active. */
  clearActive(self: bigint): void {
    for (const progress of this.progress.values()) progress.recentActive = progress.id === self
  }

  clearVotes(): void {
    this.#votes.clear()
  }

  /** Records the first vote of a member. Ignores later ones. */
  recordVote(id: bigint, granted: boolean): VoteResult {
    if (!this.#votes.has(id)) this.#votes.set(id, granted)
    return majorityVote(this.#voters.map((progress) => this.#votes.get(progress.id)))
  }
}
