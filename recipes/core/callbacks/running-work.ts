/** Tracks the work for which a closing coordinator waits. */

import { LinkedList } from '../../../client/internal.js'

/** Running callbacks or requests. */
export class RunningWork<T> {
  readonly #all = new LinkedList<T>()
  #onIdle: (() => void) | undefined

  list(): T[] {
    return [...this.#all]
  }

  /** Adds work, and returns an idempotent function that removes it. */
  add(work: T): () => void {
    const link = this.#all.add(work)
    return () => {
      link.remove()
      if (this.#all.first === undefined) this.#onIdle?.()
    }
  }

  /** Resolves when there is no work. Only one caller can wait. */
  waitUntilIdle(): Promise<void> {
    return new Promise((resolve) => {
      this.#onIdle = resolve
      if (this.#all.first === undefined) resolve()
    })
  }
}
