/**
 * One direction of a connection. It delivers items in order, after the link's latency.
 *
 * Only the first item has a timer. If the link is cut, it waits until the link is healed; if the
 * link is clogged, it waits until the set time. Healing a link also shortens long delays.
 */

import type { Timer } from '../../client/host/clock.js'
import type { VirtualClock } from '../support/clock/virtual-clock.js'
import type { Link, LinkWaiter } from './link.js'

interface Item {
  readonly dueMs: number
  readonly arrive: () => void
}

/** Maximum remaining delay after the link is healed, in milliseconds. */
const HEALED_DELAY_MS_MAX = 200
/** Number of delivered items at which they are removed from the list. */
const DELIVERED_ITEMS_MAX = 1_000

/** A queue of items in flight. */
export class Pipe implements LinkWaiter {
  readonly link: Link
  readonly #clock: VirtualClock
  readonly #onBlocked: () => void
  /** Invariant: due times never decrease. */
  #items: Item[] = []
  #head = 0
  #lastDueMs = 0
  #timer: Timer | undefined
  #isBlocked = false
  #isDelivering = false
  #closed = false

  /** @param onBlocked called whenever the first item is held back by a cut link. */
  constructor(link: Link, clock: VirtualClock, onBlocked: () => void) {
    this.link = link
    this.#clock = clock
    this.#onBlocked = onBlocked
  }

  /** Whether the first item is held back by a cut link. */
  get isBlocked(): boolean {
    return this.#isBlocked
  }

  /** Sends an item. Does nothing after {@link close}. */
  send(arrive: () => void): void {
    if (this.#closed) return
    const dueMs = Math.max(this.#lastDueMs, this.#clock.now() + this.link.drawLatencyMs())
    this.#lastDueMs = dueMs
    this.#items.push({ dueMs, arrive })
    if (this.#timer === undefined && !this.#isBlocked && !this.#isDelivering) this.#arm(dueMs)
  }

  /** Closes the pipe. With `last`, delivers all items and then calls it; otherwise, drops them. */
  close(last?: () => void): void {
    if (last === undefined) {
      this.#items = []
      this.#head = 0
      this.#timer?.cancel()
      this.link.removeWaiter(this)
    } else this.send(last)
    this.#closed = true
  }

  onReleased(afterMs: number): void {
    const dueMs = this.#clock.now() + afterMs
    this.#isBlocked = false
    this.#items = this.#items.slice(this.#head).map(({ dueMs: drawnMs, arrive }) => {
      return { dueMs: Math.min(drawnMs, dueMs), arrive }
    })
    this.#head = 0
    this.#lastDueMs = Math.min(this.#lastDueMs, dueMs)
    this.#timer?.cancel()
    this.#arm(dueMs)
  }

  #arm(dueMs: number): void {
    if (dueMs - this.#clock.now() > HEALED_DELAY_MS_MAX) this.link.addWaiter(this)
    this.#timer = this.#clock.after(dueMs - this.#clock.now(), () => {
      this.#timer = undefined
      this.#isDelivering = true
      this.#deliver()
      this.#isDelivering = false
    })
  }

  #deliver(): void {
    const { link } = this
    const nowMs = this.#clock.now()
    link.removeWaiter(this)
    if (this.#head > DELIVERED_ITEMS_MAX) {
      this.#items = this.#items.slice(this.#head)
      this.#head = 0
    }
    while (this.#head < this.#items.length) {
      if (link.cut) {
        this.#isBlocked = true
        link.addWaiter(this)
        this.#onBlocked()
        return
      }
      const item = this.#items[this.#head]!
      const dueMs = Math.max(item.dueMs, link.clogUntilMs)
      // Treat the item as due if the clock cannot represent the difference.
      if (dueMs > nowMs + 1e-6) {
        this.#arm(dueMs)
        return
      }
      this.#head++
      item.arrive()
    }
    this.#items = []
    this.#head = 0
  }
}
