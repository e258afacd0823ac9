/**
 * Passes the nodes of the Raft simulation to the shared checkers, and adds the rules that need a
 * view of a node's disk or reads: promises are durable before they are sent, and a read index is at
 * least the commit index at the time of the request.
 */

import { type HardState, type Message, MessageType } from '../../client/wire/generated/raft.js'
import type { Raft } from '../../server/raft/raft.js'
import { assertInvariant, InvariantViolation } from '../checkers/invariant-violation.js'
import { LogChecker } from '../checkers/log-checker.js'
import { RaftCommitChecker } from '../checkers/raft-commit-checker.js'
import { type ObservedRaftStatus, RaftPromiseChecker } from '../checkers/raft-promise-checker.js'
import type { LogImage, PersistRequest } from '../support/disk/raft-disk.js'

/** Initial state of all nodes. It includes entry 1 of term 1, which defines the voters. */
export const START = { index: 1, term: 1, hash: 0 }

/** The parts of a node that are checked. */
export interface ObservedNode {
  readonly id: bigint
  readonly raft: Raft | undefined
  /** The log as the core has asked to write it, including queued writes. */
  readonly requested: LogImage
  /** The durable log. */
  readonly durable: LogImage
}

interface PendingRead {
  readonly id: bigint
  readonly floor: number
}

/** Checks one run. */
export class NodeChecker {
  /** Checks entries and applied states. */
  readonly logs = new LogChecker()
  /** Number of completed reads. */
  answers = 0
  /** Checks leaders and committed entries. */
  readonly commits = new RaftCommitChecker()
  private readonly promises = new RaftPromiseChecker()
  private readonly reads = new Map<number, PendingRead>()

  /** Highest index that a leader has committed. */
  get lastCommitted(): number {
    return this.commits.lastCommitted
  }

  /** Checks a node after a call to its core. */
  observe(node: ObservedNode): void {
    const status = node.raft!.state as ObservedRaftStatus
    const { role, commit } = status
    const isKnown = commit <= Math.max(this.lastCommitted, START.index)
    assertInvariant(isKnown || role === 'leader', 'only leaders commit', () => {
      return `node ${node.id} is not the leader and advanced the commit index to ${commit}`
    })
    this.commits.observe(status)
  }

  /** Checks a write that the core requests, before it is added to `node.requested`. */
  checkPersisting(node: ObservedNode, persist: PersistRequest): void {
    const { requested } = node
    if (persist.snapshot === undefined) this.logs.checkWritten(node.id, requested, persist.entries)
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
    this.promises.recordSent(node.raft!.state as ObservedRaftStatus, [message])
    if (type === MessageType.VOTE) assertDurable('a vote request', durableTerm >= term)
    if (type === MessageType.VOTE_RESPONSE && !reject) {
      const isStored = durableTerm === term && durable.hardState.vote === to
      assertDurable('a vote', durableTerm > term || isStored)
    }
    // A response with index 0 accepts no entries: members use it to inform an old leader of a newer
    // term. A newer leader may have overwritten accepted entries since.
    if (type === MessageType.APPEND_RESPONSE && !reject && message.index > 0) {
      const holds = durableTerm > term || durable.last >= message.index
      assertDurable(`an acceptance of entry ${message.index}`, durableTerm >= term && holds)
    }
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
