/** The keys of a semaphore. */

import {
  type GetOpResult,
  type Keyspace,
  type KeyValue,
  type Op,
  op,
  type RequestOptions,
} from '../../client/index.js'
import { withToJson } from '../../client/internal.js'
import { checkName } from '../core/checks/names.js'
import { LimitError } from '../core/errors.js'
import { CallMerger } from '../core/merging/call-merger.js'
import type { KeyTraits } from '../core/session/key-fence.js'
import type { WaitContext } from '../core/waiting/wait-context.js'
import { retryWhileWaiting } from '../core/waiting/wait-for-change.js'
import type { QueueListing, ResumableQueue } from './grant-policy.js'
import { chooseLimit, SemaphoreLimit, type StoredLimit } from './semaphore-limit.js'
import { boundPermits, decodeClaim, LIMIT_MAX, sumPermits } from './semaphore-value.js'

/** Upper bound on the number of keys `<name>/permits/…` that are read at once. */
const CLAIMS_MAX = LIMIT_MAX + 1

/** With a higher limit, a first read does not get all claims, but a bound on their permits. */
export const SMALL_LIMIT_MAX = 32

/** The state of a semaphore at one revision. */
export interface SemaphoreState {
  /** All claims, oldest first. */
  readonly claims: KeyValue[]
  readonly limit: StoredLimit | undefined
  readonly revision: number
}

/**
 * Reads the limit `<name>/limit` and the claims `<name>/permits/…`. A claim is the key
 * of a client that holds permits or waits for them.
 */
export class SemaphoreKeys implements ResumableQueue {
  readonly client: Keyspace
  readonly name: string
  readonly limit: SemaphoreLimit
  /** Prefix of the claims, without the trailing `/`. */
  readonly claimsName: string
  readonly range: { readonly prefix: string }

  /** @throws {ConclaveError} `invalid-argument`: the name is empty or ends in `/`. */
  constructor(client: Keyspace, name: string) {
    checkName(name)
    this.client = client
    this.name = name
    this.limit = new SemaphoreLimit(client, name)
    this.claimsName = `${name}/permits`
    this.range = { prefix: `${this.claimsName}/` }
  }

  get keyNames(): string[] {
    return [this.claimsName]
  }

  /** A claim is put a second time to wake the waiter behind it. */
  getTraits(): KeyTraits {
    return { versionMax: 2 }
  }

  async readKeys(options: RequestOptions): Promise<QueueListing> {
    const { claims, limit, revision } = await this.read(options)
    const all = toPermitParticipants(claims, limit, LIMIT_MAX)
    return { keys: claims.map((kv, i) => ({ kv, holds: all[i]!.state === 'holding' })), revision }
  }

  /** Returns an operation that reads the oldest claims. */
  createOldestClaimsOp(limit: number): Op<GetOpResult> {
    return op.get(this.range, { sort: 'createRevision', order: 'ascending', limit })
  }

  /** Returns the read for {@link boundPermits}. */
  createLargestClaimOp(): Op<GetOpResult> {
    return op.get(this.range, { sort: 'value', order: 'descending', limit: 1 })
  }

  /** Reads the limit and all claims. 1 round trip. */
  async read(options: RequestOptions): Promise<SemaphoreState> {
    const { responses, revision } = await this.client
      .txn()
      .then(op.get(this.limit.range), this.createOldestClaimsOp(CLAIMS_MAX))
      .commit(options)
    const [limits, claims] = responses
    return { claims: claims?.kvs ?? [], limit: this.limit.decode(limits?.kvs ?? []), revision }
  }

  /**
   * Whether the permits are free. Concurrent callers on one client share one read, and those that
   * come first use up the free permits.
   *
   * @param option the caller's option `limit`.
   * @throws {LimitError} if there is no limit, or it is less than `permits`.
   */
  async hasRoom(
    permits: number,
    option: number | undefined,
    waiting: WaitContext,
  ): Promise<boolean> {
    const caller = { keys: this, permits, option }
    const { stored, admitted } = await retryWhileWaiting(waiting, () =>
      waiting.race(roomReads.add(this.client, this.name, caller), 0),
    )
    // Otherwise, the first join of every admitted caller would be refused.
    if (stored === undefined && option !== undefined) await this.limit.store(option, waiting)
    const limit = chooseLimit(stored, option)
    if (limit === undefined || permits > limit) throw new LimitError(this.name, { permits }, limit)
    return admitted.has(caller)
  }
}

/**
 * Describes the oldest claims, in order, and determines which of them are granted.
 *
 * @param fallback the limit of a claim that names none while none is stored.
 */
export function toPermitParticipants(
  claims: readonly KeyValue[],
  stored: StoredLimit | undefined,
  fallback: number,
) {
  let sum = 0
  return claims.map((kv) => {
    const { owner, permits, granted, limit: option } = decodeClaim(kv)
    const limit = chooseLimit(stored, option) ?? fallback
    sum += permits
    return withToJson({
      state: sum <= limit || granted ? ('holding' as const) : ('waiting' as const),
      owner,
      permits,
      fencingToken: kv.createRevision,
      leaseId: kv.lease,
      key: kv.keyString,
    })
  })
}

interface RoomRequest {
  readonly keys: SemaphoreKeys
  readonly permits: number
  readonly option: number | undefined
}

const roomReads = new CallMerger(async (callers: readonly RoomRequest[]) => {
  const { keys } = callers[0]!
  const reads = [keys.createOldestClaimsOp(SMALL_LIMIT_MAX), keys.createLargestClaimOp()] as const
  const { responses } = await keys.client
    .txn()
    .then(op.get(keys.limit.range), ...reads)
    .commit()
  const [limits, oldest, largest] = responses
  const limit = keys.limit.decode(limits!.kvs)
  const first = admit(
    callers,
    limit,
    oldest!.more ? boundPermits(largest!) : sumPermits(oldest!.kvs),
  )
  const isFull = callers.every(({ option }) => (chooseLimit(limit, option) ?? 0) <= oldest!.count)
  if (!oldest!.more || isFull || first.admitted.size === callers.length) return first
  const all = await keys.read({})
  return admit(callers, all.limit, sumPermits(all.claims))
})

function admit(callers: readonly RoomRequest[], limit: StoredLimit | undefined, taken: number) {
  const admitted = new Set<object>()
  for (const caller of callers) {
    if (taken + caller.permits > (chooseLimit(limit, caller.option) ?? 0)) continue
    taken += caller.permits
    admitted.add(caller)
  }
  return { stored: limit, admitted }
}
