/**
 * Publishes how many items a consumer would take, so that all consumers agree on how to share them.
 *
 * The number is stored in a key on the session's lease. It is written at once when it grows, and
 * after a delay when it shrinks, since a number that is too high only delays other consumers
 * briefly. A failed write is retried after the same delay.
 */

import type { Timer } from '../../client/index.js'
import type { Session } from '../core/session/session.js'
import type { QueueKeys } from './keys.js'
import { encodeRecord } from './records.js'

/** Delay before a smaller number is written, in milliseconds. */
const SHRINK_AFTER_MS = 1_000

/** Publishes the demand of the consumers that share a session. */
export class DemandPublisher {
  readonly #session: Session
  readonly #keys: QueueKeys
  #slots = 0
  #publishedSlots = 0
  #isPublishing = false
  #timer: Timer | undefined

  constructor(session: Session, keys: QueueKeys) {
    this.#session = session
    this.#keys = keys
    session.onLost(() => this.#timer?.cancel())
  }

  /** Updates the number of items held and requested. */
  update({ held, wanted }: { readonly held: number; readonly wanted: number }): void {
    this.#slots = held + wanted
    if (this.#slots > this.#publishedSlots) void this.#publish()
    else if (this.#slots < this.#publishedSlots && this.#timer === undefined) this.#publishLater()
  }

  /** Deletes the key, for a session that stays open. Never rejects. */
  async withdraw(): Promise<void> {
    this.#timer?.cancel()
    this.#timer = undefined
    this.#slots = 0
    if (this.#isPublishing) this.#publishLater()
    else await this.#publish()
  }

  #publishLater(): void {
    this.#timer = this.#session.client.clock.after(SHRINK_AFTER_MS, () => {
      this.#timer = undefined
      void this.#publish()
    })
  }

  async #publish(): Promise<void> {
    const slots = this.#slots
    if (this.#isPublishing || slots === this.#publishedSlots || !this.#session.alive) return
    this.#isPublishing = true
    const { client, id: lease, owner } = this.#session
    const key = this.#keys.consumer(lease)
    try {
      if (slots === 0) await client.kv.delete(key)
      else await client.kv.put(key, encodeRecord({ owner, slots, isPausable: true }), { lease })
      this.#publishedSlots = slots
    } catch {
      if (this.#session.alive) this.#publishLater()
    } finally {
      this.#isPublishing = false
    }
    if (this.#slots > this.#publishedSlots && this.#timer === undefined) void this.#publish()
  }
}
