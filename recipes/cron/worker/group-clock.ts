/**
 * Compares the wall clocks of a group's nodes, so that a node whose clock is ahead does not start
 * jobs too early.
 *
 * Each node stores a record with the time of its wall clock and the latest store revision that it
 * had seen. If that revision is not older than a write by this node, the other node read its clock
 * after this node sent the write, and before the record arrived here. As in NTP, these two local
 * times bound the difference between the clocks. Slow networks and paused processes only widen the
 * bounds.
 *
 * A node requests readings when it joins, after its clock has stepped, when most clocks appear to
 * be behind, and once an hour. Up to {@link RESPONDERS_MAX} nodes respond by rewriting their
 * records. The readings of other nodes may be old, so they count only if their bounds are narrow.
 * Only members take part, because standby nodes run no jobs.
 */

import type { Clock } from '../../../client/index.js'
import { computeBackoffMs } from '../../../client/internal.js'
import { RendezvousOrder } from '../../membership/rendezvous-order.js'
import type { ClockReading, MemberRecord, StoredRecord } from '../store/records.js'

/** Bounds of the offset of another wall clock from the local monotonic clock, in milliseconds. */
interface OffsetBounds {
  readonly lowMs: number
  /** `Infinity` until the other node has seen a record from this one. */
  readonly highMs: number
}

/** Smallest difference that is not ignored, in milliseconds. */
export const SKEW_MS_MIN = 1_000

/** Upper bound on the nodes that respond to a request. */
const RESPONDERS_MAX = 4
/** Time to wait for responses after joining, in milliseconds. */
const RESPONSE_TIMEOUT_MS = 1_000
const REQUEST_INTERVAL_MS = 3_600_000
/**
 * Delay between requests caused by a clock that appears to be behind, in milliseconds. It doubles
 * while they settle nothing.
 */
const RECHECK_BACKOFF = { minMs: 10_000, maxMs: REQUEST_INTERVAL_MS }
/**
 * In a group of two nodes, a clock that is ahead by more than this is not corrected, because either
 * clock may be wrong. In milliseconds.
 */
const PAIR_SKEW_MS_MAX = 600_000
/** The offset of the wall clock counts as unchanged within this many milliseconds. */
const OFFSET_NOISE_MS = 2
/** Number of this node's writes whose times are kept. */
const WRITES_MAX = 8

/** Compares one node's clock with those of the other nodes. */
export class GroupClock {
  readonly #node: string
  readonly #clock: Clock
  /** Rewrites this node's record. */
  readonly #putRecord: () => void
  readonly #bounds = new Map<string, OffsetBounds>()
  /** Last record of each node, and its arrival time. */
  readonly #readings = new Map<string, { readonly reading: ClockReading; readonly atMs: number }>()
  /** Revisions of this node's records, and when they were sent, newest first. */
  readonly #writes: { readonly revision: number; readonly sentMs: number }[] = []
  /** The skew for one offset of this node's wall clock. It is needed for every job. */
  #skew: { readonly ownMs: number; readonly ms: number } | undefined
  /** Ranks all nodes that have readings, including this one. */
  #order = new RendezvousOrder([])
  /** The nodes that respond to this one. */
  #responders: readonly string[] = []
  /** Whether records have changed since the need for a request was last checked. */
  #hasChanged = false
  #sentMs = 0
  #seenRevision = 0
  #isRequestDue = true
  /** When the last request was sent, and its revision once known. */
  #requestedMs = Number.NEGATIVE_INFINITY
  #requestRevision = 0
  /** When a clock that appeared to be behind last caused a request. */
  #recheckedMs = Number.NEGATIVE_INFINITY
  /** Number of such requests since the clocks were last known to agree. */
  #rechecks = 0
  /** The last record of this node that has come back, and how long that took. */
  #echo = { revision: 0, delayMs: 0 }

  constructor(node: string, clock: Clock, put: () => void) {
    this.#node = node
    this.#clock = clock
    this.#putRecord = put
  }

  /**
   * Returns the time of the wall clock or, if this clock is ahead, the time that most nodes have
   * reached.
   */
  wall(): number {
    const aheadMs = this.skewMs()
    return this.#clock.wall() - (aheadMs > 0 && !this.#isPairTooFar(aheadMs) ? aheadMs : 0)
  }

  /**
   * Returns the minimum time by which this clock is ahead of most nodes (positive) or behind them
   * (negative), or 0 if it is below {@link SKEW_MS_MIN}. With two nodes, the clock that is ahead is
   * assumed to be wrong, because a late start does less harm than an early one.
   */
  skewMs(): number {
    const ownMs = this.#clock.wall() - this.#clock.now()
    if (this.#skew === undefined || Math.abs(ownMs - this.#skew.ownMs) > OFFSET_NOISE_MS)
      this.#skew = { ownMs, ms: this.#computeSkewMs(ownMs) }
    return this.#skew.ms
  }

  #computeSkewMs(ownMs: number): number {
    const all = this.#listCountedBounds()
    const aheadMs =
      ownMs -
      findMajorityOffsetMs(
        all.map(({ highMs }) => highMs),
        ownMs,
      )
    if (aheadMs > SKEW_MS_MIN) return aheadMs
    const behindMs =
      findMajorityOffsetMs(
        all.map(({ lowMs }) => lowMs),
        ownMs,
      ) - ownMs
    return behindMs > SKEW_MS_MIN ? -behindMs : 0
  }

  /** Whether all nodes have responded to the last request, or its timeout has passed. */
  get isCompared(): boolean {
    if (this.#clock.now() >= this.#requestedMs + RESPONSE_TIMEOUT_MS) return true
    return this.#hasResponses
  }

  get #hasResponses(): boolean {
    if (this.#requestRevision === 0) return false
    return this.#responders.every(
      (name) => this.#readings.get(name)!.reading.seen >= this.#requestRevision,
    )
  }

  /** Creates the reading for the next record of this node. */
  createReading(): ClockReading {
    this.#sentMs = this.#clock.now()
    if (this.#isRequestDue) {
      this.#requestedMs = this.#sentMs
      this.#requestRevision = 0
    }
    const reading = { atMs: this.#clock.wall(), seen: this.#seenRevision }
    return this.#isRequestDue ? { ...reading, asks: true } : reading
  }

  /** Call this when the node's record has been written. */
  recordWrite(revision: number): void {
    this.#writes.unshift({ revision, sentMs: this.#sentMs })
    this.#writes.length = Math.min(this.#writes.length, WRITES_MAX)
    // A request that came due during a write without one stays due.
    if (this.#requestRevision === 0) {
      this.#requestRevision = revision
      this.#isRequestDue = false
    }
    for (const name of this.#readings.keys()) this.#updateBounds(name)
  }

  /** Requests readings from other nodes. */
  requestReadings(): void {
    this.#isRequestDue = true
    this.#putRecord()
  }

  /** Discards all readings, when the store is replaced or the node is no longer a member. */
  reset(): void {
    this.#readings.clear()
    this.#bounds.clear()
    this.#responders = []
    this.#skew = undefined
    this.#writes.length = 0
    this.#echo = { revision: 0, delayMs: 0 }
    this.#seenRevision = 0
    this.#isRequestDue = true
  }

  /** Requests readings once an hour, or if this clock may be ahead. Call it before acting on it. */
  requestReadingsIfDue(): void {
    const nowMs = this.#clock.now()
    if (!this.#isRequestDue && nowMs >= this.#requestedMs + REQUEST_INTERVAL_MS)
      this.requestReadings()
    if (!this.#hasChanged || this.#expectsResponses(nowMs)) return
    this.#hasChanged = false
    const pauseMs = computeBackoffMs(RECHECK_BACKOFF, Math.max(0, this.#rechecks - 1))
    if (!this.#needsRecheck()) this.#rechecks = 0
    else if (nowMs >= this.#recheckedMs + pauseMs) {
      this.#recheckedMs = nowMs
      this.#rechecks++
      this.requestReadings()
    }
  }

  /** A response takes about twice as long as the echo of the request. */
  #expectsResponses(nowMs: number): boolean {
    const { revision, delayMs } = this.#echo
    if (this.#requestRevision === 0 || revision < this.#requestRevision) return true
    return !this.#hasResponses && nowMs < this.#requestedMs + RESPONSE_TIMEOUT_MS + 2 * delayMs
  }

  /** Applies the records of all nodes; unchanged ones are ignored. */
  updateMembers(members: ReadonlyMap<string, StoredRecord<MemberRecord>>): void {
    this.#hasChanged = true
    let hasOtherNodes = false
    for (const name of this.#readings.keys())
      if (members.get(name)?.value.clock === undefined) {
        this.#readings.delete(name)
        this.#bounds.delete(name)
        hasOtherNodes = true
      }
    const asking: string[] = []
    for (const [name, { value, modRevision }] of members) {
      const { clock: reading } = value
      if (reading === undefined) continue
      if (name === this.#node) {
        if (modRevision !== this.#echo.revision)
          this.#echo = {
            revision: modRevision,
            delayMs: Math.max(0, this.#clock.wall() - reading.atMs),
          }
        continue
      }
      const before = this.#readings.get(name)?.reading
      const isSame = before?.atMs === reading.atMs && before.seen === reading.seen
      // A request can follow a response within the same millisecond.
      if (isSame && before.asks === reading.asks) continue
      hasOtherNodes ||= before === undefined
      this.#seenRevision = Math.max(this.#seenRevision, modRevision)
      this.#readings.set(name, { reading, atMs: this.#clock.now() })
      this.#updateBounds(name)
      if (reading.asks === true) asking.push(name)
    }
    if (hasOtherNodes) this.#selectResponders()
    if (asking.some((name) => this.#respondersFor(name).includes(this.#node))) this.#putRecord()
  }

  #selectResponders(): void {
    const before = this.#responders
    this.#order = new RendezvousOrder([...this.#readings.keys(), this.#node])
    this.#responders = this.#respondersFor(this.#node)
    this.#skew = undefined
    if (this.#rechecks <= 1 && this.#responders.some((name) => !before.includes(name)))
      this.#recheckedMs = Number.NEGATIVE_INFINITY
  }

  /**
   * Returns the nodes that respond to a request from the named node: all others, or a few of them
   * in a large group. Every node computes the same selection.
   */
  #respondersFor(name: string): string[] {
    const first = this.#order.owners(name, RESPONDERS_MAX + 1)
    return first.filter((one) => one !== name).slice(0, RESPONDERS_MAX)
  }

  #listCountedBounds(): OffsetBounds[] {
    return [...this.#bounds]
      .filter(([name, bounds]) => isNarrow(bounds) || this.#responders.includes(name))
      .map(([, bounds]) => bounds)
  }

  #updateBounds(name: string): void {
    const { reading, atMs: arrivedMs } = this.#readings.get(name)!
    const write = this.#writes.find(({ revision }) => revision <= reading.seen)
    const lowMs = reading.atMs - arrivedMs
    const highMs = write === undefined ? Number.POSITIVE_INFINITY : reading.atMs - write.sentMs
    const before = this.#bounds.get(name)
    // If the other clock was set forward, its earlier bounds no longer apply.
    const isStepped = before !== undefined && lowMs > before.highMs
    const isTighter = before !== undefined && !isStepped && before.highMs < highMs
    this.#bounds.set(name, { lowMs, highMs: isTighter ? before.highMs : highMs })
    this.#skew = undefined
  }

  /**
   * Whether most clocks appear to be behind the corrected time, by more than a slow cluster explains.
   * Their readings may just be old.
   */
  #needsRecheck(): boolean {
    const ownMs = this.#clock.wall() - this.#clock.now() - Math.max(0, this.skewMs())
    const all = this.#listCountedBounds()
    const lows = all.map(({ lowMs }) => lowMs)
    const behindMs = ownMs - findMajorityOffsetMs(lows, ownMs)
    return behindMs > SKEW_MS_MIN + this.#echo.delayMs && !all.every(isNarrow)
  }

  #isPairTooFar(aheadMs: number): boolean {
    return this.#bounds.size === 1 && aheadMs > PAIR_SKEW_MS_MAX
  }
}

function isNarrow({ lowMs, highMs }: OffsetBounds): boolean {
  return highMs - lowMs <= SKEW_MS_MIN
}

/** Returns the highest offset that more than half of the clocks have reached. */
function findMajorityOffsetMs(others: readonly number[], ownMs: number): number {
  const all = [...others.filter((ms) => ms !== Number.POSITIVE_INFINITY), ownMs]
  return all.sort((a, b) => b - a)[Math.floor(all.length / 2)]!
}
