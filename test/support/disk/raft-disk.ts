/**
 * The disk of a simulated node: the write-ahead log, which includes the hard state, and the store
 * of the state machine (the backend). The two are written separately, as in a real member.
 *
 * Writes are queued and become durable later, in order. A write without a sync is reported as
 * complete at once and can still be lost. In a crash, a random number of the oldest queued writes
 * become durable, and the others are lost. After a crash, the state machine starts from its last
 * flush and replays the rest from the log.
 */

import {
  type ConfState,
  type Entry,
  HardState,
  type SnapshotMetadata,
} from '../../../client/wire/generated/raft.js'
import type { Ready } from '../../../server/raft/raft.js'

/** A batch that the Raft core asks to have written. */
export type PersistRequest = NonNullable<Ready['persist']>

/** The state of a state machine. Its data is only a hash of all applied entries. */
export interface MachineState {
  readonly index: number
  readonly term: number
  readonly hash: number
  readonly confState: ConfState
}

/** The contents of a log: its entries, and the position just before the first one. */
export class LogImage {
  hardState: HardState = HardState.create()
  /** Index and term of the entry before `entries[0]`. */
  base: { readonly index: number; readonly term: number } = { index: 0, term: 0 }
  entries: Entry[] = []

  /** Index of the last entry, or of the base if there are no entries. */
  get last(): number {
    return this.base.index + this.entries.length
  }

  /** Term at `index`; undefined if the log does not have it. */
  term(index: number): number | undefined {
    if (index === this.base.index) return this.base.term
    return this.entries[index - this.base.index - 1]?.term
  }

  /**
   * Writes a batch: the snapshot first, then the entries, which replace everything from their first
   * index on.
   */
  write(persist: PersistRequest): void {
    if (persist.snapshot !== undefined) this.reset(persist.snapshot)
    const first = persist.entries[0]
    if (first !== undefined) {
      if (first.index > this.last + 1) {
        throw new Error(
          `Entries are missing: the log ends at ${this.last}, but the batch starts at ${first.index}`,
        )
      }
      // Entries up to the base have been compacted, so they are committed and cannot differ.
      const fresh = persist.entries.slice(Math.max(0, this.base.index + 1 - first.index))
      const kept = Math.max(0, first.index - this.base.index - 1)
      this.entries = [...this.entries.slice(0, kept), ...fresh]
    }
    if (persist.hardState !== undefined) this.hardState = persist.hardState
  }

  /** Drops all entries up to `index`. */
  compact(index: number): void {
    const term = this.term(index)
    if (term === undefined) throw new Error(`Cannot compact the log: it has no entry ${index}`)
    this.entries = this.entries.slice(index - this.base.index)
    this.base = { index, term }
  }

  /** Replaces the log with an empty one that starts after a snapshot. */
  private reset(snapshot: SnapshotMetadata): void {
    this.entries = []
    this.base = { index: snapshot.index, term: snapshot.term }
  }
}

interface Write {
  readonly persist: PersistRequest
  readonly installed: MachineState | undefined
}

/** The state that a node keeps across crashes. */
export class SimulatedDisk {
  /** The durable log. */
  readonly durable = new LogImage()
  /** Last flushed state of the state machine. */
  backend: MachineState
  private queue: Write[] = []

  constructor(start: MachineState, hardState: HardState) {
    this.backend = start
    this.durable.base = { index: start.index, term: start.term }
    this.durable.hardState = hardState
  }

  /** Queues a write. If it has a snapshot, `installed` is the state in that snapshot. */
  write(persist: PersistRequest, installed: MachineState | undefined): void {
    this.queue.push({ persist, installed })
  }

  /** Makes all queued writes up to this sequence number durable. */
  sync(sequence: number): void {
    while (this.queue.length > 0 && this.queue[0]!.persist.sequence <= sequence) this.syncOne()
  }

  /** Stores a state of the state machine, unless a snapshot has already stored a newer one. */
  flush(state: MachineState): void {
    if (state.index > this.backend.index) this.backend = state
  }

  /**
   * Simulates a power failure. `survivors` gets the number of queued writes and returns how many of
   * them, oldest first, become durable. The others are lost.
   */
  crash(survivors: (queued: number) => number): void {
    const count = survivors(this.queue.length)
    for (let i = 0; i < count; i++) this.syncOne()
    this.queue = []
  }

  private syncOne(): void {
    const { persist, installed } = this.queue.shift()!
    this.durable.write(persist)
    if (installed !== undefined) this.flush(installed)
  }
}
