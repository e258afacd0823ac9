/**
 * The claims that count towards a rate limit.
 *
 * An item counts from its offer until one interval after the dispatcher has heard of its claim, so
 * no interval has more claims than the limit. Each offer also stores the log, for a successor.
 */

import { type KeyValue, type Op, op } from '../../../client/index.js'
import { encodeRecord, parseRecord } from '../store/records.js'
import type { DispatcherContext } from './context.js'

/**
 * Claims that are closer than this share of the interval have one entry. That keeps the log at
 * about 50 entries for any limit, and makes a claim count up to 2% too long.
 */
const ENTRY_SHARE = 0.02
/** Up to this interval, a successor assumes that no time has passed, and so needs no wall clock. */
const SHORT_INTERVAL_MS = 2_000

interface RateRecord {
  readonly wallMs: number
  readonly offered: number
  readonly claims: readonly (readonly [ageMs: number, count: number])[]
}

/** The log of one dispatcher. */
export class RateLog {
  readonly #context: DispatcherContext
  /** Oldest first, on the monotonic clock. */
  readonly #entries: { readonly firstMs: number; lastMs: number; count: number }[] = []

  constructor(context: DispatcherContext, kv: KeyValue | undefined) {
    this.#context = context
    const stored = parseRecord<RateRecord>(kv, ['wallMs', 'offered'])
    if (stored === undefined) return
    const { clock } = context.client
    const passedMs =
      this.#intervalMs > SHORT_INTERVAL_MS ? Math.max(0, clock.wall() - stored.wallMs) : 0
    for (const [ageMs, count] of stored.claims) this.add(count, clock.now() - passedMs - ageMs)
    this.add(stored.offered)
  }

  /** When the oldest claim stops counting, on the monotonic clock. */
  get nextFreeMs(): number {
    return (this.#entries[0]?.lastMs ?? Number.POSITIVE_INFINITY) + this.#intervalMs
  }

  /** Returns how many items may be on offer now. */
  countFree(): number {
    const {
      client,
      limits: { rate },
    } = this.#context
    while (this.nextFreeMs <= client.clock.now()) this.#entries.shift()
    return this.#entries.reduce(
      (free, { count }) => free - count,
      rate?.limit ?? Number.POSITIVE_INFINITY,
    )
  }

  add(count: number, atMs = this.#context.client.clock.now()): void {
    if (count === 0 || this.#intervalMs === 0) return
    const last = this.#entries.at(-1)
    if (last && atMs - last.firstMs < ENTRY_SHARE * this.#intervalMs) {
      last.count += count
      last.lastMs = atMs
    } else this.#entries.push({ firstMs: atMs, lastMs: atMs, count })
  }

  /** Returns the operations that store the log, with the number of items on offer. */
  createWriteOps(offered: number): Op[] {
    const {
      client: { clock },
      keys,
      hasLimits,
    } = this.#context
    if (this.#intervalMs === 0) return []
    const claims = this.#entries.map(({ lastMs, count }) => [
      Math.floor(clock.now() - lastMs),
      count,
    ])
    const put = op.put(keys.one('rate'), encodeRecord({ wallMs: clock.wall(), offered, claims }))
    return [op.txn({ compare: [hasLimits], success: [put] })]
  }

  get #intervalMs(): number {
    return this.#context.limits.rate?.intervalMs ?? 0
  }
}
