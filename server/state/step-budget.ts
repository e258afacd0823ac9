/** Limits the work in one step of a log entry, over all of its calls and operations. */

import type { Steps } from '../mvcc/steps.js'
import type { Store } from '../mvcc/store.js'

/** Counts the keys that were visited since the last step, whether they were returned or not. */
export class StepBudget {
  readonly #store: Pick<Store, 'visitedKeys' | 'sliceRecords'>
  #visitedBefore: number

  constructor(store: Pick<Store, 'visitedKeys' | 'sliceRecords'>) {
    this.#store = store
    this.#visitedBefore = store.visitedKeys
  }

  /** Whether the caller must {@link pause} before it visits more keys. */
  get isSpent(): boolean {
    return this.#store.visitedKeys - this.#visitedBefore >= this.#store.sliceRecords
  }

  /** Ends the step and renews the budget. */
  *pause(): Steps<void> {
    yield
    this.#visitedBefore = this.#store.visitedKeys
  }
}
