/**
 * The claims that count towards a rate limit.
 *
 * An item counts from its offer until one interval after the dispatcher has heard of its claim, so
 * no interval has more claims than the limit. Each offer also stores the log, for a successor.
 *
 * The successor must know how old that log is. For a long interval it compares wall clocks. Their
 * difference could exceed a short interval, so then it reads a timer, or the monotonic clock if it
 * runs in the same process. A timer is a lease that is never renewed, and so shows how many whole
 * seconds have passed since its grant. A Raft election can only make that less.
 */

import { type Clock, type Keyspace, type KeyValue, type Op, op } from '../../../client/index.js'
import {
  addPermits,
  countPermits,
  dropExpired,
  findExpiry,
  getDelayClock,
  type WindowLog,
} from '../../../client/internal.js'
import { hasCode } from '../../core/errors.js'
import { getEnding } from '../store/keys.js'
import { parseWorkerReport, type WorkerReport } from '../store/messages.js'
import { createNonce, encodeRecord, parseRecord } from '../store/records.js'
import type { DispatcherContext } from './context.js'

/** The window's step, as a share of the interval. A claim counts up to that much too long. */
const ENTRY_SHARE = 0.02
/** The longest time that a timer is sure to show, in milliseconds. */
const TIMER_MS_MAX = 2_000
/** A timer only shortens a wait, so it is not worth a long one. */
const TIMER_REQUEST = { timeoutMs: 1_000 } as const

/** The number of items on offer to a worker, and `claimed` of its last known report. */
export type OpenOffer = readonly [worker: string, count: number, claimed: number]

interface RateRecord {
  readonly wallMs: number
  /** The writer's monotonic clock, and its time. */
  readonly clock?: { readonly id: string; readonly nowMs: number }
  /** The sum of `offers`. A stored log may have only this sum. */
  readonly offered: number
  readonly offers?: readonly OpenOffer[]
  readonly claims: readonly (readonly [ageMs: number, count: number])[]
  /** Started after the last claim. The ages include `passedMs` of its time. */
  readonly timer?: { readonly id: string; readonly passedMs: number } | undefined
}

/** Returns an upper bound on the items of an offer that were claimed up to a later report. */
export function countClaims(
  [, count, claimed]: OpenOffer,
  report: WorkerReport | undefined,
): number {
  return Math.min(count, (report?.claimed ?? Number.POSITIVE_INFINITY) - claimed)
}

const clockIds = new WeakMap<Clock, string>()

function getClockId(client: Keyspace): string {
  return clockIds.getOrInsertComputed(client.clock, () => createNonce(client))
}

/** Returns a lower bound on the time since a timer was started, in milliseconds. Never rejects. */
async function readTimer(client: Keyspace, id: string): Promise<number> {
  try {
    const { grantedTtlSeconds, ttlSeconds } = await client.lease.timeToLive(
      BigInt(id),
      TIMER_REQUEST,
    )
    // The time that is left is rounded down.
    return Math.max(0, grantedTtlSeconds - ttlSeconds - 1) * 1_000
  } catch (error) {
    return hasCode(error, 'lease-not-found') ? TIMER_MS_MAX : 0
  }
}

/** The log of one dispatcher. */
export class RateLog {
  /** Whether a successor would count more, or for longer, than this log does. */
  isStoreOutdated = false
  readonly #context: DispatcherContext
  /** On the monotonic clock. */
  #entries: WindowLog = []
  #hasWritten = false
  #timer: { readonly id: string; readonly startMs: number } | undefined

  constructor(context: DispatcherContext) {
    this.#context = context
  }

  /** Continues the stored log. @param workers their keys, read after all offers have ended. */
  async load(kv: KeyValue | undefined, workers: readonly KeyValue[]): Promise<void> {
    const stored = parseRecord<RateRecord>(kv, ['wallMs', 'offered'])
    if (stored === undefined) return
    const { client } = this.#context
    const { wallMs, clock, claims, offered, offers = [['', offered, 0]], timer } = stored
    let passedMs = 0
    if (this.#intervalMs > TIMER_MS_MAX) passedMs = Math.max(0, client.clock.wall() - wallMs)
    else if (clock?.id === getClockId(client)) passedMs = this.#nowMs - clock.nowMs
    else if (timer) passedMs = Math.max(0, (await readTimer(client, timer.id)) - timer.passedMs)
    const storedMs = this.#nowMs - passedMs
    for (const [ageMs, count] of claims) this.add(count, storedMs - ageMs)
    this.#timer = timer && { id: timer.id, startMs: storedMs - timer.passedMs }
    this.addEnded(offers, workers)
    this.isStoreOutdated = (await this.startTimer()) || offered > 0
  }

  /** Adds the claims of offers that have ended. @param workers their keys, read since then. */
  addEnded(offers: readonly OpenOffer[], workers: readonly KeyValue[]): void {
    const byId = new Map(workers.map((kv) => [getEnding(kv.keyString), kv]))
    for (const offer of offers) this.add(countClaims(offer, parseWorkerReport(byId.get(offer[0]))))
  }

  /** Starts a timer if a successor would need one, and returns whether it has. Add no claim meanwhile. */
  async startTimer(): Promise<boolean> {
    const { client } = this.#context
    if (this.#timer || this.#intervalMs > TIMER_MS_MAX || this.#entries.length === 0) return false
    const startMs = this.#nowMs
    const lease = await client.lease.grant(TIMER_MS_MAX / 1_000 + 1, TIMER_REQUEST).catch(() => {})
    if (lease) this.#timer = { id: `${lease.id}`, startMs }
    return lease !== undefined
  }

  /**
   * Whether to store the log when the dispatcher leaves. An unchanged log that relies on wall clocks
   * stays as it is, or each visit would add their difference again.
   */
  get needsLastWrite(): boolean {
    return (
      this.#intervalMs > 0 &&
      (this.#hasWritten || this.isStoreOutdated || this.#intervalMs <= TIMER_MS_MAX)
    )
  }

  /** Time until the oldest claim stops counting, in milliseconds. */
  get nextFreeInMs(): number {
    return (
      (findExpiry(this.#entries, this.#intervalMs, 1) ?? Number.POSITIVE_INFINITY) - this.#nowMs
    )
  }

  /** Returns how many items may be on offer now. */
  countFree(): number {
    const { rate } = this.#context.limits
    this.#entries = dropExpired(this.#entries, this.#intervalMs, this.#nowMs)
    return (rate?.limit ?? Number.POSITIVE_INFINITY) - countPermits(this.#entries)
  }

  add(count: number, atMs = this.#nowMs): void {
    if (count === 0 || this.#intervalMs === 0) return
    this.#timer = undefined
    this.#entries = addPermits(this.#entries, count, atMs, ENTRY_SHARE * this.#intervalMs)
  }

  /** Returns the operations that store the log, with the items on offer. */
  createWriteOps(listOffers: () => readonly OpenOffer[]): Op[] {
    const {
      client: { clock },
      keys,
      hasLimits,
    } = this.#context
    this.isStoreOutdated = false
    if (this.#intervalMs === 0) return []
    this.#hasWritten = true
    const offers = listOffers()
    const offered = offers.reduce((sum, [, count]) => sum + count, 0)
    // The offers count until the log is stored without them.
    this.isStoreOutdated = offered > 0
    const claims = this.#entries.map(([lastMs, count]) => [Math.floor(this.#nowMs - lastMs), count])
    const timer = this.#timer && {
      id: this.#timer.id,
      passedMs: Math.ceil(this.#nowMs - this.#timer.startMs),
    }
    const put = op.put(
      keys.one('rate'),
      encodeRecord({
        wallMs: clock.wall(),
        clock: { id: getClockId(this.#context.client), nowMs: this.#nowMs },
        offered,
        offers,
        claims,
        timer,
      }),
    )
    return [op.txn({ compare: [hasLimits], success: [put] })]
  }

  get #nowMs(): number {
    return getDelayClock(this.#context.client.clock).now()
  }

  get #intervalMs(): number {
    return this.#context.limits.rate?.intervalMs ?? 0
  }
}
