/**
 * Notes on each heartbeat tick which revisions are new. Log entries have no times, so a member dates
 * a revision only if it saw shortly before that the entry was not committed yet. It leaves out all
 * others, such as those that it replays at a start, receives in a snapshot, or catches up on.
 */

import type { Clock } from '../../../client/host/clock.js'
import { type Entry, type Message, MessageType } from '../../../client/wire/generated/raft.js'
import type { RaftDriver } from '../raft-driver.js'
import { RevisionMap } from './revision-map.js'
import type { RevisionMapStore } from './revision-map-file.js'

/** A crash loses the samples of up to this many milliseconds. */
const SAVE_INTERVAL_MS = 5_000

/** Shortest time between two {@link LeaderCommit}s of a term, which bounds their number. */
const COMMIT_INTERVAL_MS = 50

/** The leader of `term` had committed no entry beyond `index` at the monotonic time `atMs`. */
interface LeaderCommit {
  readonly term: number
  readonly index: number
  readonly atMs: number
}

/** Options for {@link RevisionSampler}. */
export interface RevisionSamplerOptions {
  readonly clock: Clock
  readonly electionTimeoutMs: number
  /** Undefined if the map is kept only in memory. */
  readonly file: RevisionMapStore | undefined
  readonly raft: Pick<RaftDriver, 'status' | 'isInstalling'>
  readonly revision: () => number
}

/** Fills the {@link RevisionMap} of one member. */
export class RevisionSampler {
  readonly map: RevisionMap
  readonly #options: RevisionSamplerOptions
  /** Longest silence or backlog after which times are still recorded. It covers an election. */
  readonly #delayMaxMs: number
  /** The end of the log at the start. Until it is applied, the map may be ahead of the store. */
  readonly #replayIndex: number
  /** The revisions up to this one have been recorded or left out. */
  #revision: number
  /** Those of the last `#delayMaxMs`, oldest first. */
  #commits: LeaderCommit[] = []
  #hasHeardLeader = false
  // The following times are monotonic.
  /** The entries since the last sample were committed after this time. Undefined without any. */
  #committedAfterMs: number | undefined
  #heardAtMs: number | undefined
  /** Until then, all messages may have waited in a buffer during a silence. */
  #recoveringUntilMs = Number.NEGATIVE_INFINITY
  #sampledAtMs: number
  #savedAtMs: number

  constructor(options: RevisionSamplerOptions) {
    this.#options = options
    this.map = options.file?.map ?? new RevisionMap()
    this.#delayMaxMs = 1_000 + 2 * options.electionTimeoutMs
    this.#revision = options.revision()
    this.#replayIndex = options.raft.status.lastIndex
    this.#savedAtMs = options.clock.now()
    this.#sampledAtMs = this.#savedAtMs
  }

  /** Notes what messages from a peer say about the leader's progress. */
  onReceived(messages: readonly Message[]): void {
    for (const { type, term, commit } of messages) {
      // A heartbeat does not show whether this member is behind: its commit index is capped at
      // the end of this member's log.
      if (type === MessageType.APPEND) this.#addCommit(term, commit)
      if (type === MessageType.APPEND || type === MessageType.HEARTBEAT) this.#hasHeardLeader = true
    }
  }

  /** Lets a new leader date its first entries, which no silence before its election can delay. */
  onLeadershipChanged(): void {
    const { role, term, commit } = this.#options.raft.status
    if (role !== 'leader') return
    this.#heardAtMs = this.#sampledAtMs
    this.#recoveringUntilMs = Number.NEGATIVE_INFINITY
    this.#addCommit(term, commit)
  }

  /** Leaves out the revision of an entry that may have been committed long ago. */
  onApplied({ term, index }: Entry): void {
    // The commit index of a later leader proves nothing: it may lag behind that of an earlier one.
    this.#committedAfterMs ??= this.#commits.findLast(
      (commit) => commit.term === term && commit.index < index,
    )?.atMs
    if (this.#committedAfterMs === undefined) this.skip()
  }

  /** Leaves out all revisions since the last sample. */
  skip(): void {
    this.#revision = this.#options.revision()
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
    const oldestMs = nowMs - this.#delayMaxMs
    if (this.#committedAfterMs === undefined || this.#committedAfterMs < oldestMs) this.skip()
    const revision = this.#options.revision()
    const { role, term, commit, applied } = raft.status
    const isUnrecorded = applied >= this.#replayIndex && revision !== this.map.lastRevision
    if (revision > this.#revision || isUnrecorded)
      this.map.add(this.#revision + 1, revision, clock.wall())
    this.#revision = revision
    this.#committedAfterMs = undefined

    this.#sampledAtMs = nowMs
    this.#commits = this.#commits.filter(({ atMs }) => atMs >= oldestMs)
    this.#checkSilence(nowMs)
    if (role === 'leader') this.#addCommit(term, commit)
  }

  /** Distrusts messages, and this member's own leadership, during and just after a long silence. */
  #checkSilence(nowMs: number): void {
    const { raft, electionTimeoutMs } = this.#options
    const { role, confState } = raft.status
    const isAlone = role === 'leader' && confState.voters.length === 1
    const isSilent = !isAlone && nowMs - (this.#heardAtMs ?? nowMs) > this.#delayMaxMs
    if (isSilent) this.#recoveringUntilMs = nowMs + electionTimeoutMs
    if (this.#hasHeardLeader || role === 'leader') this.#heardAtMs = nowMs
    this.#hasHeardLeader = false
  }

  /** Uses the time of the last sample, because this process may have been paused since then. */
  #addCommit(term: number, index: number): void {
    const atMs = this.#sampledAtMs
    const last = this.#commits.at(-1)
    if (last?.term === term && atMs - last.atMs < COMMIT_INTERVAL_MS) return
    if (atMs >= this.#recoveringUntilMs) this.#commits.push({ term, index, atMs })
  }
}
