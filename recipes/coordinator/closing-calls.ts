/** Chooses the calls and listeners for which a closing coordinator waits. */

import type { Keyspace } from '../../client/index.js'
import {
  PendingWork,
  type Task,
  takeOverWaiting,
  waitForTasks,
  warnOfTasks,
} from '../core/pending/pending-work.js'

/**
 * The calls of all recipes on the coordinator's client, and the listeners of those under its prefix.
 * Other recipes stay open, so their listeners have no reason to end.
 */
export class ClosingCalls {
  readonly #client: Keyspace
  readonly #prefix: string
  readonly #handBack: () => void
  #isEnded = false

  constructor(client: Keyspace, prefix: string) {
    this.#client = client
    this.#prefix = `${prefix}/`
    this.#handBack = takeOverWaiting(client, this.#prefix)
  }

  /** Waits for the tasks of one type, or by default of both. The caller limits the time. */
  async wait(type?: Task['type']): Promise<void> {
    const list = () => this.#list().filter((task) => task.type === (type ?? task.type))
    await waitForTasks(this.#client, list, () => this.#isEnded)
  }

  /** Ends all waits, and logs the tasks that are left. */
  end(): void {
    this.#isEnded = true
    this.#handBack()
    warnOfTasks(this.#client, this.#list(), ', or raise closeTimeoutMs')
  }

  #list(): Task[] {
    return PendingWork.listAll(this.#client).filter(
      ({ type, name }) => type === 'call' || name.startsWith(this.#prefix),
    )
  }
}
