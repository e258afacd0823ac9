/** Observes how members apply the log, to tell a slow member from one that is stuck. */

/** A member is behind if it has not applied an entry this long after its commit, in milliseconds. */
const LAG_MS = 1_000
/** A member is stuck if it applies nothing for this long, in milliseconds. A snapshot fits in. */
const STUCK_MS = 15_000

/** The log indexes of a member. */
export interface LogPosition {
  readonly name: string
  readonly commit: number
  readonly applied: number
}

/** Keeps the recent progress of each member. Its answers refer to the last observation. */
export class ApplyProgress {
  /** The highest commit index at each observation, back to the last that is {@link LAG_MS} old. */
  readonly #commits: { atMs: number; index: number; lastIndex: number }[] = []
  #members = new Map<string, { applied: number; progressMs: number }>()
  #nowMs = 0

  /** Records the positions of all running members, and the last index of the leader's log. */
  observe(nowMs: number, positions: readonly LogPosition[], lastIndex: number): void {
    this.#nowMs = nowMs
    const index = Math.max(this.commitIndex, ...positions.map(({ commit }) => commit))
    this.#commits.push({ atMs: nowMs, index, lastIndex })
    while ((this.#commits[1]?.atMs ?? nowMs) <= nowMs - LAG_MS) this.#commits.shift()
    this.#members = new Map(
      positions.map(({ name, applied }) => {
        const last = this.#members.get(name)
        const isWaiting = last !== undefined && applied <= last.applied && applied < index
        return [name, isWaiting ? last : { applied, progressMs: nowMs }]
      }),
    )
  }

  /** The highest commit index of any member. */
  get commitIndex(): number {
    return this.#commits.at(-1)?.index ?? 0
  }

  /** Whether an entry has waited for its commit for {@link LAG_MS}. */
  get isCommitLate(): boolean {
    return this.commitIndex < (this.#commits[0]?.lastIndex ?? 0)
  }

  /** Whether a member is behind, but not stuck. */
  isSlow(name: string): boolean {
    return this.isApproaching(name, this.#commits[0]?.index ?? 0)
  }

  /** Whether a member has yet to apply the entry at `index`, and is not stuck. */
  isApproaching(name: string, index: number): boolean {
    const member = this.#members.get(name)
    if (member === undefined) return false
    return member.applied < index && this.#nowMs - member.progressMs < STUCK_MS
  }
}
