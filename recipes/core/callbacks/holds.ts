/** Tracks the locks, permits and items that a program holds without a callback, for `close()`. */

import type { Keyspace } from '../../../client/index.js'
import type { Work } from '../session/retained-keys.js'

/** A lock, a permit or an item that has been handed out, until it is released or lost. */
export interface Hold {
  readonly work: Work
  /** Whether a callback runs under it. Closing then waits for that callback instead. */
  readonly hasCallback: boolean
  /** Aborts its signal. It stays held. */
  interrupt(): void
}

const NAMED_MAX = 10

/** The holds of a coordinator or a queue. */
export class Holds {
  /** The promise exists once something waits for that hold. */
  readonly #all = new Map<Hold, PromiseWithResolvers<void> | undefined>()
  readonly #interrupted = new WeakSet<Hold>()
  readonly #parent: Holds | undefined

  /** @param parent also gets each hold. */
  constructor(parent?: Holds) {
    this.#parent = parent
  }

  get isEmpty(): boolean {
    return this.#list().length === 0
  }

  add(hold: Hold): void {
    this.#all.set(hold, undefined)
    this.#parent?.add(hold)
  }

  delete(hold: Hold): void {
    this.#all.get(hold)?.resolve()
    this.#all.delete(hold)
    this.#parent?.delete(hold)
  }

  /** Resolves when all that is held now has been released or lost. */
  waitForRelease(): Promise<unknown> {
    return Promise.all(
      this.#list().map((hold) => {
        const ended = this.#all.get(hold) ?? Promise.withResolvers<void>()
        this.#all.set(hold, ended)
        return ended.promise
      }),
    )
  }

  /** Aborts the signals, and names each hold once in the log. @param option the limit of the wait. */
  interrupt({ log }: Keyspace, option: 'closeTimeoutMs' | 'drainMs'): void {
    const holds = this.#list().filter((hold) => !this.#interrupted.has(hold))
    if (holds.length === 0) return
    const names = new Set(holds.slice(0, NAMED_MAX).map(({ work }) => describeHold(work)))
    const rest = holds.length > NAMED_MAX ? ` and ${holds.length - NAMED_MAX} more` : ''
    log?.warn(
      `close() is still waiting for the release of ${[...names].join(', ')}${rest}. It now aborts the signal, and other instances may soon take over. Release what you hold before you await close(), or raise ${option}.`,
    )
    for (const hold of holds) {
      this.#interrupted.add(hold)
      hold.interrupt()
    }
  }

  #list(): Hold[] {
    return [...this.#all.keys()].filter(({ hasCallback }) => !hasCallback)
  }
}

function describeHold({ kind, name, id }: Work): string {
  if (kind === 'item') return `the item ${id} in the queue '${name}'`
  return kind === 'permit' ? `a permit of the semaphore '${name}'` : `the lock '${name}'`
}
