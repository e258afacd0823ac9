/** The queue of committed entries that have not been applied yet. */

import type { Clock } from '../../client/host/clock.js'
import type { Entry } from '../../client/wire/generated/raft.js'
import { runAtOnce, type Steps } from '../mvcc/steps.js'

/** Applies committed entries in order, in slices of limited time. */
export class ApplyQueue {
  readonly #clock: Clock
  readonly #apply: (entry: Entry) => Steps<void>
  /** Oldest first from `#head`; entries before `#head` are applied. */
  #entries: Entry[] = []
  #head = 0
  /** Remaining steps of the entry at `#head`, which an earlier slice started. */
  #remainingSteps: Steps<void> | undefined

  /** @param apply applies one entry; other work may run between its steps. */
  constructor(clock: Clock, apply: (entry: Entry) => Steps<void>) {
    this.#clock = clock
    this.#apply = apply
  }

  /** Number of entries that have not been completely applied. */
  get length(): number {
    return this.#entries.length - this.#head
  }

  /** Whether the first entry is partially applied. */
  get hasPartialEntry(): boolean {
    return this.#remainingSteps !== undefined
  }

  /** Appends entries. Takes ownership of the array. */
  push(entries: readonly Entry[]): void {
    if (this.length === 0) {
      this.#entries = entries as Entry[]
      this.#head = 0
    } else for (const entry of entries) this.#entries.push(entry)
  }

  /**
   * Applies entries until the queue is empty or `sliceMs` milliseconds have passed. An entry that
   * took several slices ends the slice, because the database commits only between entries.
   *
   * @returns the index of the last entry that was completely applied, or 0.
   */
  run(sliceMs: number): number {
    const untilMs = this.#clock.now() + sliceMs
    let index = 0
    while (this.#head < this.#entries.length) {
      const entry = this.#entries[this.#head]!
      const isResumed = this.hasPartialEntry
      const steps = this.#remainingSteps ?? this.#apply(entry)
      this.#remainingSteps = undefined
      if (!steps.next().done) {
        this.#remainingSteps = steps
        break
      }
      this.#head++
      index = entry.index
      if (isResumed || this.#clock.now() > untilMs) break
    }
    if (this.length === 0) this.#reset()
    return index
  }

  /** Completes a partially applied entry, so that the state is consistent. */
  finishPartialEntry(): void {
    const steps = this.#remainingSteps
    this.#remainingSteps = undefined
    if (steps !== undefined) runAtOnce(steps)
  }

  /** Drops all entries, because a snapshot replaces the state. */
  clear(): void {
    this.finishPartialEntry()
    this.#reset()
  }

  #reset(): void {
    this.#entries = []
    this.#head = 0
  }
}
