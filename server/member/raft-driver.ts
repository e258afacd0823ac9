/**
 * Drives the Raft state machine of one member. No other component calls `Raft`.
 *
 *     input -> end of the turn -> [ ready: send, append to the log, confirm reads, queue
 *     committed entries ] until Raft has no more output -> apply a slice
 *
 * All input in one turn of the event loop is processed together, so that it shares one log write.
 * Messages are sent before the member's own write; Raft holds back those that must wait for it.
 */

import type { Clock } from '../../client/host/clock.js'
import type { Log } from '../../client/host/log.js'
import type { Random } from '../../client/host/random.js'
import { toError } from '../../client/thrown-value.js'
import type {
  ConfigChange,
  ConfState,
  Entry,
  Message,
  SnapshotMetadata,
} from '../../client/wire/generated/raft.js'
import { EntryType, MessageType } from '../../client/wire/generated/raft.js'
import type { MemberConfig } from '../config/config.js'
import { APPLY_RETRY_MS } from '../config/limits.js'
import type { Tuning } from '../config/tuning.js'
import type { Steps } from '../mvcc/steps.js'
import { Raft, type RaftStatus, type Ready } from '../raft/raft.js'
import { ApplyQueue } from './apply-queue.js'
import type { BootResult } from './boot.js'
import { CommitNotices } from './commit-notices.js'
import { Rebaser } from './leader/rebaser.js'
import type { MemberObserver } from './observer.js'

/** Handlers for Raft's output. */
export interface RaftEvents {
  /** Sends messages to peers. */
  send(messages: readonly Message[]): void
  /** Whether clients would notice if this member learned of a commit late. */
  hasClients(): boolean
  /** Applies a committed entry. Other work may run between two steps. */
  apply(entry: Entry): Steps<void>
  /** A slice of entries or a snapshot has been applied. */
  onApplied(): void
  /** The read with this context may run once the log is applied up to `index`. */
  onReadConfirmed(context: number, index: number): void
  /** The leader, the term or the role of this member may have changed. */
  onLeadershipChanged(): void
  /** Raft accepts proposals again after a leadership transfer was aborted. */
  onTransferAborted(): void
  /** Replaces the state with a received snapshot. */
  install(snapshot: SnapshotMetadata): Promise<void>
}

/** Dependencies of a {@link RaftDriver}. */
export interface RaftDriverOptions {
  readonly clock: Clock
  readonly random: Random
  readonly log: Log
  readonly config: MemberConfig
  readonly tuning: Tuning
  readonly booted: BootResult
  readonly observer?: MemberObserver | undefined
  readonly events: RaftEvents
  /** Called if Raft, the log or apply has failed. The member must stop. */
  readonly onFatal: (reason: Error) => void
}

/** Passes input to Raft and processes its output. */
export class RaftDriver {
  readonly #options: RaftDriverOptions
  readonly #raft: Raft
  readonly #queue: ApplyQueue
  readonly #notices: CommitNotices
  #rebaser: Rebaser | undefined
  #isPassScheduled = false
  #isApplyScheduled = false
  #isInstalling = false
  #isStopped = false

  constructor(options: RaftDriverOptions) {
    this.#options = options
    this.#raft = createRaft(options)
    this.#queue = new ApplyQueue(options.clock, (entry) => options.events.apply(entry))
    this.#notices = new CommitNotices({
      clock: options.clock,
      send: (messages) => options.events.send(messages),
      hasClients: () => options.events.hasClients(),
    })
  }

  /** Role, term, leader and log positions. */
  get status(): RaftStatus {
    return this.#raft.state
  }

  /** Number of committed entries that have not been applied yet. */
  get applyLag(): number {
    return this.#queue.length
  }

  /** Whether Raft has accepted a snapshot that is still being installed. */
  get isInstalling(): boolean {
    return this.#isInstalling
  }

  // Input.

  /** Processes messages from a peer. */
  step(messages: Iterable<Message>): void {
    this.#input(() => {
      for (const message of messages) {
        this.#notices.onReceived(message)
        if (message.type === MessageType.PROPOSE)
          for (const [i, entry] of message.entries.entries())
            if (entry.type === EntryType.NORMAL) entry.data = this.#rebase(entry.data, i)
        this.#raft.step(message)
      }
    })
  }

  /** Advances Raft's clock by one heartbeat interval. */
  tick(): void {
    const wasTransferring = this.#raft.state.transferee !== 0n
    this.#input(() => this.#raft.tick())
    if (wasTransferring && this.#raft.state.transferee === 0n)
      this.#options.events.onTransferAborted()
  }

  /**
   * Starts processing Raft's output. The only voter in a cluster starts an election immediately.
   */
  start(): void {
    const { id, confState } = this.#raft.state
    const { voters } = confState
    if (voters.length === 1 && voters[0] === id) this.#raft.campaign()
    this.#schedulePass()
  }

  /** Proposes an entry. @throws {ProposalDropped} if there is no leader or a limit is reached. */
  propose(data: Uint8Array, ignoresLimit?: boolean): void {
    this.#raft.propose(this.#rebase(data, 0), ignoresLimit)
    this.#schedulePass()
  }

  /** Proposes a membership change. @throws {ProposalDropped} */
  proposeConfigChange(change: ConfigChange): void {
    this.#raft.proposeConfigChange(change)
    this.#schedulePass()
  }

  /** Applies a committed membership change to Raft's configuration. */
  applyConfigChange(change: ConfigChange): ConfState {
    // The change may close the link to a member that waits for its notice.
    this.#notices.flush()
    this.#options.booted.wal.mayBlock = false
    return this.#raft.applyConfigChange(change)
  }

  /** Requests a linearizable read. `onReadConfirmed` reports the log index to wait for. */
  readIndex(context: number): void {
    this.#raft.readIndex(context)
    this.#schedulePass()
  }

  /** Transfers leadership to another member. @throws {ProposalDropped} */
  transferLeadership(to: bigint): void {
    this.#raft.transferLeadership(to)
    this.#schedulePass()
  }

  /** Reports that messages to a peer have been lost. */
  reportUnreachable(peer: bigint): void {
    this.#raft.reportUnreachable(peer)
    this.#schedulePass()
  }

  /** Reports that the process of a peer has ended. If it led, this member starts an election. */
  reportExit(peer: bigint): void {
    this.#raft.reportExit(peer)
    this.#schedulePass()
  }

  /** Repeats the start of the election, if there is still no leader. */
  retryElection(): void {
    this.#raft.retryElection()
    this.#schedulePass()
  }

  /** Reports whether a snapshot reached a peer. */
  reportSnapshot(peer: bigint, isDelivered: boolean): void {
    this.#raft.reportSnapshot(peer, isDelivered)
    this.#schedulePass()
  }

  /** Drops entries up to this index from memory. */
  compact(index: number): void {
    this.#raft.compact(index)
  }

  /**
   * Stops processing output.
   *
   * @param keepsState whether to complete a partially applied entry. False if the state is
   *   abandoned, because its database may have failed.
   */
  stop(keepsState: boolean): void {
    if (!this.#isStopped && keepsState) this.#queue.finishPartialEntry()
    this.#isStopped = true
    this.#notices.flush()
  }

  /**
   * Passes input to Raft. An error stops the member, instead of failing the peer's request or the
   * timer that the input came from.
   */
  #input(work: () => void): void {
    try {
      work()
      this.#schedulePass()
    } catch (error) {
      this.#options.onFatal(toError(error))
    }
  }

  /** @param offset number of entries that Raft appends before this one. */
  #rebase(data: Uint8Array, offset: number): Uint8Array {
    if (!Rebaser.mayApply(data) || this.#isInstalling || this.#isStopped) return data
    const { role, lastIndex } = this.#raft.state
    if (role !== 'leader') return data
    this.#rebaser ??= new Rebaser(this.#options.booted.state.machine)
    return this.#rebaser.rewrite(data, lastIndex + 1 + offset)
  }

  // Output.

  #schedulePass(): void {
    if (this.#isPassScheduled || this.#isStopped) return
    this.#isPassScheduled = true
    this.#options.clock.soon(() => {
      this.#isPassScheduled = false
      this.#pass()
    })
  }

  /** @param mayPostpone whether applying may wait for the next turn. */
  #pass(mayPostpone = true): void {
    if (this.#isStopped) return
    const raft = this.#raft
    const { events, observer } = this.#options
    let isWriting = false
    try {
      for (let ready = raft.ready(); ready !== undefined; ready = raft.ready()) {
        observer?.ready?.(ready, raft.state)
        if (ready.leadership !== undefined) {
          this.#rebaser = undefined
          events.onLeadershipChanged()
        }
        if (ready.messages.length > 0) this.#notices.send(ready.messages)
        if (ready.persist !== undefined) this.#persist(ready.persist)
        isWriting ||= ready.persist?.mustSync === true
        for (const read of ready.reads) events.onReadConfirmed(read.context, read.index)
        this.#queue.push(ready.committed)
      }
      // The write and the messages start after this call. Applying first would delay them.
      if (isWriting && mayPostpone && this.#queue.length > 0) this.#continueLater()
      else this.#applySlice()
    } catch (error) {
      this.#fail(error)
    }
  }

  #persist(persist: NonNullable<Ready['persist']>): void {
    const { sequence, snapshot } = persist
    if (snapshot !== undefined) {
      this.#queue.clear()
      this.#isInstalling = true
    }
    const { wal } = this.#options.booted
    // A member that waits for its disk sends no heartbeats.
    const { voters, learners } = this.#raft.state.confState
    wal.mayBlock = this.#raft.state.role === 'leader' && voters.length + learners.length === 1
    wal.append(persist, () => {
      if (this.#isStopped) return
      if (snapshot === undefined) {
        this.#raft.reportPersisted(sequence)
        this.#pass()
      } else void this.#install(snapshot, sequence)
    })
  }

  async #install(snapshot: SnapshotMetadata, sequence: number): Promise<void> {
    try {
      await this.#options.events.install(snapshot)
    } catch (error) {
      // The install fails if the member is stopped, because that closes its files. The next start
      // completes the install.
      if (!this.#isStopped) this.#fail(error)
      return
    }
    this.#isInstalling = false
    if (this.#isStopped) return
    this.#raft.reportPersisted(sequence)
    this.#raft.reportApplied(snapshot.index)
    this.#options.events.onApplied()
    this.#pass()
  }

  #applySlice(): void {
    // One slice per turn: the responses and the commit that a slice schedules precede the next one.
    if (this.#isApplyScheduled || this.#isInstalling || this.#queue.length === 0) return
    // Wait, because too many applied writes are not committed to the database yet. An entry that
    // has been started waits only for a running commit: some of its writes are committed at its end.
    const { state } = this.#options.booted
    if (!state.hasRoom && (state.isCommitting || !this.#queue.hasPartialEntry)) {
      // The backend reports a failed commit itself, which stops the member.
      if (!state.isCommitting) state.commit().catch(() => {})
      this.#continueLater(APPLY_RETRY_MS)
      return
    }
    const index = this.#queue.run(this.#options.tuning.applySliceMs)
    if (index > 0) {
      this.#raft.reportApplied(index)
      this.#options.events.onApplied()
    }
    this.#continueLater()
  }

  /** Continues in a later turn: Raft may have more entries once some have been applied. */
  #continueLater(delayMs = 0): void {
    if (this.#isApplyScheduled || this.#isStopped) return
    this.#isApplyScheduled = true
    const { clock } = this.#options
    const run = (): void => {
      this.#isApplyScheduled = false
      this.#pass(false)
    }
    if (delayMs > 0) clock.after(delayMs, run)
    else clock.soon(run)
  }

  #fail(error: unknown): void {
    this.#isStopped = true
    this.#options.onFatal(toError(error))
  }
}

/**
 * Creates the state machine from the member's configuration and log. One tick is a heartbeat
 * interval.
 */
function createRaft({ random, log, config, tuning, booted }: RaftDriverOptions): Raft {
  const { hardState, snapshot, entries, state, memberId } = booted
  return new Raft(
    {
      id: memberId,
      electionTicks: Math.floor(config.electionTimeoutMs / config.heartbeatIntervalMs),
      heartbeatTicks: 1,
      preVote: config.preVote,
      checkQuorum: true,
      appendBytesMax: tuning.appendBytesMax,
      inflightMessagesMax: tuning.inflightMessagesMax,
      inflightBytesMax: tuning.inflightBytesMax,
      uncommittedBytesMax: tuning.uncommittedBytesMax,
      applyBytesMax: tuning.applyBytesMax,
      random: () => random.next(),
      log,
    },
    {
      hardState,
      snapshot,
      entries,
      applied: state.machine.appliedIndex,
      confState: state.machine.confState,
    },
  )
}
