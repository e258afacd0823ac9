/** Callers that wait for the same condition. */

import type { Keyspace } from '../../client/index.js'
import { limitCall, type WaitOptions } from '../core/waiting/limits.js'
import { runWait } from '../core/waiting/wait-context.js'
import type { Obstacle } from '../core/waiting/wait-timeout.js'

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
    const limits = limitCall(this.#client, options, Number.POSITIVE_INFINITY)
    await runWait(this.#client, { label: this.#label, getObstacle }, limits, (waiting) => {
      waiting.throwIfEnded()
      return this.#waitForResult(waiting.signal)
    })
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
