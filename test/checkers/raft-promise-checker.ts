/**
 * Checks what members of a Raft group must preserve across restarts.
 *
 * - *one vote per term*: a member votes for one candidate per term. A granted vote, a candidacy (a
 *   vote for itself) and a leadership all count as votes, but only once the member has sent them.
 * - *terms never decrease*: a member's term never decreases, and after a restart it is at least the
 *   highest term in which the member has sent a vote or accepted entries.
 * - *durable entries are kept*: after a restart, the log has all entries that had been reported as
 *   durable.
 *
 * Members are identified by their id, so a machine that joins with an empty disk and a new id has
 * nothing to preserve.
 */

import { type Message, MessageType } from '../../client/wire/generated/raft.js'
import type { RaftStatus, Ready } from '../../server/raft/raft.js'
import { assertInvariant } from './invariant-violation.js'

/** The part of a member's log that the checkers read. */
export interface LogView {
  /** Undefined for entries that are not in memory or do not exist. */
  term(index: number): number | undefined
}

/** Raft status of a member with its log. */
export interface ObservedRaftStatus extends RaftStatus {
  readonly log: LogView
}

/** Last entry that was durable when a process ended. */
interface DurableEnd {
  readonly index: number
  readonly term: number | undefined
}

/** Checks votes, terms and durable entries. */
export class RaftPromiseChecker {
  /** The candidate that a member voted for in a term, by `<member>@<term>`. */
  readonly #votes = new Map<string, bigint>()
  /** Highest term in which each member has sent a vote or accepted entries. */
  readonly #terms = new Map<bigint, number>()
  /** Last durable entries of members that have stopped and not restarted yet. */
  readonly #durableEnds = new Map<bigint, DurableEnd>()

  /** Records the end of a process. */
  recordEnd(last: ObservedRaftStatus): void {
    const index = last.durableIndex
    this.#durableEnds.set(last.id, { index, term: last.log.term(index) })
  }

  /** Checks the first output after a start. */
  checkRestart(status: ObservedRaftStatus, ready: Ready): void {
    const { id, term } = status
    const promised = this.#terms.get(id) ?? 0
    assertInvariant(term >= promised, 'terms never decrease', () => {
      return `member ${formatMemberId(id)} sent messages in term ${promised} and restarted in ${term}`
    })
    const durable = this.#durableEnds.get(id)
    this.#durableEnds.delete(id)
    if (durable === undefined) return
    // The first output may already contain entries from a new leader. They replace the old ones
    // from their index on.
    const overwritten = ready.persist?.entries[0]?.index ?? Number.POSITIVE_INFINITY
    const until = Math.min(durable.index, overwritten - 1)
    assertInvariant(status.lastIndex >= until, 'durable entries are kept', () => {
      return `the disk of ${formatMemberId(id)} had entries up to ${durable.index}, but the log ends at ${status.lastIndex}`
    })
    const held = until === durable.index ? status.log.term(until) : undefined
    if (held === undefined || durable.term === undefined) return
    assertInvariant(held === durable.term, 'durable entries are kept', () => {
      return `the disk of ${formatMemberId(id)} had entry ${until} of term ${durable.term}, but the log has term ${held}`
    })
  }

  /** Records messages that are sent. */
  recordSent(status: ObservedRaftStatus, messages: readonly Message[]): void {
    for (const { type, term, to, reject, index } of messages) {
      if (type === MessageType.VOTE) this.#recordVote(status.id, term, status.id)
      else if (type === MessageType.VOTE_RESPONSE && !reject) this.#recordVote(status.id, term, to)
      // A response with index 0 accepts no entries: members use it to inform an old leader of a
      // newer term.
      else if (type === MessageType.APPEND_RESPONSE && !reject && index > 0)
        this.#recordTerm(status.id, term)
    }
    if (status.role === 'leader') this.#recordVote(status.id, status.term, status.id)
  }

  #recordVote(id: bigint, term: number, candidate: bigint): void {
    const key = `${id}@${term}`
    const other = this.#votes.get(key) ?? candidate
    assertInvariant(other === candidate, 'one vote per term', () => {
      return `member ${formatMemberId(id)} votes for ${formatMemberId(candidate)} in term ${term}, after ${formatMemberId(other)}`
    })
    this.#votes.set(key, candidate)
    this.#recordTerm(id, term)
  }

  #recordTerm(id: bigint, term: number): void {
    if (term > (this.#terms.get(id) ?? 0)) this.#terms.set(id, term)
  }
}

/** Formats a member id as in logs and etcdctl. */
export function formatMemberId(id: bigint): string {
  return id.toString(16)
}
