/** Measures how long the updates of one key spend in callbacks, which is no silence of the cluster. */

import type { Keyspace } from '../../client/index.js'
import { ClientMap } from '../../client/internal.js'

/** The pending updates of one key. */
interface Line {
  count: number
  /** Time of the earlier callbacks since the last response, in milliseconds. */
  earlierMs: number
  /** The latest callback, while it runs. */
  running?: { readonly sinceMs: number } | undefined
}

const lines = new ClientMap<Line>()

/** The callback time that extends the client's limit for one update. Call {@link end} when done. */
export class CallbackTime {
  readonly #client: Keyspace
  readonly #key: string
  readonly #line: Line
  #ownMs = 0
  #getFrontMs = () => 0

  constructor(client: Keyspace, key: string) {
    this.#client = client
    this.#key = key
    this.#line = lines.get(client, key) ?? lines.set(client, key, { count: 0, earlierMs: 0 })
    this.#line.count++
  }

  /** Time of this update's last callback, and of those that it has waited for, in milliseconds. */
  get ms(): number {
    return this.#ownMs + this.#getFrontMs()
  }

  /** Awaits this update's turn. */
  async awaitTurn(turn: Promise<unknown>): Promise<void> {
    const { clock } = this.#client
    const sinceMs = clock.now()
    this.#getFrontMs = () => Math.min(clock.now() - sinceMs, this.#lineMs)
    await turn
    const frontMs = this.#getFrontMs()
    this.#getFrontMs = () => frontMs
  }

  /** Runs this update's callback. */
  async measure<T>(callback: () => Promise<T>): Promise<T> {
    const [{ clock }, line] = [this.#client, this.#line]
    const running = { sinceMs: clock.now() }
    Object.assign(line, { earlierMs: this.#lineMs, running })
    try {
      return await callback()
    } finally {
      this.#ownMs = clock.now() - running.sinceMs
      if (line.running === running)
        Object.assign(line, { earlierMs: this.#lineMs, running: undefined })
    }
  }

  /** Forgets the callbacks before a response, which starts the limit again. */
  noteResponse(): void {
    this.#line.earlierMs = 0
  }

  end(): void {
    if (--this.#line.count === 0) lines.delete(this.#client, this.#key)
  }

  get #lineMs(): number {
    const { earlierMs, running } = this.#line
    return earlierMs + (running ? this.#client.clock.now() - running.sinceMs : 0)
  }
}
