/**
 * Checks the state and the messages of nodes after every call to a core:
 *
 * - election safety: at most one leader per term;
 * - leader append-only: a leader only appends to its log;
 * - commit: the commit index never decreases; only a leader advances it, and only to an entry from
 *   its own term (Raft paper, 5.4.2) that is durable on a quorum; all nodes agree on committed
 *   entries;
 * - leader completeness: a leader's log has all entries committed in earlier terms;
 * - votes, candidacies and accepted appends are durable before their messages are sent (Raft paper,
 *   figure 2);
 * - one vote per term, even across crashes; term and vote are never reverted;
 * - linearizable reads: the read index is at least the commit index at the time of the request.
 */

import { type HardState, type Message, MessageType } from '../../client/wire/generated/raft.js'
import type { Raft } from '../../server/raft/raft.js'
import { assertInvariant, InvariantViolation } from '../checkers/invariant-violation.js'
import { LogChecker } from '../checkers/log-checker.js'
import type { LogImage, PersistRequest } from '../support/disk/raft-disk.js'

/** The parts of a node that are checked. */
export interface ObservedNode {
  readonly id: bigint
  readonly raft: Raft | undefined
  /** The log as the core has asked to write it, including queued writes. */
  readonly requested: LogImage
  /** The durable log. */
  readonly durable: LogImage
  /** Number of times the node has started. */
  readonly incarnation: number
}

interface Seen {
  readonly incarnation: number
  readonly term: number
  readonly leads: boolean
  readonly commit: number
  readonly lastIndex: number
  readonly lastTerm: number | undefined
}

interface Chosen {
  readonly term: number
  /** Term of the leader that committed the entry. */
  readonly countedIn: number
}

interface PendingRead {
  readonly id: bigint
  readonly floor: number
}

/** Checks one run. */
export class SafetyChecker {
  /** Checks entries and applied states. */
  readonly logs = new LogChecker()
  /** Number of completed reads. */
  answers = 0
  private readonly chosen: (Chosen | undefined)[] = []
  private readonly leaders = new Map<number, bigint>()
  private readonly votes = new Map<string, bigint>()
  private readonly seen = new Map<bigint, Seen>()
  private readonly reads = new Map<number, PendingRead>()

  /**
   * @param startIndex index of the initial entry, which counts as committed.
   * @param outcomesOnly whether to check only effects that users can observe, not internal
   *   invariants.
   */
  constructor(
    private readonly nodes: ReadonlyMap<bigint, ObservedNode>,
    startIndex: number,
    startTerm: number,
    readonly outcomesOnly = false,
  ) {
    this.chosen[startIndex] = { term: startTerm, countedIn: startTerm }
  }

  /** Highest index that a leader has committed. */
  get lastCommitted(): number {
    return this.chosen.length - 1
  }

  /** Checks a node after a call to its core. */
  observe(node: ObservedNode): void {
    const raft = node.raft!
    const { term, role, commit, lastIndex } = raft.state
    const leads = role === 'leader'
    const seen = this.seen.get(node.id)
    const before = seen?.incarnation === node.incarnation ? seen : undefined
    const led = leads && before?.leads === true && before.term === term
    assertInvariant(before === undefined || term >= before.term, 'terms never decrease', () => {
      return `node ${node.id} went from term ${before?.term} to ${term}`
    })
    if (leads && !led) this.checkElected(node.id, raft, term)
    if (led) this.checkAppendOnly(node.id, raft, before)
    const from = before?.commit ?? 0
    assertInvariant(commit >= from && commit <= lastIndex, 'commit order', () => {
      return `node ${node.id} went from commit ${from} to ${commit}, last entry ${lastIndex}`
    })
    if (commit > from) this.checkCommitted(node, raft, from, leads)
    const lastTerm = raft.term(lastIndex)
    const { incarnation } = node
    this.seen.set(node.id, { incarnation, term, leads, commit, lastIndex, lastTerm })
  }

  private checkElected(id: bigint, raft: Raft, term: number): void {
    const other = this.leaders.get(term)
    assertInvariant(other === undefined || other === id, 'election safety', () => {
      return `nodes ${other} and ${id} both lead term ${term}`
    })
    this.leaders.set(term, id)
    const first = raft.state.firstIndex
    for (let index = Math.max(1, first - 1); index < this.chosen.length; index++) {
      this.checkCompleteness(id, raft, term, index)
    }
  }

  private checkCompleteness(id: bigint, raft: Raft, term: number, index: number): void {
    const chosen = this.chosen[index]
    if (chosen === undefined || chosen.countedIn >= term) return
    if (index < raft.state.firstIndex - 1) return
    assertInvariant(raft.term(index) === chosen.term, 'leader completeness', () => {
      const held = raft.term(index)
      return `node ${id} leads term ${term} with entry ${index} of term ${held}, but the one of term ${chosen.term} was committed in term ${chosen.countedIn}`
    })
  }

  private checkAppendOnly(id: bigint, raft: Raft, before: Seen): void {
    const { lastIndex, firstIndex } = raft.state
    const kept = before.lastIndex < firstIndex || raft.term(before.lastIndex) === before.lastTerm
    assertInvariant(lastIndex >= before.lastIndex && kept, 'leader append-only', () => {
      return `node ${id} removed or replaced entry ${before.lastIndex} while it was leader; its log now ends at ${lastIndex}`
    })
  }

  private checkCommitted(node: ObservedNode, raft: Raft, from: number, leads: boolean): void {
    const { commit, firstIndex, term } = raft.state
    const news = commit > this.lastCommitted
    if (news) this.checkCommitQuorum(node, raft, leads)
    for (let index = Math.max(from + 1, firstIndex - 1); index <= commit; index++) {
      const held = raft.term(index)!
      const known = this.chosen[index]
      if (known === undefined && index > this.lastCommitted) {
        this.chosen[index] = { term: held, countedIn: term }
      } else {
        assertInvariant(known?.term === held, 'one committed entry per index', () => {
          return `node ${node.id} commits entry ${index} of term ${held}, but the one of term ${known?.term} is committed`
        })
      }
    }
    if (!news) return
    for (const other of this.nodes.values()) {
      const state = other.raft?.state
      if (state?.role !== 'leader' || state.term <= term) continue
      for (let index = from + 1; index <= commit; index++) {
        this.checkCompleteness(other.id, other.raft!, state.term, index)
      }
    }
  }

  private checkCommitQuorum(node: ObservedNode, raft: Raft, leads: boolean): void {
    const { commit, term, confState } = raft.state
    assertInvariant(leads, 'only leaders commit', () => {
      return `node ${node.id} is not the leader and advanced the commit index to ${commit}`
    })
    if (this.outcomesOnly) return
    const held = raft.term(commit)
    assertInvariant(held === term, 'leaders commit entries from their own term', () => {
      return `node ${node.id} of term ${term} committed entry ${commit} of term ${held}`
    })
    const { voters } = confState
    const holders = voters.filter((id) => this.holds(id, commit, held))
    assertInvariant(holders.length * 2 > voters.length, 'commit is durable', () => {
      return `node ${node.id} committed entry ${commit}, which is only on the disks of ${holders.join() || 'no voters'} (voters: ${voters.join()})`
    })
  }

  private holds(id: bigint, index: number, term: number | undefined): boolean {
    const log = this.nodes.get(id)?.durable
    return log !== undefined && (log.base.index >= index || log.term(index) === term)
  }

  /** Checks a write that the core requests, before it is added to `node.requested`. */
  checkPersisting(node: ObservedNode, persist: PersistRequest): void {
    const { requested } = node
    if (persist.snapshot === undefined) this.logs.checkWritten(node.id, requested, persist.entries)
    if (this.outcomesOnly) return
    if (persist.hardState !== undefined) {
      this.checkHardState(node.id, requested.hardState, persist.hardState)
    }
    const before = requested.hardState
    const { term, vote } = persist.hardState ?? before
    const heavy = persist.entries.length > 0 || persist.snapshot !== undefined
    const promise = term !== before.term || vote !== before.vote
    assertInvariant(persist.mustSync || !(heavy || promise), 'promises are durable', () => {
      return `node ${node.id} writes entries, a snapshot, a term or a vote without requesting a sync`
    })
  }

  private checkHardState(id: bigint, from: HardState, to: HardState): void {
    const sameVote = from.vote === 0n || from.vote === to.vote
    assertInvariant(
      to.term > from.term || (to.term === from.term && sameVote),
      'term and vote are never reverted',
      () => {
        return `node ${id} goes from term ${from.term} vote ${from.vote} to ${to.term} vote ${to.vote}`
      },
    )
  }

  /** Checks a message that a node sends. */
  checkSending(node: ObservedNode, message: Message): void {
    const { durable } = node
    const { type, term, to, reject } = message
    assertInvariant(message.from === node.id && to !== node.id, 'messages are addressed', () => {
      return `node ${node.id} sends type ${type} from ${message.from} to ${to}`
    })
    const durableTerm = durable.hardState.term
    const assertDurable = (promise: string, isDurable: boolean) =>
      assertInvariant(isDurable, 'promises are durable', () => {
        const disk = `term ${durableTerm} vote ${durable.hardState.vote} last ${durable.last}`
        return `node ${node.id} sends ${promise} in term ${term} to ${to}, but its disk has ${disk}`
      })
    if (this.outcomesOnly) return
    if (type === MessageType.VOTE) assertDurable('a vote request', durableTerm >= term)
    if (type === MessageType.VOTE_RESPONSE && !reject) {
      const isStored = durableTerm === term && durable.hardState.vote === to
      assertDurable('a vote', durableTerm > term || isStored)
      this.recordVote(node.id, term, to)
    }
    // A response with index 0 accepts no entries: members use it to inform an old leader of a newer
    // term. A newer leader may have overwritten accepted entries since.
    if (type === MessageType.APPEND_RESPONSE && !reject && message.index > 0) {
      const holds = durableTerm > term || durable.last >= message.index
      assertDurable(`an acceptance of entry ${message.index}`, durableTerm >= term && holds)
    }
  }

  private recordVote(id: bigint, term: number, candidate: bigint): void {
    const key = `${id}@${term}`
    const other = this.votes.get(key) ?? candidate
    assertInvariant(other === candidate, 'one vote per term', () => {
      return `node ${id} voted for ${other} and ${candidate} in term ${term}`
    })
    this.votes.set(key, candidate)
  }

  /** Records the commit index when a read is requested. The read index must not be lower. */
  recordRead(id: bigint, context: number): void {
    this.reads.set(context, { id, floor: this.lastCommitted })
  }

  /** Checks the read index that a core returns for a read. */
  checkReadAnswer(id: bigint, context: number, index: number): void {
    const read = this.reads.get(context)
    if (read?.id !== id)
      throw new InvariantViolation(
        'linearizable reads',
        `node ${id} completes read ${context}, which it has not requested`,
      )
    assertInvariant(index >= read.floor, 'linearizable reads', () => {
      return `node ${id} completes read ${context} at index ${index}, but ${read.floor} was committed when it was requested`
    })
    assertInvariant(index <= this.lastCommitted, 'linearizable reads', () => {
      return `node ${id} completes read ${context} at index ${index}, which is not committed`
    })
    this.answers++
  }

  /** Compares the log in memory with what the core has asked to write. */
  checkWholeLog(node: ObservedNode): void {
    const raft = node.raft!
    const { firstIndex, lastIndex } = raft.state
    const { requested } = node
    assertInvariant(lastIndex === requested.last, 'memory matches the written log', () => {
      return `the log of node ${node.id} ends at ${lastIndex} in memory, but at ${requested.last} as written`
    })
    for (let index = Math.max(firstIndex, requested.base.index + 1); index <= lastIndex; index++) {
      const written = requested.term(index)
      assertInvariant(raft.term(index) === written, 'memory matches the written log', () => {
        return `entry ${index} of node ${node.id} has term ${raft.term(index)} in memory, but ${written} as written`
      })
    }
  }
}
