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
import type { WaitContext } from '../core/waiting/wait-context.js'
import { retryWhileWaiting } from '../core/waiting/wait-for-change.js'
import { SemaphoreLimit } from './semaphore-limit.js'
import { decodeClaim, decodeLimit, LIMIT_MAX, sumPermits } from './semaphore-value.js'

/** Upper bound on the number of keys `<name>/permits/…` that are read at once. */
const CLAIMS_MAX = LIMIT_MAX + 1

/** The state of a semaphore at one revision. */
export interface SemaphoreState {
  /** All claims, oldest first. */
  readonly claims: KeyValue[]
  readonly limit: number | undefined
}

/**
 * Reads the limit `<name>/limit` and the claims `<name>/permits/…`. A claim is the key
 * of a client that holds permits or waits for them.
 */
export class SemaphoreKeys {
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

  /** Returns an operation that reads the oldest claims. */
  createOldestClaimsOp(limit: number): Op<GetOpResult> {
    return op.get(this.range, { sort: 'createRevision', order: 'ascending', limit })
  }

  /** Reads the limit and all claims. 1 round trip. */
  async read(options: RequestOptions): Promise<SemaphoreState> {
    const { responses } = await this.client
      .txn()
      .then(op.get(this.limit.key), this.createOldestClaimsOp(CLAIMS_MAX))
      .commit(options)
    const [limits, claims] = responses
    return { claims: claims?.kvs ?? [], limit: decodeLimit(limits?.kvs[0]) }
  }

  /**
   * Whether the permits are free. Concurrent callers on one client share one read, and those that
   * come first use up the free permits.
   *
   * @param expected the expected limit, which is stored if the semaphore has none.
   * @throws {LimitError} if a different limit is stored, or the limit is less than `permits`.
   */
  async hasRoom(
    permits: number,
    expected: number | undefined,
    waiting: WaitContext,
  ): Promise<boolean> {
    const caller = { keys: this, permits }
    const read = () =>
      retryWhileWaiting(waiting, () =>
        waiting.race(roomReads.add(this.client, this.name, caller), 0),
      )
    let room = await read()
    if (room.limit === undefined && expected !== undefined) {
      await this.limit.store(expected, waiting)
      room = await read()
    }
    const { limit, admitted } = room
    if (limit !== (expected ?? limit)) throw new LimitError(this.name, { limit: expected! }, limit)
    if (limit === undefined || permits > limit) throw new LimitError(this.name, { permits }, limit)
    return admitted.has(caller)
  }
}

/** Describes the oldest claims, in order, and determines which of them are granted. */
export function toPermitParticipants(claims: readonly KeyValue[], limit: number) {
  let sum = 0
  return claims.map((kv) => {
    const { owner, permits, granted } = decodeClaim(kv)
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

const roomReads = new CallMerger(
  async (callers: readonly { readonly keys: SemaphoreKeys; readonly permits: number }[]) => {
    const { claims, limit } = await callers[0]!.keys.read({})
    let free = (limit ?? 0) - sumPermits(claims)
    const admitted = new Set<object>()
    for (const caller of callers) {
      if (caller.permits > free) continue
      free -= caller.permits
      admitted.add(caller)
    }
    return { limit, admitted }
  },
)
