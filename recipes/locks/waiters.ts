/** Callers that wait for the same condition. */

import type { Keyspace } from '../../client/index.js'
import { type Obstacle, WaitContext, type WaitOptions } from '../core/waiting/wait-context.js'

/** Resolves or rejects all waiting callers at once. */
export class Waiters {
  readonly #client: Keyspace
  readonly #label: string
  readonly #waiters = new Set<(error?: unknown) => void>()

  /** @param label subject of error messages, such as "The key a". */
  constructor(client: Keyspace, label: string) {
    this.#client = client
    this.#label = label
  }

  /**
   * Waits until {@link resolve} or {@link reject} is called.
   *
   * @param getObstacle returns the obstacle that a timeout error names.
   * @throws {ConclaveError} `cancelled`, `deadline-exceeded`, `closed`, `invalid-argument`, or the
   *   error passed to {@link reject}.
   */
  async wait(options: WaitOptions, getObstacle: () => Obstacle | undefined): Promise<void> {
    const waiting = new WaitContext(this.#client, options, this.#label)
    try {
      waiting.throwIfEnded()
      waiting.setObstacle(getObstacle)
      await this.#waitForResult(waiting.signal)
    } finally {
      waiting.close()
    }
  }

  /** Resolves all waiting callers. */
  resolve(): void {
    for (const finish of [...this.#waiters]) finish()
  }

  /** Rejects all waiting callers. */
  reject(error: unknown): void {
    for (const finish of [...this.#waiters]) finish(error)
  }

  #waitForResult(signal: AbortSignal): Promise<void> {
    return new Promise((resolve, reject) => {
      const finish = (error?: unknown) => {
        this.#waiters.delete(finish)
        signal.removeEventListener('abort', onAbort)
        if (error === undefined) resolve()
        else reject(error)
      }
      const onAbort = () => finish(signal.reason)
      signal.addEventListener('abort', onAbort, { once: true })
      this.#waiters.add(finish)
    })
  }
}
