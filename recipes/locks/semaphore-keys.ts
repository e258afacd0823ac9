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
import { commit } from '../core/commits/commit.js'
import { CallMerger } from '../core/merging/call-merger.js'
import type { KeyTraits } from '../core/session/own-key.js'
import type { WaitContext } from '../core/waiting/wait-context.js'
import type { QueueListing, ResumableQueue } from './grant-policy.js'
import { chooseLimit, findRoom, SemaphoreLimit, type StoredLimit } from './semaphore-limit.js'
import {
  boundPermits,
  decodeClaim,
  LIMIT_MAX,
  type PermitClaim,
  sumPermits,
} from './semaphore-value.js'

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
   * @throws {LimitError} if there is no limit, or it is less than `permits`.
   */
  async hasRoom(claim: PermitClaim, waiting: WaitContext): Promise<boolean> {
    const read = () => waiting.race(roomReads.add(this.client, this.name, { keys: this, claim }), 0)
    const state = await commit(waiting, read)
    const { stored } = state
    const { free } = findRoom(this.name, claim, stored, state.taken)
    if (free >= 0) state.taken += claim.permits
    // Otherwise, the first join of every admitted caller would be refused.
    if (stored === undefined) await this.limit.store(claim.limit!, waiting)
    return free >= 0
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
  readonly claim: PermitClaim
}

/** Reads the limit and the permits that are taken. An upper bound on these does if it decides all calls. */
const roomReads = new CallMerger(async (callers: readonly RoomRequest[]) => {
  const { keys } = callers[0]!
  const reads = [keys.createOldestClaimsOp(SMALL_LIMIT_MAX), keys.createLargestClaimOp()] as const
  const { responses } = await keys.client
    .txn()
    .then(op.get(keys.limit.range), ...reads)
    .commit()
  const [limitKeys, oldest, largest] = responses
  const stored = keys.limit.decode(limitKeys!.kvs)
  if (!oldest!.more) return { stored, taken: sumPermits(oldest!.kvs) }
  const bound = boundPermits(largest!)
  const wanted = callers.reduce((sum, { claim }) => sum + claim.permits, 0)
  const limits = callers.map(({ claim }) => chooseLimit(stored, claim.limit) ?? 0)
  const isFull = limits.every((limit) => limit <= oldest!.count)
  if (isFull || limits.every((limit) => bound + wanted <= limit)) return { stored, taken: bound }
  const all = await keys.read({})
  return { stored: all.limit, taken: sumPermits(all.claims) }
})
