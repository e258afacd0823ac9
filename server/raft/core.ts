/**
 * The state of a Raft member, shared by the modules for elections, replication, reads and
 * membership, and the state transitions that any of them can cause.
 */

import type { Log } from '../../client/host/log.js'
import { silentLog } from '../../client/host/log.js'
import type {
  ConfState,
  HardState,
  Message,
  MessageType,
} from '../../client/wire/generated/raft.js'
import type { RaftConfig } from './config.js'
import type { RaftLog } from './log.js'
import { Output } from './output.js'
import type { Progress } from './progress.js'
import { ProgressTracker } from './progress-tracker.js'
import { ReadQueue } from './read-queue.js'
import type { RaftStatus, Role } from './status.js'

const NO_PROGRESS: ReadonlyMap<bigint, Progress> = new Map()

/** The state of one member. */
export class Core implements RaftStatus {
  readonly config: RaftConfig
  readonly id: bigint
  /** Persisted. Never decreases. */
  term: number
  /** Member that this one has voted for in this term; 0n if none. Persisted. */
  vote: bigint
  leader = 0n
  role: Role = 'follower'
  readonly log: RaftLog
  readonly tracker: ProgressTracker
  readonly output: Output
  readonly reads: ReadQueue
  readonly logger: Log

  /**
   * Ticks since the last message from the leader or the last granted vote (follower), the start of
   * the campaign (candidate), or the last quorum check (leader).
   */
  electionElapsed = 0
  heartbeatElapsed = 0
  /** Drawn from [electionTicks, 2 * electionTicks) for each timeout, to avoid split votes. */
  electionTimeout = 0

  /**
   * Follower: pre-vote requests that it has ignored since the last message from the leader, by
   * candidate. At most one for each voter.
   */
  readonly ignoredPreVotes = new Map<bigint, Message>()

  /** Leader: index of its first entry in this term. */
  firstIndexInTerm = 0
  /** Leader: target of the current leadership transfer; 0n if there is none. */
  transferee = 0n
  transferElapsed = 0
  /**
   * Leader: index up to which the log may have an unapplied configuration change. No other change
   * can be proposed until it is applied (Ongaro's thesis, 4.1).
   */
  pendingConfigIndex = 0
  /** Leader: bytes proposed in this term that are not committed yet. */
  uncommittedBytes = 0

  /** @param hardState State on disk. */
  constructor(config: RaftConfig, hardState: HardState, log: RaftLog, confState: ConfState) {
    this.config = config
    this.id = config.id
    // If the log ends in a later term, the process stopped before it wrote that term: it has not
    // voted in it.
    this.term = Math.max(hardState.term, log.lastTerm)
    this.vote = this.term === hardState.term ? hardState.vote : 0n
    this.log = log
    this.tracker = new ProgressTracker(config, confState)
    this.output = new Output(hardState)
    this.reads = new ReadQueue(config.random)
    this.logger = config.log ?? silentLog
    this.drawElectionTimeout()
  }

  get commit(): number {
    return this.log.commit
  }

  get applied(): number {
    return this.log.applied
  }

  get lastIndex(): number {
    return this.log.last
  }

  get firstIndex(): number {
    return this.log.first
  }

  get durableIndex(): number {
    return this.log.durable
  }

  get confState(): ConfState {
    return this.tracker.confState
  }

  get progress(): ReadonlyMap<bigint, Progress> {
    return this.role === 'leader' ? this.tracker.progress : NO_PROGRESS
  }

  /**
   * Whether this member can become leader: it is a voter, and any snapshot that it has received is
   * on its disk.
   */
  get promotable(): boolean {
    return this.tracker.isVoter(this.id) && !this.log.isRestoring
  }

  /**
   * Leader: whether an entry from this term is committed, so that the commit index is up to date
   * (Ongaro's thesis, 6.4).
   */
  get committedInTerm(): boolean {
    return this.log.commit >= this.firstIndexInTerm
  }

  drawElectionTimeout(): void {
    const { electionTicks, random } = this.config
    this.electionTimeout = electionTicks + Math.floor(random() * electionTicks)
  }

  /**
   * Becomes a follower of `leader` (0n if unknown) in `term`, which must not be lower than the
   * current one.
   */
  becomeFollower(term: number, leader: bigint): void {
    this.enterTerm(term)
    this.role = 'follower'
    this.leader = leader
  }

  /** Resets the state of the previous role and, in a new term, the vote. */
  enterTerm(term: number): void {
    if (term < this.term)
      throw new Error(`raft: term must not decrease from ${this.term} to ${term}`)
    if (term > this.term) {
      this.term = term
      this.vote = 0n
    }
    this.leader = 0n
    this.electionElapsed = 0
    this.heartbeatElapsed = 0
    this.drawElectionTimeout()
    this.transferee = 0n
    this.pendingConfigIndex = 0
    this.uncommittedBytes = 0
    this.ignoredPreVotes.clear()
    this.tracker.clearVotes()
    this.reads.clear()
  }

  /** Creates a message in the current term. */
  createMessage(type: MessageType, to: bigint, fields: Partial<Message> = {}): Message {
    return {
      type,
      to,
      from: this.id,
      term: this.term,
      index: 0,
      logTerm: 0,
      entries: [],
      commit: 0,
      reject: false,
      rejectHint: 0,
      snapshot: undefined,
      context: 0,
      transfer: false,
      transferee: 0n,
      isCommitNotice: false,
      hasNoClients: false,
      ...fields,
    }
  }

  /** Sends a message immediately. */
  send(type: MessageType, to: bigint, fields?: Partial<Message>): void {
    this.output.send(this.createMessage(type, to, fields))
  }

  /** Sends a message once all current state is on disk. */
  promise(type: MessageType, to: bigint, fields?: Partial<Message>): void {
    this.output.promise(this.createMessage(type, to, fields))
  }
}
