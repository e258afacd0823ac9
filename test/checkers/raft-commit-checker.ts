/**
 * Checks the leaders and the committed entries of a Raft group.
 *
 * - *election safety*: one leader per term;
 * - *leader append-only*: a leader only appends to its log;
 * - *commit order*: the commit index of a running member never decreases;
 * - *leaders commit entries from their own term*: a leader commits by counting replicas only for
 *   entries from its own term (Raft paper, 5.4.2);
 * - *commit is durable*: an entry that a leader commits is on the disks of a quorum of its voters;
 * - *one committed entry per index*: at a committed index, all members have an entry of the same
 *   term;
 * - *leader completeness*: a new leader's log has all entries committed in earlier terms.
 */

import { assertInvariant } from './invariant-violation.js'
import { formatMemberId, type ObservedRaftStatus } from './raft-promise-checker.js'

/** State of a member at its last output. Forgotten when its process ends. */
interface Seen {
  readonly term: number
  readonly leads: boolean
  readonly commit: number
  readonly lastIndex: number
  readonly lastTerm: number | undefined
}

/** A committed entry. */
interface Chosen {
  readonly term: number
  /**
   * Term of the member on which the commit was first observed. The entry was committed in this term
   * or an earlier one.
   */
  readonly countedIn: number
}

/** Checks the output of all members. */
export class RaftCommitChecker {
  readonly #chosen = new Map<number, Chosen>()
  #chosenLast = 0
  readonly #leaders = new Map<number, bigint>()
  /** Last observed status of each member, including those that are down. */
  readonly #members = new Map<bigint, ObservedRaftStatus>()
  readonly #seen = new Map<bigint, Seen>()

  /** Number of terms that had a leader. */
  get leaders(): number {
    return this.#leaders.size
  }

  /** Highest index known to be committed. */
  get lastCommitted(): number {
    return this.#chosenLast
  }

  /** Term of the committed entry at an index, or undefined if it is not committed. */
  termAt(index: number): number | undefined {
    return this.#chosen.get(index)?.term
  }

  /** Records the end of a process; the next one may start with a lower commit index. */
  recordEnd(id: bigint): void {
    this.#seen.delete(id)
  }

  /** Checks the output of a member. */
  observe(status: ObservedRaftStatus): void {
    const { id, term, role, commit, lastIndex } = status
    this.#members.set(id, status)
    const before = this.#seen.get(id)
    const leads = role === 'leader'
    const led = leads && before?.leads === true && before.term === term
    assertInvariant(term >= (before?.term ?? 0), 'terms never decrease', () => {
      return `member ${formatMemberId(id)} went from term ${before?.term} to ${term}`
    })
    if (leads && !led) this.#checkElected(status)
    if (led) this.#checkAppendOnly(status, before)
    const from = before?.commit ?? 0
    assertInvariant(commit >= from && commit <= lastIndex, 'commit order', () => {
      return `member ${formatMemberId(id)} went from commit ${from} to ${commit}, last entry ${lastIndex}`
    })
    if (commit > from) this.#checkCommitted(status, from, before !== undefined)
    const lastTerm = status.log.term(lastIndex)
    this.#seen.set(id, { term, leads, commit, lastIndex, lastTerm })
  }

  #checkElected(status: ObservedRaftStatus): void {
    const { id, term, firstIndex } = status
    const other = this.#leaders.get(term) ?? id
    assertInvariant(other === id, 'election safety', () => {
      return `members ${formatMemberId(other)} and ${formatMemberId(id)} both lead term ${term}`
    })
    this.#leaders.set(term, id)
    for (let index = firstIndex - 1; index <= this.#chosenLast; index++)
      this.#checkCompleteness(status, index)
  }

  #checkCompleteness(leader: ObservedRaftStatus, index: number): void {
    const chosen = this.#chosen.get(index)
    const { id, term, firstIndex } = leader
    if (chosen === undefined || chosen.countedIn >= term || index < firstIndex - 1) return
    const held = leader.log.term(index)
    assertInvariant(held === chosen.term, 'leader completeness', () => {
      return `member ${formatMemberId(id)} leads term ${term} with entry ${index} of term ${held}, but the entry of term ${chosen.term} was committed in term ${chosen.countedIn}`
    })
  }

  #checkAppendOnly(status: ObservedRaftStatus, before: Seen): void {
    const { id, lastIndex, firstIndex, log } = status
    const kept = before.lastIndex < firstIndex || log.term(before.lastIndex) === before.lastTerm
    assertInvariant(lastIndex >= before.lastIndex && kept, 'leader append-only', () => {
      return `member ${formatMemberId(id)} had ${before.lastIndex} entries as leader and has ${lastIndex}`
    })
  }

  /**
   * @param counted whether the member has committed these entries since its start, rather than
   *   restored them from its disk.
   */
  #checkCommitted(status: ObservedRaftStatus, from: number, counted: boolean): void {
    const { commit, firstIndex, term } = status
    const news = commit > this.#chosenLast
    if (news && counted && status.role === 'leader') this.#checkCommitQuorum(status)
    for (let index = Math.max(from + 1, firstIndex - 1); index <= commit; index++)
      this.#recordCommitted(status, index)
    if (!news) return
    for (const other of this.#members.values()) {
      if (other.role !== 'leader' || other.term <= term) continue
      for (let index = from + 1; index <= commit; index++) this.#checkCompleteness(other, index)
    }
  }

  #recordCommitted(status: ObservedRaftStatus, index: number): void {
    const held = status.log.term(index)
    if (held === undefined) return
    const known = this.#chosen.get(index)
    assertInvariant(
      known === undefined || known.term === held,
      'one committed entry per index',
      () => {
        return `member ${formatMemberId(status.id)} commits entry ${index} of term ${held}, but the committed entry is of term ${known?.term}`
      },
    )
    if (known !== undefined) return
    this.#chosen.set(index, { term: held, countedIn: status.term })
    this.#chosenLast = Math.max(this.#chosenLast, index)
  }

  #checkCommitQuorum({ id, commit, term, log, confState }: ObservedRaftStatus): void {
    const held = log.term(commit)
    assertInvariant(held === term, 'leaders commit entries from their own term', () => {
      return `member ${formatMemberId(id)} of term ${term} committed entry ${commit} of term ${held}`
    })
    const { voters } = confState
    const holders = voters.filter((voter) => this.#holds(voter, commit, held))
    assertInvariant(holders.length * 2 > voters.length, 'commit is durable', () => {
      const all = voters.map(formatMemberId).join()
      return `member ${formatMemberId(id)} committed ${commit}, which only ${holders.map(formatMemberId).join()} of ${all} have on disk`
    })
  }

  #holds(id: bigint, index: number, term: number | undefined): boolean {
    const member = this.#members.get(id)
    if (member === undefined || member.durableIndex < index) return false
    return index < member.firstIndex || member.log.term(index) === term
  }
}
