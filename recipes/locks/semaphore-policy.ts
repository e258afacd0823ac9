/** The rule that decides when permits are granted. */

import {
  type Compare,
  compare,
  type Holder,
  type KeyValue,
  type Op,
  type OpResult,
  op,
  type RequestOptions,
  type WatchEvent,
} from '../../client/index.js'
import { withToJson } from '../../client/internal.js'
import type { WaitContext } from '../core/waiting/wait-context.js'
import type { Blockers, GrantedKey, GrantPolicy } from './grant-policy.js'
import { describeKeyInFront, toHolder } from './key-descriptions.js'
import { createNewestKeysOp, LockQueue } from './lock-queue.js'
import { type SemaphoreKeys, SMALL_LIMIT_MAX } from './semaphore-keys.js'
import { chooseLimit, findRoom, type StoredLimit } from './semaphore-limit.js'
import { boundPermits, decodeClaim, sumPermits } from './semaphore-value.js'
import { findClaimsToPut, wakeFollowers } from './semaphore-wake.js'

/** Number of claims to read while the limit is unknown. */
const ASSUMED_LIMIT = 100

/**
 * Grants the oldest claims whose permits together stay within the limit. A claim is the key of a
 * client that holds permits or waits for them.
 *
 * A large claim at the front therefore blocks smaller ones behind it, which would otherwise starve
 * it.
 *
 * If every waiter watched all holders, each release would wake them all. Instead:
 *
 * - The first waiter, whose predecessor has been granted, watches the limit and the deletion of
 *   older claims.
 * - Every other waiter watches its predecessor's key. That key changes when it is deleted, or when
 *   it fits within the limit: the first waiter, once granted, puts its own key and the later keys
 *   that fit a second time. That wakes all waiters that get permits, and the new first waiter.
 *
 * After the limit has been lowered, the granted claims can exceed it, so the sum of permits does
 * not show which claims were granted. Waiters behind a claim that is older than the last change of
 * the limit therefore watch the same keys as the first waiter. So do waiters behind a claim with
 * another limit, as during a deployment. The permits that are held never exceed the highest limit,
 * since the newest holder has counted all others.
 *
 * A claim passes a waiting one only with a higher limit. Before it is held, the latest stored limit
 * must be high enough to explain that, or newer than the passed claim ({@link findOldestUnpassed}).
 *
 * The limit also bounds the number of claims that must be read, since each claim has at least one
 * permit. A join reads only a few, and the largest one. It reads the others only if that many of the
 * largest would not fit.
 */
export class SemaphorePolicy implements GrantPolicy {
  readonly allowsPassing = true
  readonly #keys: SemaphoreKeys
  /** Number of permits in the claim. */
  readonly permits: number
  /** The caller's option `limit`. */
  readonly #option: number | undefined
  /** Last known limit. */
  #limit: number
  /** The limit for which the last read has enough claims. */
  #readLimit = 0
  /** The claims whose followers this one wakes once it is granted. */
  #claimsToPut: readonly KeyValue[] = []
  /** The stored limit, if the granted claim has passed others that do not fit within it. */
  #exceeded: StoredLimit | undefined

  constructor(keys: SemaphoreKeys, permits: number, option: number | undefined) {
    this.#keys = keys
    this.permits = permits
    this.#option = option
    this.#limit = option ?? ASSUMED_LIMIT
  }

  recordPassing(waiting: WaitContext): Promise<void> | undefined {
    return this.#exceeded && this.#keys.limit.storeLatest(this.#exceeded, this.#limit, waiting)
  }

  onGranted(held: GrantedKey): void {
    if (this.#claimsToPut.length > 0) void wakeFollowers(held, this.#claimsToPut)
  }

  joinConditions(): Compare[] {
    if (this.#option === undefined) return []
    return [compare(this.#keys.limit.key).exists()]
  }

  /** Stores the limit if there is none. */
  async handleRefusedJoin(waiting: WaitContext): Promise<void> {
    await this.#keys.limit.store(this.#option!, waiting)
  }

  createJoinOps(put: Op): Op[] {
    const reads = this.#createReads(Math.min(this.#limit, SMALL_LIMIT_MAX))
    const isShort = this.#limit > SMALL_LIMIT_MAX
    return [put, ...reads, ...(isShort ? [this.#keys.createLargestClaimOp()] : [])]
  }

  createReadOps(token: number): Op[] {
    return this.#createReads(this.#limit, token)
  }

  #createReads(limit: number, token?: number): Op[] {
    this.#readLimit = limit
    // One more claim than can be granted, plus this one.
    const count = limit + 2
    const own = token === undefined ? 2 : 1
    return [
      op.get(this.#keys.limit.range),
      this.#keys.createOldestClaimsOp(count),
      createNewestKeysOp(this.#keys.range, own, token),
    ]
  }

  findBlockers(results: readonly OpResult[], token: number): Blockers | undefined {
    const [limits, oldest, last, largest] = results.map((result) =>
      result.type === 'get' ? result : null,
    )
    // The limit can expire during a long wait.
    const stored = this.#keys.limit.decode(limits?.kvs ?? [])
    const older = oldest!.kvs.filter(({ createRevision }) => createRevision < token)
    const isComplete = older.length < this.#readLimit + 2
    const taken = isComplete ? sumPermits(older) : Number.POSITIVE_INFINITY
    const claim = { permits: this.permits, limit: this.#option }
    const { limit, free } = findRoom(this.#keys.name, claim, stored, taken)
    if (stored !== undefined) this.#keys.limit.recordUse(stored, this.#option)
    // With a higher limit, the read may lack older claims, or followers that fit.
    const needsMore = oldest!.kvs.length === this.#readLimit + 2 && limit > this.#readLimit
    this.#limit = limit
    // A new claim is the last one, so it has no followers to wake.
    if (largest && boundPermits(largest) <= Math.min(limit, stored?.value ?? limit))
      return undefined
    if (needsMore) return { watched: [], reason: 'more claims must be read' }
    if (free >= 0) {
      this.#exceeded = taken > (stored?.value ?? limit) ? stored : undefined
      const claims = oldest!.kvs.slice(older.length)
      this.#claimsToPut = findClaimsToPut(claims, limit - taken)
      return undefined
    }
    const before = last!.kvs.find(({ createRevision }) => createRevision < token)!
    const oldestUnpassed = stored && findOldestUnpassed(oldest!.kvs, limit, stored)
    if (taken > limit && stored !== undefined && this.#willBePut(before, stored))
      return {
        watched: [{ keyOrRange: before.key, filters: [] }],
        reason: describeKeyInFront(before),
        oldestUnpassed,
      }
    return { ...this.#findBlockersAtFront(isComplete ? older : undefined), oldestUnpassed }
  }

  async readHolder(options: RequestOptions): Promise<Holder | undefined> {
    const { kv } = await new LockQueue(this.#keys.client, this.#keys.claimsName).readFirst(options)
    return kv && withToJson(toHolder(kv, decodeClaim(kv).owner))
  }

  /** Whether a claim beyond this caller's limit is waiting, and is put again once it fits. */
  #willBePut(claim: KeyValue, stored: StoredLimit): boolean {
    if (claim.version > 1 || claim.createRevision <= stored.revision) return false
    return chooseLimit(stored, decodeClaim(claim).limit) === this.#limit
  }

  /**
   * Returns what the first waiter watches.
   *
   * @param older all older claims. Undefined if not all of them were read.
   */
  #findBlockersAtFront(older: readonly KeyValue[] | undefined): Blockers {
    const keys = older && new Set(older.map(({ keyString }) => keyString))
    const matters = keys && (({ kv }: WatchEvent) => keys.has(kv.keyString))
    return {
      watched: [
        { keyOrRange: this.#keys.range, filters: ['no-put'], matters },
        { keyOrRange: this.#keys.limit.range, filters: [] },
      ],
      reason: `not enough permits are free (limit ${this.#limit})`,
    }
  }
}

/** Returns {@link Blockers.oldestUnpassed} for claims with this limit, given the oldest claims. */
function findOldestUnpassed(claims: readonly KeyValue[], limit: number, stored: StoredLimit) {
  if (stored.value > limit) return undefined
  let sum = 0
  for (const claim of claims) {
    sum += decodeClaim(claim).permits
    if (sum > limit) return Math.max(claim.createRevision, stored.revision)
  }
  return undefined
}
