/**
 * Makes delayed items ready when they are due.
 *
 * A short delay that the watch reports is measured on the monotonic clock. Other items are read in
 * the order of their keys, which comes from the wall clocks of their writers.
 */

import { op } from '../../../client/index.js'
import { getDelayClock } from '../../../client/internal.js'
import { compareDueTimes, type TimedItem, toTimedItem } from '../store/delays.js'
import { createReturnOps } from '../store/moves.js'
import { NUMBER_DIGITS } from '../store/positions.js'
import { compareItems, isUnchanged, type StoredItem } from '../store/stored-item.js'
import { type DispatcherContext, MOVES_PER_TXN, type Task } from './context.js'
import { KeyWindow } from './key-window.js'
import { KeyedItems } from './keyed-items.js'

/**
 * Bound on the delays that are measured on the monotonic clock. That needs each item in memory, so
 * it is kept for the delays in which a difference between wall clocks matters most.
 */
const SHORT_DELAY_MS_MAX = 600_000

/** The delayed items that are due next. */
export class DelayedItems {
  readonly #context: DispatcherContext
  readonly #short = new KeyedItems(compareDueTimes)
  readonly #window: KeyWindow<TimedItem>
  readonly #task: Task
  #moving: StoredItem | undefined
  /** The item for which the timer is set. */
  #awaited: TimedItem | 'unknown' | undefined = 'unknown'
  #hasStarted = false

  constructor(context: DispatcherContext) {
    this.#context = context
    this.#window = new KeyWindow(context, {
      range: context.keys.all('v2/later'),
      digits: NUMBER_DIGITS,
      compare: compareDueTimes,
      accept: (item) =>
        this.#short.has(item.key) ? undefined : toTimedItem(context.client, item, false),
      getCursorFor: () => '',
    })
    this.#task = context.createTask(() => this.#moveDueItems())
  }

  /** Whether an item that comes before this one may be about to become ready. */
  precedes(item: StoredItem): boolean {
    return !this.#hasStarted || (this.#moving !== undefined && compareItems(this.#moving, item) < 0)
  }

  /** Adds an item that the watch has reported. */
  add(item: StoredItem): void {
    this.delete(item.key, item.modRevision)
    const isShort =
      item.record.delayMs! <= SHORT_DELAY_MS_MAX &&
      this.#short.sorted.size < this.#context.sizes.shortDelaysMax
    ;(isShort ? this.#short : this.#window).add(toTimedItem(this.#context.client, item, true))
  }

  delete(key: string, revision: number): void {
    this.#short.delete(key, revision)
    this.#window.delete(key, revision)
  }

  /** Sets the timer again if another item has become the first. */
  update(): void {
    if (this.#peek() !== this.#awaited) this.#task.request()
  }

  #peek(): TimedItem | 'unknown' | undefined {
    const [short, other] = [this.#short.sorted.first, this.#window.peek()]
    return other === 'unknown' || !short || (other && other.dueAtMs < short.dueAtMs) ? other : short
  }

  async #moveDueItems(): Promise<number | undefined> {
    const { client, keys } = this.#context
    const nowMs = getDelayClock(client.clock).now()
    const due: TimedItem[] = []
    let next = this.#peek()
    this.#hasStarted ||= next !== 'unknown'
    for (
      ;
      typeof next === 'object' && next.dueAtMs <= nowMs && due.length < MOVES_PER_TXN;
      next = this.#peek()
    ) {
      this.delete(next.key, next.modRevision)
      due.push(next)
    }
    this.#awaited = next
    if (due.length === 0) return typeof next === 'object' ? next.dueAtMs - nowMs : undefined
    this.#moving = due.sort(compareItems)[0]
    const toMove = (item: StoredItem) =>
      op.txn({
        compare: [isUnchanged(item)],
        success: createReturnOps(keys, item, { ...item.record, delayMs: undefined }),
      })
    // Two versions of an item must not be in one transaction.
    const latest = new Map(
      due.sort((a, b) => a.modRevision - b.modRevision).map((one) => [one.id, one]),
    )
    await this.#context.move([...latest.values()].map(toMove))
    this.#moving = undefined
    return 0
  }
}
