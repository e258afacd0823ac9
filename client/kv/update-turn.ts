/** Lets the calls of one client that update one key take turns. */

import { KeyedLock, type Wait } from '../calls/keyed-lock.js'
import { ClientMap } from '../client-map.js'
import { createAbortError } from '../errors.js'

/** The pending updates of one key. */
interface Updates {
  count: number
  /** Number of calls so far. */
  started: number
  /** The last write, and the number of its call. */
  last?: { readonly revision: number; readonly call: number }
}

const allUpdates = new ClientMap<Updates>()

/** The place of one call. Call {@link end} when done. */
export class UpdateTurn {
  readonly #key: string
  readonly #wait: Wait
  readonly #lock: KeyedLock
  readonly #updates: Updates
  readonly #call: number
  /** Number of calls when the current attempt began. */
  #startedBefore = 0

  /** @param key the key in the store, as text. */
  constructor(client: Wait['client'], key: string, signal: AbortSignal | undefined) {
    this.#key = key
    this.#lock = new KeyedLock(client, 'advisory')
    this.#updates =
      allUpdates.get(client, key) ?? allUpdates.set(client, key, { count: 0, started: 0 })
    this.#updates.count++
    this.#call = ++this.#updates.started
    this.#wait = {
      client,
      onEnd(listener) {
        if (signal?.aborted) listener()
        signal?.addEventListener('abort', listener)
        return () => signal?.removeEventListener('abort', listener)
      },
      throwIfEnded() {
        if (signal?.aborted) throw createAbortError(signal.reason)
      },
    }
  }

  /**
   * Waits until an attempt may begin, or until the attempt in front has taken a second.
   *
   * @returns whether it had to wait.
   * @throws {ConclaveError} `cancelled`.
   */
  async begin(): Promise<boolean> {
    const hasWaited = await this.#lock.acquire(`update ${this.#key}`, this.#wait)
    this.#startedBefore = this.#updates.started
    return hasWaited
  }

  recordWrite(revision: number): void {
    this.#updates.last = { revision, call: this.#call }
  }

  /** Whether this revision is that of a call in the line. One that the callback has made does not count. */
  isFromLine(revision: number | undefined): boolean {
    const { last } = this.#updates
    return last !== undefined && last.revision === revision && last.call <= this.#startedBefore
  }

  end(): void {
    this.#lock.release()
    if (--this.#updates.count === 0) allUpdates.delete(this.#wait.client, this.#key)
  }
}
