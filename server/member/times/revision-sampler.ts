/**
 * Notes on each heartbeat tick which revisions are new. Log entries have no times, so a member dates
 * a revision only with proof that its entry was not committed a moment ago. It leaves out all
 * others, such as those that it replays at a start, receives in a snapshot, or catches up on.
 *
 * A leader has that proof for the entries that it appends. A follower cannot see how long a message
 * was under way, so it asks for a read index once per election timeout.
 */

import type { Clock } from '../../../client/host/clock.js'
import type { Entry } from '../../../client/wire/generated/raft.js'
import type { RaftDriver } from '../raft-driver.js'
import { RevisionMap } from './revision-map.js'
import type { RevisionMapStore } from './revision-map-file.js'

/** A crash loses the samples of up to this many milliseconds. */
const SAVE_INTERVAL_MS = 5_000

/** The entries beyond `index` were committed after the monotonic time `atMs`. */
interface Proof {
  readonly atMs: number
  /** Infinite while the read index is awaited. */
  index: number
  /** If set, the proof holds only for entries of this term, in which this member led. */
  readonly term?: number
  /** Identifies the request for the read index. */
  readonly context?: number
}

/** Options for {@link RevisionSampler}. */
export interface RevisionSamplerOptions {
  readonly clock: Clock
  readonly electionTimeoutMs: number
  /** Undefined if the map is kept only in memory. */
  readonly file: RevisionMapStore | undefined
  readonly raft: Pick<RaftDriver, 'status' | 'isInstalling' | 'readIndex'>
  readonly revision: () => number
}

/** Fills the {@link RevisionMap} of one member. */
export class RevisionSampler {
  readonly map: RevisionMap
  readonly #options: RevisionSamplerOptions
  /** Greatest age of a proof that still dates a revision. It covers an election. */
  readonly #delayMaxMs: number
  /** The end of the log at the start. Until it is applied, the map may be ahead of the store. */
  readonly #replayIndex: number
  /** The revisions up to this one have been recorded or left out. */
  #revision: number
  /** Those of the last `#delayMaxMs`, oldest first. */
  #proofs: Proof[] = []
  /** Negative, unlike the contexts of clients' reads. */
  #nextContext = -1
  // The following times are monotonic.
  /** The entries since the last sample were committed after this time. Undefined without any. */
  #committedAfterMs: number | undefined
  #askedAtMs = Number.NEGATIVE_INFINITY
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

  /** Gets the first proof under a new leader. */
  onLeadershipChanged(): void {
    const { role, term, commit } = this.#options.raft.status
    if (role === 'leader') this.#proofs.push({ term, index: commit, atMs: this.#sampledAtMs })
    else this.#askForReadIndex()
  }

  /** Completes the proof for which the read index with this context was requested. */
  onReadConfirmed(context: number, index: number): void {
    const proof = this.#proofs.find((one) => one.context === context)
    if (proof !== undefined) proof.index = index
  }

  /** Leaves out the revision of an entry that may have been committed long ago. */
  onApplied({ term, index }: Entry): void {
    this.#committedAfterMs ??= this.#proofs.findLast(
      (proof) => proof.index < index && (proof.term ?? term) === term,
    )?.atMs
    if (this.#committedAfterMs === undefined) this.skip()
  }

  /** Leaves out all revisions since the last sample. */
  skip(): void {
    this.#revision = this.#options.revision()
  }

  /** Takes a sample, renews the proof, and saves the map if that is due. */
  onTick(): void {
    const { clock, file, raft, electionTimeoutMs } = this.#options
    this.sample()
    const nowMs = clock.now()
    this.#proofs = this.#proofs.filter(({ atMs }) => atMs >= nowMs - this.#delayMaxMs)
    const { role, term, lastIndex } = raft.status
    if (role === 'leader') this.#proofs.push({ term, index: lastIndex, atMs: nowMs })
    else if (nowMs - this.#askedAtMs >= electionTimeoutMs) this.#askForReadIndex()
    if (file === undefined || nowMs - this.#savedAtMs < SAVE_INTERVAL_MS) return
    this.#savedAtMs = nowMs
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
    const isUnrecorded =
      raft.status.applied >= this.#replayIndex && revision !== this.map.lastRevision
    if (revision > this.#revision || isUnrecorded)
      this.map.add(this.#revision + 1, revision, clock.wall())
    this.#revision = revision
    this.#committedAfterMs = undefined
    this.#sampledAtMs = nowMs
  }

  #askForReadIndex(): void {
    const { clock, raft } = this.#options
    if (raft.status.leader === 0n) return
    const context = this.#nextContext--
    this.#askedAtMs = clock.now()
    this.#proofs.push({ context, index: Number.POSITIVE_INFINITY, atMs: this.#askedAtMs })
    raft.readIndex(context)
  }
}
