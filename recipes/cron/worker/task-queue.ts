/** Runs small tasks in order, in slices, with a limit on those that wait for the cluster. */

import type { Clock, Keyspace } from '../../../client/index.js'
import { Fifo } from '../../../client/internal.js'
import { takeBreak } from '../../core/loop-break.js'
import { Slices } from '../../core/slices.js'

/** A task. If it returns a promise, it is pending until the promise settles. Must not fail. */
export type Task = () => Promise<void> | void

/**
 * Returns the upper bound on a node's requests of one kind in flight. Their responses may all
 * arrive in one turn of the event loop, and each costs several times more without the pipeline.
 */
export function getPendingMax({ guarantees }: Keyspace): number {
  return guarantees.transport === 'pipeline' ? 48 : 16
}

/** A queue of tasks. */
export class TaskQueue {
  readonly #clock: Clock
  readonly #getPendingMax: () => number
  readonly #tasks = new Fifo<Task>()
  #pending = 0
  #isScheduled = false

  /** @param getPendingMax returns the upper bound on pending tasks. Default: none. */
  constructor(clock: Clock, getPendingMax = () => Number.POSITIVE_INFINITY) {
    this.#clock = clock
    this.#getPendingMax = getPendingMax
  }

  /** Adds a task. It starts at the end of this turn of the event loop, or later. */
  add(task: Task): void {
    this.#tasks.push(task)
    this.#schedule()
  }

  get #canStart(): boolean {
    return this.#tasks.length > 0 && this.#pending < this.#getPendingMax()
  }

  #schedule(): void {
    if (this.#isScheduled || !this.#canStart) return
    this.#isScheduled = true
    this.#clock.soon(() => this.#runSlice())
  }

  #runSlice(): void {
    const startMs = this.#clock.now()
    const slices = new Slices(this.#clock)
    while (this.#canStart) {
      const result = this.#tasks.shift()!()
      if (result instanceof Promise) {
        this.#pending++
        void result.then(this.#onSettled)
      }
      if (!slices.count()) continue
      takeBreak(this.#clock, this.#clock.now() - startMs, () => this.#runSlice())
      return
    }
    this.#isScheduled = false
  }

  readonly #onSettled = () => {
    this.#pending--
    this.#schedule()
  }
}
