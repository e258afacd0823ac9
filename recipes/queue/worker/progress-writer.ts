/** Stores the progress of one attempt: the first value at once, and then the latest at intervals. */

import { type Compare, op } from '../../../client/index.js'
import { sleep } from '../../../client/internal.js'
import { limitToSession } from '../store/guarded.js'
import type { JsonValue } from '../store/outcomes.js'
import { encodeRecord } from '../store/records.js'
import type { Membership } from './membership.js'

/** Each write adds history, so a value may be this much out of date, in milliseconds. */
const INTERVAL_MS = 500

/** Writes the key `progress/<id>`. */
export class ProgressWriter {
  readonly #membership: Membership
  readonly #id: string
  readonly #guard: readonly Compare[]
  readonly #controller = new AbortController()
  #next: JsonValue | undefined
  #isWriting = false

  /** @param guard holds while the item is claimed. */
  constructor(membership: Membership, id: string, guard: readonly Compare[]) {
    this.#membership = membership
    this.#id = id
    this.#guard = guard
  }

  write(value: JsonValue): void {
    this.#next = value
    if (!this.#isWriting) void this.#run()
  }

  stop(): void {
    this.#controller.abort()
  }

  async #run(): Promise<void> {
    const { keys, session } = this.#membership
    const [{ client }, { signal }] = [session, this.#controller]
    this.#isWriting = true
    while (this.#next !== undefined && !signal.aborted && !client.closed) {
      const value = this.#next
      const put = op.put(keys.in('progress', this.#id), encodeRecord(value), { lease: session.id })
      try {
        await client
          .txn()
          .if(...this.#guard)
          .then(put)
          .commit(limitToSession(session))
        if (this.#next === value) this.#next = undefined
      } catch {
        // The next write tries again. The worker's other requests report the cause.
      }
      await sleep(client.clock, INTERVAL_MS, signal)
    }
    this.#isWriting = false
  }
}
