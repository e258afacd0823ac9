/**
 * Decides which worker is offered which item, and when an offer is recalled.
 *
 * Workers with free slots get items round-robin. Without limits, fast workers are also offered items
 * ahead, and the dispatcher's own worker gets its items without a written offer.
 */

import type { Compare, Timer } from '../../../client/index.js'
import { computeBackoffMs, getDelayClock } from '../../../client/internal.js'
import { onAbort } from '../../core/retry/abort.js'
import type { KeepOptions } from '../store/keep.js'
import type { ItemRecord } from '../store/records.js'
import type { StoredItem } from '../store/stored-item.js'
import type { DispatcherContext } from './context.js'
import type { KnownWorker, Offers } from './offers.js'
import type { RateLog } from './rate-log.js'
import type { ReadyItems } from './ready-items.js'

/**
 * Time for which an offer may stay unused while another worker is free, and otherwise. A shorter
 * time frees the items of a stalled worker sooner, but recalls more offers that were about to be
 * used. A recall takes no claimed item away, so a wrong guess only costs requests.
 */
const CONTESTED_OFFER_MS = 50
const OFFER_MS = 500
/** Upper bound on the part of that time that comes from slow writes. */
const SLOW_WRITES_MS_MAX = 1_000
/** Upper bound on the factor by which that time grows for a worker that is always late. */
const PATIENCE_MAX = 64
/** Time for which an item that all others have rejected waits for a worker that ignores its offer. */
const SILENT_MS_MAX = 10_000
/** Upper bound on the items on offer, beyond which none is offered ahead. */
const AHEAD_ITEMS_MAX = 6_000
/** Upper bound on the offers that are being recalled for an urgent item. */
const URGENT_RECALLS_MAX = 8

/** The worker in the dispatcher's process. */
export interface LocalWorker {
  readonly id: string
  /** Its id before it last lost its session. That key may still exist. */
  readonly formerId: string | undefined
  isPaused(): boolean
  /** Returns how many more items it would claim now. */
  getRoom(): number
  /** It must claim the item on these conditions, or give it back. */
  offer(item: StoredItem, conditions: readonly Compare[]): void
  /** Returns the delay for an item whose worker has crashed, in milliseconds. */
  getBackoffMs(record: ItemRecord): number
  readonly keep: KeepOptions | undefined
}

/** Assigns the items of one dispatcher. */
export class Assigner {
  readonly #context: DispatcherContext
  readonly #local: LocalWorker
  readonly #ready: ReadyItems
  readonly #offers: Offers
  readonly #rate: RateLog
  /** Since when a worker has been free without an item for it. */
  #contestedMs = Number.POSITIVE_INFINITY
  #timer: Timer | undefined
  #timerAtMs = Number.POSITIVE_INFINITY

  constructor(
    context: DispatcherContext,
    local: LocalWorker,
    ready: ReadyItems,
    offers: Offers,
    rate: RateLog,
  ) {
    this.#context = context
    this.#local = local
    this.#ready = ready
    this.#offers = offers
    this.#rate = rate
    onAbort(context.signal, () => this.#timer?.cancel())
  }

  /** Offers and recalls items. */
  assign(): void {
    const offers = this.#offers
    if (this.#local.isPaused()) {
      offers.recallAll()
      return
    }
    const available = [...offers.workers.values()].filter(
      ({ id, recall, isSilent }) => id !== this.#local.formerId && !recall && !isSilent,
    )
    const allowed = this.#deal(available, (worker) => this.#getRoom(worker), this.#countAllowed())
    const room = available.reduce((sum, worker) => sum + Math.max(0, this.#getRoom(worker)), 0)
    const next = this.#ready.peek()
    if (typeof next === 'object' && !this.#isLimited) this.#offerAhead(available, next)
    this.#recallUnused(room > 0 && next !== 'unknown')
    if (allowed <= 0) this.#wakeAt(this.#context.client.clock.now() + this.#rate.nextFreeInMs)
  }

  get #isLimited(): boolean {
    const { concurrency, rate } = this.#context.limits
    return concurrency !== undefined || rate !== undefined
  }

  /** A direct offer saves a write, but limits count only the offers that are written. */
  #isDirect({ id }: KnownWorker): boolean {
    return id === this.#local.id && !this.#isLimited
  }

  #countAllowed(): number {
    if (!this.#isLimited) return Number.POSITIVE_INFINITY
    let { concurrency: free = Number.POSITIVE_INFINITY } = this.#context.limits
    for (const { report } of this.#offers.workers.values()) free -= report.held
    return Math.min(free, this.#rate.countFree()) - this.#offers.count
  }

  #getRoom(worker: KnownWorker): number {
    if (this.#isDirect(worker)) return this.#local.getRoom()
    const { free, prefetch = 0 } = worker.report
    // A prefetched item would use up a limit without running.
    return free - (this.#isLimited ? prefetch : 0) - worker.offered.length
  }

  /** Gives one item after the other to the workers with room. Returns what is left of `allowed`. */
  #deal(
    workers: readonly KnownWorker[],
    getRoom: (worker: KnownWorker) => number,
    allowed: number,
  ): number {
    const all = this.#offers.workers
    const serve = (worker: KnownWorker) => {
      if (allowed <= 0 || getRoom(worker) <= 0) return false
      const item = this.#ready.take((rejectedBy) => this.#mayTry(worker, rejectedBy))
      if (item === undefined) return false
      allowed--
      if (this.#isDirect(worker)) this.#local.offer(item, this.#context.claimConditions)
      else this.#offers.add(worker, item)
      all.delete(worker.id)
      all.set(worker.id, worker)
      return true
    }
    for (let left = workers; left.length > 0;) left = left.filter(serve)
    return allowed
  }

  /** A worker gets an item that it has rejected only if all have. The attempt then counts. */
  #mayTry({ id }: KnownWorker, rejectedBy: readonly string[]): boolean {
    if (!rejectedBy.includes(id)) return true
    return [...this.#offers.workers.values()].every(
      (one) => rejectedBy.includes(one.id) || !this.#isConsuming(one),
    )
  }

  /** A worker's key can stay for minutes while its loop is blocked, or after it has lost its session. */
  #isConsuming({ id, report, isSilent, progressMs }: KnownWorker): boolean {
    if (report.slots === 0 || id === this.#local.formerId) return false
    if (!isSilent) return true
    const dueMs = progressMs + SILENT_MS_MAX
    if (dueMs <= this.#context.client.clock.now()) return false
    this.#wakeAt(dueMs)
    return true
  }

  #offerAhead(available: readonly KnownWorker[], next: StoredItem): void {
    const offers = this.#offers
    let recallCount = [...offers.workers.values()].filter(({ recall }) => recall).length
    const getAhead = ({ report }: KnownWorker) =>
      Math.min(report.ahead ?? 0, Math.floor(AHEAD_ITEMS_MAX / offers.workers.size))
    const short = available.filter((worker) => {
      if (this.#isDirect(worker)) return false
      const room = this.#getRoom(worker)
      const isOutranked = room < 0 && worker.offered.at(-1)!.record.priority < next.record.priority
      if (isOutranked && recallCount++ < URGENT_RECALLS_MAX) offers.recall(worker, 'outdated')
      // Refilling only when half is used up makes fewer, larger offers.
      return !isOutranked && -room <= getAhead(worker) / 2
    })
    this.#deal(short, (worker) => this.#getRoom(worker) + getAhead(worker), AHEAD_ITEMS_MAX)
  }

  #recallUnused(isContested: boolean): void {
    const offers = this.#offers
    const nowMs = this.#context.client.clock.now()
    this.#contestedMs = isContested ? Math.min(this.#contestedMs, nowMs) : Number.POSITIVE_INFINITY
    const limitMs = Math.max(
      isContested ? CONTESTED_OFFER_MS : OFFER_MS,
      Math.min(4 * offers.writeMs, SLOW_WRITES_MS_MAX),
    )
    for (const worker of offers.workers.values()) {
      if (worker.sentCount === 0 || worker.recall) continue
      // A worker with a free slot may be far away. One without has a slow handler.
      const isFree = worker.report.free > 0
      const hasMany = worker.offered.length > worker.report.slots
      const sinceMs = hasMany ? Math.min(worker.progressMs, this.#contestedMs) : worker.progressMs
      const dueMs = sinceMs + limitMs * (isFree ? worker.patience : 1)
      if (dueMs > nowMs) this.#wakeAt(dueMs)
      else {
        offers.recall(worker, 'slow')
        if (isFree)
          worker.patience = computeBackoffMs({ minMs: worker.patience, maxMs: PATIENCE_MAX }, 1)
      }
    }
  }

  #wakeAt(atMs: number): void {
    if (atMs >= this.#timerAtMs) return
    const { clock } = this.#context.client
    this.#timer?.cancel()
    this.#timerAtMs = atMs
    this.#timer = getDelayClock(clock).after(Math.max(1, Math.ceil(atMs - clock.now())), () => {
      this.#timerAtMs = Number.POSITIVE_INFINITY
      this.#context.onChange()
    })
  }
}
