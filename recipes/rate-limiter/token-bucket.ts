/**
 * The key `<name>/bucket`, which holds the number of tokens left and the time of that count.
 *
 * A client adds the tokens that have accrued since, takes what it needs, and writes the rest back
 * if the key is unchanged. One such update serves all concurrent calls on one client. A full bucket
 * equals a missing one, so the key expires once the bucket must have refilled.
 */

import {
  ConclaveError,
  type Keyspace,
  type Op,
  type OpResult,
  op,
  type RequestOptions,
} from '../../client/index.js'
import { LeasePool } from '../../client/internal.js'
import { hasCode } from '../core/errors.js'
import type { TurnRequest } from '../core/fairness/line.js'
import { CallMerger } from '../core/merging/call-merger.js'
import type { WaitContext } from '../core/waiting/wait-context.js'
import { AtomicValue, type AtomicValueState } from '../counters/atomic-value.js'
import { type Bucket, msPerToken, parseBucket, type Rate } from './rate.js'

/** A request for tokens, and its answer from the latest attempt to update the bucket. */
export interface Demand {
  /** It takes no tokens if fewer than this are left. */
  readonly min: number
  /** Replaces `min` once another client has come first. */
  readonly minAfterConflict?: number
  /** It takes this many if they are left. */
  readonly max: number
  /** Whether the caller has stopped waiting. It then takes no tokens. */
  isAbandoned(): boolean
  /** Returns more writes for the transaction that takes this many tokens. */
  also?(taken: number): readonly Op[]
  /** Minimum time for which the key stays, in milliseconds, to share the lease of another key. */
  readonly keepMs?: number
  taken: number
  /** Tokens left after this demand and the earlier ones, including a fraction. */
  left: number
}

interface Request {
  readonly bucket: TokenBucket
  readonly demand: Demand
}

/**
 * Minimum life of a bucket that was created with another rate, in milliseconds. The processes of
 * the other version must not find it re-created with this one's rate during a deployment.
 */
const OTHER_RATE_KEEP_MS = 3_600_000
const SAME_BUCKET_MS = 1_000
/** Upper bound on leases that the server may report missing during one update. */
const LOST_LEASES_MAX = 3

/** Reads and changes the bucket of one rate limiter. */
export class TokenBucket {
  static readonly #batches = new CallMerger((requests: readonly Request[]) =>
    requests[0]!.bucket.#serve(requests),
  )
  /** The rate in effect when the bucket was last read. */
  rate: Rate
  /** When a withdrawal last followed that of another object, on the monotonic clock. */
  sharedAtMs = Number.NEGATIVE_INFINITY
  /** Revision of this object's last withdrawal. */
  #writtenRevision = 0
  readonly #client: Keyspace
  readonly #label: string
  readonly #ownRate: Rate
  readonly #value: AtomicValue
  /** Objects with the same key and rate share their updates. */
  readonly #batchKey: string
  /** The value that this object last tried to write, which it need not parse. */
  #written: { readonly text: string; readonly bucket: Bucket } | undefined

  /** @param label subject of error messages, such as "The rate limiter 'a'". */
  constructor(client: Keyspace, key: string, label: string, rate: Rate) {
    this.rate = rate
    this.#client = client
    this.#label = label
    this.#ownRate = rate
    this.#value = new AtomicValue(client, key, label)
    this.#batchKey = `${rate.limit} ${rate.intervalMs} ${rate.burst} ${key}`
  }

  /** Returns the number of tokens, including a fraction. */
  async count(options: RequestOptions): Promise<number> {
    return this.#refill(await this.#value.read(options)).tokens
  }

  /** Describes a wait for tokens. {@link countIn} takes the results of its reads. */
  createTurnRequest(holdMs: number): TurnRequest {
    return {
      holdMs,
      reads: [op.get(this.#value.key)],
      getDueMs: (results) => Math.max(0, 1 - this.countIn(results)) * msPerToken(this.rate),
    }
  }

  /** Like {@link count}, from the results of another request. */
  countIn(results: readonly OpResult[]): number {
    return this.#refill(this.#value.learn(results)).tokens
  }

  /** Deletes the key. */
  async reset(options: RequestOptions): Promise<void> {
    await this.#client.kv.delete(this.#value.key, options)
    this.rate = this.#ownRate
  }

  /** Stores a rate for all processes. The key then does not expire. */
  async setOverride(override: Rate, waiting: WaitContext): Promise<void> {
    await this.#value.update((state) => {
      const bucket = this.#refill(state)
      // An idle bucket is full at any rate.
      const isFull = bucket.tokens === this.rate.burst
      const tokens = isFull ? override.burst : Math.min(bucket.tokens, override.burst)
      return { text: JSON.stringify({ ...bucket, tokens, override }) }
    }, waiting)
    this.rate = override
  }

  /**
   * Takes tokens, and sets the answer in `demand`. If the response to the update is lost, this fails,
   * and the tokens that it may have taken are granted to no caller.
   */
  take(demand: Demand): Promise<void> {
    return TokenBucket.#batches.add(this.#client, this.#batchKey, { bucket: this, demand })
  }

  async #serve(requests: readonly Request[]): Promise<void> {
    const { key } = this.#value
    const demands = requests.map(({ demand }) => demand)
    const keepMs = demands.reduce((ms, demand) => Math.max(ms, demand.keepMs ?? 0), 0)
    for (let lostLeases = 0; ; ) {
      let leases: LeasePool | undefined
      let [needsLease, hasLost] = [false, false]
      try {
        const { before, after } = await this.#value.update((state) => {
          const bucket = this.#refill(state)
          const take = distribute(bucket.tokens, demands, hasLost)
          needsLease = false
          if (take === 0) return undefined
          leases = LeasePool.keeping(this.#client, Math.max(keepMs, this.#computeKeepMs(bucket)))
          const lease = leases.find(key)
          needsLease = lease === undefined
          // Only a conflict leads to another call after this one.
          hasLost ||= !needsLease
          return (
            lease && {
              text: this.#encode(bucket, bucket.tokens - take),
              lease: lease.id,
              relative: this.#describeWithdrawal(take, bucket, state),
              also: demands.flatMap((demand) => demand.also?.(demand.taken) ?? []),
            }
          )
        })
        if (before.modRevision !== this.#writtenRevision) this.sharedAtMs = after.receivedAtMs
        if (before !== after) this.#writtenRevision = after.modRevision
        const shift =
          before === after ? 0 : this.#decode(after.text!)!.tokens - demands.at(-1)!.left
        for (const { bucket, demand } of requests) {
          bucket.rate = this.rate
          demand.left = Math.max(0, demand.left + shift)
        }
        if (!needsLease) return
        await leases?.get(key)
      } catch (error) {
        if (!hasCode(error, 'lease-not-found') || ++lostLeases > LOST_LEASES_MAX) throw error
        leases?.reset()
      }
    }
  }

  #describeWithdrawal(take: number, refilled: Bucket, { receivedAtMs }: AtomicValueState) {
    const { clock } = this.#client
    // An old state may be from a bucket that has expired, and whose time was ahead.
    const atMs = clock.now() - receivedAtMs < SAME_BUCKET_MS ? refilled.atMs : clock.wall()
    return { take, atMs, msPerToken: msPerToken(this.rate), burst: this.rate.burst }
  }

  #encode(refilled: Bucket, tokens: number): string {
    const bucket = { ...refilled }
    bucket.tokens = tokens
    this.#written = { text: JSON.stringify(bucket), bucket }
    return this.#written.text
  }

  #decode(text: string): Bucket | undefined {
    return text === this.#written?.text ? this.#written.bucket : parseBucket(text)
  }

  /** Returns how long the key must stay after a write, in milliseconds. */
  #computeKeepMs(bucket: Bucket): number {
    if (bucket.override !== undefined) return Number.POSITIVE_INFINITY
    const own = this.#ownRate
    const refillMs = Math.max(own.burst * msPerToken(own), bucket.burst * msPerToken(bucket))
    const isSame =
      own.limit === bucket.limit &&
      own.intervalMs === bucket.intervalMs &&
      own.burst === bucket.burst
    return isSame ? refillMs : Math.max(refillMs, OTHER_RATE_KEEP_MS)
  }

  /**
   * Adds the tokens that have accrued since the bucket was written.
   *
   * The elapsed time is the greater of two measurements: by the wall clock since `atMs`, and by the
   * monotonic clock since this client first saw this state, which never exceeds the true time. A
   * wall clock that is behind therefore does not stop the refill. One that is ahead refills early
   * only once, because `atMs` never decreases.
   */
  #refill({ text, receivedAtMs }: AtomicValueState): Bucket {
    const { clock } = this.#client
    const wallMs = clock.wall()
    const own = this.#ownRate
    const bucket: Bucket | undefined =
      text === undefined ? { tokens: own.burst, atMs: wallMs, ...own } : this.#decode(text)
    if (bucket === undefined)
      throw new ConclaveError(
        'invalid-value',
        `${this.#label} cannot read its key '${this.#value.key}': the value is not a token bucket. Delete the key, or choose another name.`,
      )
    this.rate = bucket.override ?? own
    if (text === undefined) return bucket
    const elapsedMs = Math.max(0, wallMs - bucket.atMs, clock.now() - receivedAtMs)
    const tokens = Math.min(this.rate.burst, bucket.tokens + elapsedMs / msPerToken(this.rate))
    // A spread is slow if other properties follow it.
    const refilled = { ...bucket }
    refilled.tokens = tokens
    refilled.atMs += elapsedMs
    return refilled
  }
}

/** Sets the answers of the demands, oldest first. Returns how many tokens they take. */
function distribute(tokens: number, demands: readonly Demand[], hasLost: boolean): number {
  let total = 0
  for (const demand of demands) {
    const left = tokens - total
    const min = (hasLost && demand.minAfterConflict) || demand.min
    demand.taken = left < min || demand.isAbandoned() ? 0 : Math.min(Math.floor(left), demand.max)
    demand.left = left - demand.taken
    total += demand.taken
  }
  return total
}
