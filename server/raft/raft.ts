/**
 * A member of a Raft group as a deterministic state machine (Ongaro and Ousterhout 2014; Ongaro's
 * thesis), without disk, network or clock.
 *
 * The driver reports events (`tick`, `step`, `propose`, `reportPersisted`, `reportApplied`) and
 * takes work from `ready()`: messages to send, a batch to persist, entries to apply, and reads to
 * serve.
 *
 * Writes are asynchronous: `ready()` can be called again before earlier batches are durable.
 */

import {
  ConfigChange,
  type ConfState,
  type Entry,
  EntryType,
  type Message,
  MessageType,
} from '../../client/wire/generated/raft.js'
import { checkConfig, type RaftConfig, type RaftInitialState } from './config.js'
import { changeConfig, createConfState, isSupported } from './config-change.js'
import { Core } from './core.js'
import {
  campaign,
  hasRecentLeader,
  receiveExitReport,
  receivePreVoteResponse,
  receiveTimeoutNow,
  receiveVoteRequest,
  receiveVoteResponse,
  recordIgnoredPreVote,
  retryPreVote,
  tick,
} from './election.js'
import { receiveAppend, receiveHeartbeat, receiveSnapshot } from './follower.js'
import { RaftLog } from './log.js'
import { applyConfigChange } from './membership.js'
import type { Ready } from './output.js'
import {
  propose,
  proposeConfigChange,
  receiveProposals,
  receiveTransferLeader,
  transferLeadership,
} from './proposal.js'
import { flushReads, readIndex, receiveReadIndex, receiveReadIndexResponse } from './read-index.js'
import {
  acknowledgeSelf,
  flushAppends,
  receiveAppendResponse,
  receiveHeartbeatResponse,
  reportSnapshot,
  reportUnreachable,
} from './replication.js'
import type { RaftStatus } from './status.js'
import { isFromReplacedCluster } from './term-fence.js'

export { type RaftConfig, type RaftInitialState, raftDefaults } from './config.js'
export type { LeaderStatus, PersistBatch, ReadState, Ready } from './output.js'
export { type DropReason, ProposalDropped } from './proposal-dropped.js'
export type { ProgressState, ProgressStatus, RaftStatus, Role } from './status.js'

/** Handlers by message type. */
const receivers: Readonly<
  Record<MessageType, ((core: Core, message: Message) => void) | undefined>
> = {
  [MessageType.APPEND]: receiveAppend,
  [MessageType.APPEND_RESPONSE]: receiveAppendResponse,
  [MessageType.HEARTBEAT]: receiveHeartbeat,
  [MessageType.HEARTBEAT_RESPONSE]: receiveHeartbeatResponse,
  [MessageType.VOTE]: receiveVoteRequest,
  [MessageType.VOTE_RESPONSE]: receiveVoteResponse,
  [MessageType.PRE_VOTE]: receiveVoteRequest,
  [MessageType.PRE_VOTE_RESPONSE]: receivePreVoteResponse,
  [MessageType.SNAPSHOT]: receiveSnapshot,
  [MessageType.PROPOSE]: receiveProposals,
  [MessageType.READ_INDEX]: receiveReadIndex,
  [MessageType.READ_INDEX_RESPONSE]: receiveReadIndexResponse,
  [MessageType.TIMEOUT_NOW]: receiveTimeoutNow,
  [MessageType.TRANSFER_LEADER]: receiveTransferLeader,
}

/** One Raft member. */
export class Raft {
  readonly #core: Core

  /**
   * @throws {RangeError} if a setting is invalid.
   * @throws {Error} if the log or the configuration is invalid.
   */
  constructor(config: RaftConfig, initial: RaftInitialState) {
    checkConfig(config)
    const { snapshot, entries, applied } = initial
    const log = new RaftLog(snapshot, entries, initial.hardState.commit, applied)
    const confState = initial.confState ?? replayConfig(initial)
    if (!isSupported(confState))
      throw new Error('raft: the configuration on disk is a joint one, which is not supported')
    this.#core = new Core(config, initial.hardState, log, confState)
  }

  /** A live view of the state. */
  get state(): RaftStatus {
    return this.#core
  }

  /** Advances the time by one tick. */
  tick(): void {
    tick(this.#core)
  }

  /** Handles a message. Pass a snapshot only after its data is on disk. */
  step(message: Message): void {
    const core = this.#core
    if (message.to !== core.id) {
      core.logger.warn('ignored a message to another member', { to: message.to })
      return
    }
    if (message.term < core.term) {
      if (!isFromReplacedCluster(message.term, core.term)) this.#respondToStaleTerm(message)
      return
    }
    if (this.#shouldIgnoreVoteRequest(message)) {
      if (message.type === MessageType.PRE_VOTE) recordIgnoredPreVote(core, message)
      return
    }
    if (message.term > core.term) this.#adoptTerm(message)
    const receive = receivers[message.type]
    if (receive) receive(core, message)
    else core.logger.warn('ignored a message of unknown type', { type: message.type })
  }

  /** Ignores vote requests while there is a leader, unless they belong to a leadership transfer. */
  #shouldIgnoreVoteRequest({ type, term, transfer }: Message): boolean {
    const core = this.#core
    const isVoteRequest = type === MessageType.VOTE || type === MessageType.PRE_VOTE
    return isVoteRequest && !transfer && term > core.term && hasRecentLeader(core)
  }

  /** Handles a message whose term is later than this member's. */
  #adoptTerm({ type, term, from, reject }: Message): void {
    const core = this.#core
    // A pre-vote request and its grant have a term that no member has reached yet.
    if (type === MessageType.PRE_VOTE) return
    if (type === MessageType.PRE_VOTE_RESPONSE && !reject) return
    const isFromLeader =
      type === MessageType.APPEND || type === MessageType.HEARTBEAT || type === MessageType.SNAPSHOT
    core.becomeFollower(term, isFromLeader ? from : 0n)
  }

  /**
   * Responds to a message from an earlier term with the current term, if the sender would otherwise
   * be stuck in its term.
   */
  #respondToStaleTerm({ type, from }: Message): void {
    const core = this.#core
    switch (type) {
      case MessageType.APPEND:
      case MessageType.HEARTBEAT:
      case MessageType.SNAPSHOT:
        // The sender is a deposed leader. The later term in the response makes it step down.
        core.send(MessageType.APPEND_RESPONSE, from)
        return
      case MessageType.PRE_VOTE:
        core.send(MessageType.PRE_VOTE_RESPONSE, from, { reject: true })
        return
      case MessageType.VOTE:
        core.send(MessageType.VOTE_RESPONSE, from, { reject: true })
        return
      default:
    }
  }

  /**
   * Proposes data, or forwards it to the leader.
   *
   * @param ignoresLimit whether this member, if it leads, accepts the data beyond
   *   `uncommittedBytesMax`. The caller must limit such proposals.
   * @throws {ProposalDropped}
   */
  propose(data: Uint8Array, ignoresLimit = false): void {
    propose(this.#core, data, ignoresLimit)
  }

  /** Proposes a configuration change, or forwards it to the leader. @throws {ProposalDropped} */
  proposeConfigChange(change: ConfigChange): void {
    proposeConfigChange(this.#core, change)
  }

  /**
   * Applies a configuration change and returns the new configuration. Call it for each committed
   * CONFIG_CHANGE entry, before `reportApplied`.
   */
  applyConfigChange(change: ConfigChange): ConfState {
    return applyConfigChange(this.#core, change)
  }

  /**
   * Requests the index that a linearizable read must wait for. The response arrives in
   * `Ready.reads`, unless the leader changes.
   *
   * @param context Identifies the request. Use a new one for each attempt.
   * @throws {ProposalDropped}
   */
  readIndex(context: number): void {
    readIndex(this.#core, context)
  }

  /**
   * Transfers leadership to a voter. Gives up after an election timeout.
   *
   * @throws {ProposalDropped}
   */
  transferLeadership(to: bigint): void {
    transferLeadership(this.#core, to)
  }

  /**
   * Starts an election without waiting for the timeout. Used in clusters with a single voter, and
   * in tests.
   */
  campaign(): void {
    campaign(this.#core)
  }

  /** Returns all pending work. Undefined if there is none. */
  ready(): Ready | undefined {
    const core = this.#core
    for (const message of core.output.releaseIdle(core)) this.#sendReleased(message)
    if (core.role === 'leader') {
      flushReads(core)
      flushAppends(core)
    }
    return core.output.take(core, core.config.applyBytesMax)
  }

  /** Reports that the batches up to `sequence` are durable. */
  reportPersisted(sequence: number): void {
    const core = this.#core
    core.log.endWrite(sequence)
    if (core.role === 'leader') acknowledgeSelf(core)
    for (const message of core.output.release(sequence)) this.#sendReleased(message)
  }

  /** Sends a message that has waited for the disk. */
  #sendReleased(message: Message): void {
    const core = this.#core
    if (message.to === core.id) this.step(message)
    // Vote requests from an earlier campaign would only be disruptive.
    else if (message.type !== MessageType.VOTE || message.term === core.term)
      core.output.send(message)
  }

  /** Reports that the state machine has applied the entries up to `index`. */
  reportApplied(index: number): void {
    this.#core.log.appliedTo(index)
  }

  /** Removes entries up to `index` from memory. Followers that need them get a snapshot. */
  compact(index: number): void {
    this.#core.log.compact(index)
  }

  /** Reports that messages to a member are being lost. */
  reportUnreachable(id: bigint): void {
    reportUnreachable(this.#core, id)
  }

  /**
   * Reports that the process of a member has ended. If it was the leader, this member asks for
   * pre-votes immediately. A wrong report is harmless as long as a majority hears from the leader.
   */
  reportExit(id: bigint): void {
    receiveExitReport(this.#core, id)
  }

  /** Asks for pre-votes again, if there is no leader. Use it after {@link reportExit}. */
  retryElection(): void {
    retryPreVote(this.#core)
  }

  /** Reports whether a snapshot was delivered. */
  reportSnapshot(id: bigint, ok: boolean): void {
    reportSnapshot(this.#core, id, ok)
  }

  /** Term of an entry. Undefined if it is not in memory. */
  term(index: number): number | undefined {
    return this.#core.log.term(index)
  }

  /** Returns entries `from` to `to`, both included, up to `bytesMax`. */
  entries(from: number, to: number, bytesMax = Number.POSITIVE_INFINITY): Entry[] {
    return this.#core.log.slice(from, to, bytesMax)
  }
}

/** Computes the configuration at `applied` from the start of the log. */
function replayConfig({ snapshot, entries, applied }: RaftInitialState): ConfState {
  let confState = snapshot.confState ?? createConfState([], [])
  for (const { type, index, data } of entries) {
    if (type !== EntryType.CONFIG_CHANGE || index > applied) continue
    const result = changeConfig(confState, ConfigChange.decode(data))
    if (result.ok) confState = result.confState
  }
  return confState
}
