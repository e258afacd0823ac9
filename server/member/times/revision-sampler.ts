/**
 * Notes on each heartbeat tick which revisions are new. Log entries have no times, so a member knows
 * the time of a revision only if it applied the entry soon after its commit. It leaves out what it
 * replays at a start, receives in a snapshot, or catches up on after a silence or a backlog.
 */

import type { Clock } from '../../../client/host/clock.js'
import { type Message, MessageType } from '../../../client/wire/generated/raft.js'
import type { RaftDriver } from '../raft-driver.js'
import { RevisionMap } from './revision-map.js'
import type { RevisionMapFile } from './revision-map-file.js'

/** A crash loses the samples of up to this many milliseconds. */
const SAVE_INTERVAL_MS = 5_000

/** Options for {@link RevisionSampler}. */
export interface RevisionSamplerOptions {
  readonly clock: Clock
  readonly electionTimeoutMs: number
  /** Undefined if the map is kept only in memory. */
  readonly file: RevisionMapFile | undefined
  readonly raft: Pick<RaftDriver, 'status' | 'isInstalling'>
  readonly revision: () => number
}

/** Fills the {@link RevisionMap} of one member. */
export class RevisionSampler {
  readonly map: RevisionMap
  readonly #options: RevisionSamplerOptions
  /** Longest silence or backlog after which times are still recorded. It covers an election. */
  readonly #delayMaxMs: number
  /** The revisions up to this one have been recorded or left out. */
  #revision: number
  /** The entries up to this log index may be old. */
  #oldIndex: number
  /** The highest commit index that a leader has sent. It may be beyond this member's log. */
  #leaderCommit = 0
  #hasHeardLeader = false
  // The following times are monotonic.
  #heardAtMs: number | undefined
  /** Until then, entries that arrive already committed were missed before the start. */
  #startingUntilMs = Number.POSITIVE_INFINITY
  /** Until then, all messages may have waited in a buffer during a silence. */
  #recoveringUntilMs = Number.NEGATIVE_INFINITY
  /** A commit index that this member has yet to apply, and when it learned of it. */
  #target = { index: 0, atMs: 0 }
  /** Wall time of the last sample, if the member was up to date then. */
  #currentAtMs: number | undefined
  #savedAtMs: number

  constructor(options: RevisionSamplerOptions) {
    this.#options = options
    this.map = options.file?.map ?? new RevisionMap()
    this.#delayMaxMs = 1_000 + 2 * options.electionTimeoutMs
    this.#revision = options.revision()
    this.#oldIndex = options.raft.status.lastIndex
    this.#savedAtMs = options.clock.now()
  }

  /** Notes what messages from a peer say about the leader's progress. */
  onReceived(messages: readonly Message[]): void {
    for (const { type, commit, index } of messages) {
      if (type !== MessageType.APPEND && type !== MessageType.HEARTBEAT) continue
      this.#hasHeardLeader = true
      if (commit > this.#leaderCommit) this.#leaderCommit = commit
      if (type !== MessageType.APPEND || commit <= index) continue
      if (this.#options.clock.now() < this.#startingUntilMs) this.#markOld(commit)
    }
  }

  /** Leaves out the revision of an entry that may be old. */
  onApplied(index: number): void {
    if (index <= this.#oldIndex) this.skip()
  }

  /** Leaves out all revisions since the last sample. */
  skip(): void {
    const revision = this.#options.revision()
    if (revision === this.#revision) return
    // Keeps the knowledge that nothing was written up to the last sample.
    this.#markIdle()
    this.#revision = revision
  }

  /** Takes a sample, and saves the map if that is due. */
  onTick(): void {
    const { clock, file } = this.#options
    this.sample()
    if (file === undefined || clock.now() - this.#savedAtMs < SAVE_INTERVAL_MS) return
    this.#savedAtMs = clock.now()
    void file.save()
  }

  /** Brings the map up to the current revision. */
  sample(): void {
    const { clock, raft } = this.#options
    if (raft.isInstalling) return
    const nowMs = clock.now()
    const isInContact = this.#checkContact(nowMs)
    const isKeepingUp = this.#checkBacklog(nowMs)
    if (!isInContact || !isKeepingUp) {
      this.#markOld(Math.max(raft.status.commit, this.#leaderCommit))
      this.skip()
      return
    }
    const revision = this.#options.revision()
    const isCurrent = this.#heardAtMs === nowMs && raft.status.applied >= this.#oldIndex
    if (revision > this.#revision || (isCurrent && revision !== this.map.lastRevision))
      this.map.add(this.#revision + 1, revision, clock.wall())
    this.#revision = revision
    if (isCurrent) this.#currentAtMs = clock.wall()
  }

  /** Takes the last sample. */
  stop(): void {
    this.sample()
    this.#markIdle()
  }

  /** Whether the member has been in contact with a leader without a recent long silence. */
  #checkContact(nowMs: number): boolean {
    const { raft, electionTimeoutMs } = this.#options
    const { role, confState } = raft.status
    const isAlone = role === 'leader' && confState.voters.length === 1
    const isSilent = !isAlone && nowMs - (this.#heardAtMs ?? nowMs) > this.#delayMaxMs
    if (isSilent) this.#recoveringUntilMs = nowMs + electionTimeoutMs
    if (this.#hasHeardLeader || role === 'leader') {
      if (this.#heardAtMs === undefined) this.#startingUntilMs = nowMs + this.#delayMaxMs
      this.#heardAtMs = nowMs
    }
    this.#hasHeardLeader = false
    return nowMs >= this.#recoveringUntilMs
  }

  /** Whether the member applies entries soon after it learns of their commit. */
  #checkBacklog(nowMs: number): boolean {
    const { applied, commit } = this.#options.raft.status
    if (applied >= this.#target.index)
      this.#target = { index: Math.max(commit, this.#leaderCommit), atMs: nowMs }
    return nowMs - this.#target.atMs <= this.#delayMaxMs
  }

  #markOld(index: number): void {
    this.#oldIndex = Math.max(this.#oldIndex, index)
  }

  #markIdle(): void {
    if (this.#currentAtMs !== undefined && this.map.lastRevision === this.#revision)
      this.map.add(this.#revision + 1, this.#revision, this.#currentAtMs)
    this.#currentAtMs = undefined
  }
}
