/** Lets the callers of one client that would conflict with each other run one after another. */

import type { Keyspace, Timer } from '../../../client/index.js'

/**
 * How long one attempt may make the others wait, in milliseconds. After that they all continue, so
 * a callback that hangs or a cluster that is down delays them only once.
 */
const ATTEMPT_MS_MAX = 1_000

/** The holder of the turn for one name, and the callers behind it. */
interface Line {
  holder: Turn | undefined
  /** Functions that wake the waiting callers, oldest first. */
  readonly waiting: Map<Turn, () => void>
  timer: Timer | undefined
}

const linesOfClients = new WeakMap<Keyspace, Map<string, Line>>()

/**
 * One caller's place in a line. Turns only avoid wasted requests: they guarantee no exclusion, so
 * the caller's writes need their conditions all the same. Call {@link end} when done.
 */
export class Turn {
  readonly #client: Keyspace
  /** Name of the line that this caller has joined. */
  #name: string | undefined

  constructor(client: Keyspace) {
    this.#client = client
  }

  /**
   * Waits for the turn, or keeps it for another attempt. Also resolves when the signal aborts.
   *
   * @returns whether the caller had to wait.
   */
  async take(name: string, signal: AbortSignal): Promise<boolean> {
    if (name !== this.#name) this.end()
    this.#name = name
    const line = this.#lines.get(name) ?? { holder: this, waiting: new Map(), timer: undefined }
    this.#lines.set(name, line)
    if (line.holder === this) {
      this.#restartTimer(name, line)
      return false
    }
    if (signal.aborted) return false
    await new Promise<void>((resolve) => {
      const wake = () => {
        line.waiting.delete(this)
        signal.removeEventListener('abort', wake)
        resolve()
      }
      line.waiting.set(this, wake)
      signal.addEventListener('abort', wake)
      if (line.timer === undefined) this.#restartTimer(name, line)
    })
    return true
  }

  /** Passes the turn on, if this caller has it. Idempotent. */
  end(): void {
    const name = this.#name
    const line = name === undefined ? undefined : this.#lines.get(name)
    this.#name = undefined
    if (line?.holder !== this) return
    const [next, wake] = line.waiting.entries().next().value ?? []
    line.holder = next
    if (wake === undefined) this.#lines.delete(name!)
    else wake()
    this.#restartTimer(name!, line)
  }

  get #lines(): Map<string, Line> {
    if (!linesOfClients.has(this.#client)) linesOfClients.set(this.#client, new Map())
    return linesOfClients.get(this.#client)!
  }

  #restartTimer(name: string, line: Line): void {
    line.timer?.cancel()
    line.timer = undefined
    if (line.waiting.size === 0) return
    line.timer = this.#client.clock.after(ATTEMPT_MS_MAX, () => {
      this.#lines.delete(name)
      for (const wake of line.waiting.values()) wake()
    })
  }
}
