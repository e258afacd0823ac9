/**
 * The key `<name>/bucket`, which holds the tokens left, their time, and the sliding window's log.
 *
 * A client adds the tokens that have accrued since, takes what it needs, and writes the rest back
 * if the key is unchanged. One such update serves all concurrent calls on one client. A full bucket
 * with an empty log equals a missing one, so the key expires once the bucket must have refilled.
 *
 * Rates that differ between processes, as during a deployment, share one count. Once a single client
 * uses two intervals, the second one gets a count of its own in the same key. Otherwise
 * "100 a second" would refill the tokens of "3 an hour".
 */

import {
  ConclaveError,
  type Keyspace,
  type Op,
  type OpResult,
  op,
  type RequestOptions,
} from '../../client/index.js'
import { ClientMap, getDelayClock } from '../../client/internal.js'
import { DifferingOptions } from '../core/checks/differing-options.js'
import { FairAccess } from '../core/fairness/fair-access.js'
import type { TurnRequest } from '../core/fairness/line.js'
import { CallMerger } from '../core/merging/call-merger.js'
import { explainNoRoom, toKeptBacklog } from '../core/no-room.js'
import type { WaitContext } from '../core/waiting/wait-context.js'
import {
  AtomicValue,
  type AtomicValueChange,
  type AtomicValueState,
} from '../counters/atomic-value.js'
import { DirectWithdrawal } from './direct-withdrawal.js'
import { FailOpen } from './fail-open.js'
import {
  advanceCount,
  applyOverride,
  type Bucket,
  computeWaitMs,
  countAvailable,
  createCount,
  createWithdrawal,
  getTokenRate,
  hasOnlyRate,
  isSameRate,
  type KnownCount,
  msPerToken,
  parseBucket,
  type Rate,
  type TokenCount,
  withdraw,
} from './rate.js'
import {
  RecentRefusals,
  type RequestStart,
  startRequest,
  yieldSometimes,
} from './recent-refusals.js'
import { updateExpiring } from './update-expiring.js'

/** A request for tokens, and its answer from the latest attempt to update the bucket. */
export interface Demand {
  /** It takes no tokens if fewer than this are left. */
  readonly min: number
  /** Replaces `min` once another client has come first. */
  readonly minAfterConflict?: number
  /** It takes this many if they are left. */
  readonly max: number
  /** Returns how many of these permits the caller can grant at once. A window gives it no others. */
  fit?(permits: number): number
  /** Whether the caller waits for tokens. It paces itself, so each of its demands is sent. */
  readonly isWaiter?: boolean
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
/** Upper bound on the separate counts of a bucket. Further intervals share its own count. */
const WINDOWS_MAX = 4

const rates = new DifferingOptions(
  'rate limiter',
  'Only a name of its own guarantees a limit in all processes. Give each limit its own name.',
)

const refusals = new RecentRefusals<{ known: KnownCount; rate: Rate }>()

/** The requests on the short path, by their batch keys. */
const directRequests = new ClientMap<Promise<unknown>>()

/** Reads and changes the bucket of one rate limiter. */
export class TokenBucket {
  static readonly #batches = new CallMerger((requests: readonly Request[]) =>
    requests[0]!.bucket.#serve(requests),
  )
  /** The rate in effect when the bucket was last read. */
  rate: Rate
  /** When a withdrawal last followed that of another object, on the monotonic clock. */
  sharedAtMs = Number.NEGATIVE_INFINITY
  readonly #client: Keyspace
  readonly #label: string
  readonly #ownRate: Rate
  readonly #value: AtomicValue
  readonly #direct: DirectWithdrawal
  /** Objects with the same key and rate share their updates. */
  readonly #batchKey: string
  readonly #name: string
  readonly #rateText: string
  readonly #failsOpen: boolean
  /** Whether this client has used the name with another rate too. */
  #hasOtherRates = false
  /** The count when the bucket was last read or changed. */
  #known: KnownCount | undefined
  /** The value that this object last tried to write, which it need not parse. */
  #written: { readonly text: string; readonly bucket: Bucket } | undefined

  /**
   * @param label subject of error messages, such as "The rate limiter 'a'".
   * @param folder has only limiters. They form one backlog, which a new name adds to.
   */
  constructor(
    client: Keyspace,
    name: string,
    label: string,
    rate: Rate,
    failsOpen: boolean,
    folder: string,
  ) {
    const key = `${name}/bucket`
    this.#name = name
    this.#failsOpen = failsOpen
    this.#rateText = `${rate.limit} per ${rate.intervalMs} ms (burst ${rate.burst})`
    this.rate = rate
    this.#client = client
    this.#label = label
    this.#ownRate = rate
    this.#value = new AtomicValue(client, key, label)
    this.#value.backlog = toKeptBacklog(`${folder}/`)
    this.#direct = new DirectWithdrawal(this.#value, name, rate)
    this.#batchKey = `${this.#rateText} ${rate.windowLimit} ${rate.blockMs} ${key}`
  }

  /** Returns the number of available permits, including a fraction. */
  async count(options: RequestOptions): Promise<number> {
    this.#direct.report()
    const askedAtMs = this.#nowMs
    const bucket = this.#refill(await this.#value.read(options))
    this.#remember(this.#known!, askedAtMs)
    return this.#countAvailable(bucket)
  }

  /** Returns the time until this many permits are available by the last known count, in milliseconds. */
  computeWaitMs(permits: number): number {
    return this.#known ? computeWaitMs(this.#advance(this.#known), this.rate, permits) : 0
  }

  /** Describes a wait for tokens. {@link countIn} takes the results of its reads. */
  createTurnRequest(holdMs: number): TurnRequest {
    return {
      holdMs,
      reads: [op.get(this.#value.key)],
      getDueMs: (results, firstHoldMs) => {
        const available = this.countIn(results)
        // The first in line takes tokens one by one, but the permits of a window all at once.
        const permits = Math.max(1, Math.round(firstHoldMs / msPerToken(this.rate)))
        const needed = Math.min(permits, this.rate.windowLimit ?? 1)
        return available < needed ? Math.max(0, this.computeWaitMs(needed)) : 0
      },
    }
  }

  /** Like {@link count}, from the results of another request. */
  countIn(results: readonly OpResult[]): number {
    return this.#countAvailable(this.#refill(this.#value.learn(results)))
  }

  /** Deletes the key. */
  async reset(options: RequestOptions): Promise<void> {
    await this.#client.kv.delete(this.#value.key, options)
    this.rate = this.#ownRate
    FailOpen.find(this.#client)?.counts.delete(this.#localId)
  }

  /** Stores a rate for all processes. The key then does not expire. */
  async setOverride(override: Rate, waiting: WaitContext): Promise<void> {
    this.#direct.suspend()
    const { after } = await this.#value
      .update((state) => {
        const bucket = this.#refill(state)
        const count = this.#selectCount(bucket)
        const { tokens: left, atMs, log } = count
        const before = getTokenRate(count, this.rate)
        const { overdrawn } = bucket
        const owed = overdrawn && atMs < overdrawn.untilMs ? overdrawn.permits : 0
        // What has been used stays used, even if it no longer fits into the bucket.
        const balance = left - owed + override.burst - before.burst
        const tokens = Math.min(Math.max(left, balance), override.burst)
        // A window has that in its log.
        const permits = override.windowLimit === undefined ? tokens - balance : 0
        const untilMs = atMs + (permits * before.intervalMs) / before.limit
        return {
          text: JSON.stringify({
            ...bucket,
            tokens,
            atMs: Math.max(atMs, bucket.atMs),
            log,
            override,
            overdrawn: permits > 0 ? { permits, untilMs } : undefined,
          }),
        }
      }, waiting)
      .catch(this.#rethrow)
    this.#refill(after)
    this.#remember(this.#known!)
  }

  /**
   * Takes tokens, and sets the answer in `demand`. If the response to the update is lost, this fails,
   * and the tokens that it may have taken are granted to no caller.
   */
  take(demand: Demand): Promise<void> {
    this.#recordUse()
    return TokenBucket.#batches.add(this.#client, this.#batchKey, { bucket: this, demand })
  }

  /** The key of the bucket. */
  get key(): string {
    return this.#value.key
  }

  /** Returns the result of `ask`. With `failOpen`, `answer` replaces it while the cluster is down or full. */
  ask<T>(ask: () => Promise<T>, answer: () => T, signal?: AbortSignal): Promise<T> {
    return this.#failsOpen ? FailOpen.of(this.#client).run(this.key, ask, answer, signal) : ask()
  }

  /** Like {@link take}, from the count that this client has last seen. */
  takeLocally(demand: Demand): Demand {
    const local = FailOpen.of(this.#client).getCount(this.#localId)
    this.rate = local.getRate(this.#ownRate)
    const plan = (count: TokenCount) => this.#plan(count, [demand], false).apply
    this.#known = local.change(this.rate, this.#nowMs, plan)
    return demand
  }

  /** Whether {@link takeDirectly} would probably succeed, and could not share a request with others. */
  mayTakeDirectly(tokens: number): boolean {
    const client = this.#client
    this.#recordUse()
    if (this.#hasOtherRates || !this.#direct.isPromising(tokens)) return false
    if (refusals.has(client, this.#batchKey)) return false
    const key = AtomicValue.mayMerge(client) ? undefined : this.#batchKey
    return !TokenBucket.#batches.isBusy(client, key) && !directRequests.has(client, key)
  }

  /** Takes tokens on the short path. Returns how many are left; undefined if none may be granted. */
  async takeDirectly(tokens: number, options: RequestOptions): Promise<number | undefined> {
    const client = this.#client
    const start = startRequest(client, this.#name)
    const taking = this.#direct.take(tokens, options)
    directRequests.set(client, this.#batchKey, taking)
    try {
      const result = await taking
      if (result !== true) return void (result && this.#learnFailure(result, tokens, start))
    } finally {
      directRequests.delete(client, this.#batchKey)
    }
    this.rate = this.#ownRate
    if (this.#direct.wasShared) this.sharedAtMs = this.#nowMs
    this.#remember({ count: this.#direct.count!, atMs: this.#nowMs })
    return this.#haveExpired(start.atMs) ? undefined : this.#direct.tokens
  }

  /** Prepares {@link take} to go on from a failed request of the short path, without a read. */
  #learnFailure(results: readonly OpResult[], needed: number, start: RequestStart): void {
    const client = this.#client
    this.#direct.suspend()
    const bucket = this.#refill(this.#value.learn(results))
    this.#remember(this.#known!)
    if (this.#countAvailable(bucket) < needed) this.#recordRefusal(start)
    // Nothing in the bucket explains the failure, so another client may be waiting for its turn.
    else if (hasOnlyRate(bucket, this.#ownRate))
      FairAccess.of(client, this.#value.linePrefix).recordLoss()
  }

  /** Keeps the shared count for an outage, if this or another object of the name fails open. */
  #remember(known: KnownCount, askedAtMs?: number): void {
    const client = this.#client
    if (this.#failsOpen || FailOpen.find(client)?.counts.has(this.#localId))
      FailOpen.of(client).getCount(this.#localId).see(known, askedAtMs)
  }

  get #localId(): string {
    return `${this.#ownRate.intervalMs} ${this.#name}`
  }

  #recordUse(): void {
    if (rates.record(this.#client, this.#name, this.#rateText)) this.#hasOtherRates = true
  }

  #recordRefusal(start: RequestStart): void {
    refusals.set(this.#client, this.#batchKey, { start, known: this.#known!, rate: this.rate })
  }

  /**
   * Returns the number of permits if a recent refusal shows that there are fewer than `needed`.
   * Other processes can only have taken more since.
   *
   * @param isAnyAge whether an old refusal will do, although a reset may have followed it.
   */
  findShortage(needed: number, isAnyAge = false): number | undefined {
    const refusal = refusals[isAnyAge ? 'get' : 'getValid'](this.#client, this.#batchKey)
    if (refusal === undefined) return undefined
    this.rate = refusal.rate
    this.#known = refusal.known
    const count = this.#advance(refusal.known)
    if (this.#startsBlock(count)) return undefined
    const tokens = countAvailable(count, this.rate)
    return tokens < needed ? tokens : undefined
  }

  async #serve(requests: readonly Request[]): Promise<void> {
    const direct = directRequests.get(this.#client, this.#batchKey)
    if (direct !== undefined) await direct.catch(() => {})
    const demands = requests.map(({ demand }) => demand)
    const least = demands.reduce(
      (n, { min, isWaiter }) => Math.min(n, isWaiter ? 0 : min),
      Number.POSITIVE_INFINITY,
    )
    const tokens = this.findShortage(least)
    if (tokens === undefined) await this.#askCluster(demands)
    else {
      distribute(tokens, demands, this.rate, false)
      await yieldSometimes(this.#client)
    }
    for (const { bucket } of requests) {
      bucket.rate = this.rate
      bucket.#known = this.#known
      if (tokens === undefined) bucket.#remember(this.#known!)
    }
  }

  async #askCluster(demands: readonly Demand[]): Promise<void> {
    const client = this.#client
    const start = startRequest(client, this.#name)
    this.#direct.suspend()
    // After a refusal, another one is likely, and a read costs the cluster less than a write.
    if (refusals.get(client, this.#batchKey) === undefined) this.#value.assumeMissing()
    let change = await this.#withdraw(demands)
    // Only once, since a cluster may always take longer than a very short interval.
    if (change.before !== change.after && this.#haveExpired(this.#known!.atMs))
      change = await this.#withdraw(demands)
    const { before, after } = change
    if (before.modRevision !== this.#direct.revision) this.sharedAtMs = this.#nowMs
    const last = demands.at(-1)!
    if (before !== after) {
      const bucket = this.#decode(after.text!)!
      this.#direct.recordChange(change, bucket)
      const [count, guess] = [this.#selectCount(bucket), this.#known!]
      // The leader keeps a later time that another process has written.
      this.#known = { count, atMs: count.atMs > guess.count.atMs ? this.#nowMs : guess.atMs }
      const shift = countAvailable(count, this.rate) - last.left
      for (const demand of demands) demand.left = Math.max(0, demand.left + shift)
    }
    if (last.taken > 0 && refusals.getValid(client, this.#batchKey) === undefined)
      refusals.delete(client, this.#batchKey)
    else this.#recordRefusal(start)
    // After a reset, the leader may have found more tokens than the cached state had.
    const wronged = demands.filter(({ taken, left, min }) => taken === 0 && left >= min)
    if (!change.isRebased || wronged.every((one) => one.isWaiter || one.isAbandoned())) return
    await this.#askCluster(wronged)
    last.left = Math.min(last.left, wronged.at(-1)!.left)
  }

  /**
   * Whether permits that were requested at this time have left the window. The responses to all
   * requests of an outage come at once, and granting such permits would exceed the limit.
   */
  #haveExpired(requestedAtMs: number): boolean {
    const { windowLimit, intervalMs } = this.rate
    return windowLimit !== undefined && this.#nowMs - requestedAtMs >= intervalMs
  }

  /** Whether a refusal at this count has to store a block. */
  #startsBlock({ blockedUntilMs }: TokenCount): boolean {
    return Boolean(this.rate.blockMs) && blockedUntilMs === undefined
  }

  /** Answers the demands. Returns what they take, and the block that they start. */
  #plan(count: TokenCount, demands: readonly Demand[], hasLost: boolean) {
    const { rate } = this
    const take = distribute(countAvailable(count, rate), demands, rate, hasLost)
    const isRefused = (demand: Demand) => demand.taken === 0 && !demand.isAbandoned()
    const blockMs = this.#startsBlock(count) && demands.some(isRefused) ? rate.blockMs! : 0
    const apply = (one: TokenCount): TokenCount => {
      if (blockMs > 0) return { ...one, log: undefined, blockedUntilMs: one.atMs + blockMs }
      return take === 0 ? one : withdraw(one, rate, take)
    }
    return { take, blockMs, apply }
  }

  #withdraw(demands: readonly Demand[]): Promise<AtomicValueChange> {
    const keepMs = demands.reduce((ms, demand) => Math.max(ms, demand.keepMs ?? 0), 0)
    let hasLost = false
    return updateExpiring(this.#value, this.#name, (state, findLease) => {
      const bucket = this.#refill(state)
      const count = this.#selectCount(bucket)
      const { take, blockMs, apply } = this.#plan(count, demands, hasLost)
      if (take === 0 && blockMs === 0) return undefined
      const lease = findLease(Math.max(keepMs, blockMs, this.#computeKeepMs(bucket)))
      if (lease === undefined) return undefined
      // Only a conflict leads to another call after this one, unless the key was assumed missing.
      hasLost ||= Number.isFinite(state.receivedAtMs)
      // The leader can only apply a withdrawal to the bucket's own count.
      const isRelative = count === bucket && blockMs === 0
      return {
        text: this.#encode(this.#setCount(bucket, apply(count))),
        lease,
        relative: isRelative ? this.#describeWithdrawal(take, bucket, state) : undefined,
        also: demands.flatMap((demand) => demand.also?.(demand.taken) ?? []),
      }
    }).catch(this.#rethrow)
  }

  readonly #rethrow = (error: unknown): never => {
    const remedy = 'Use fewer names, or shorter intervals.'
    throw explainNoRoom(error, `the rate limiter '${this.#name}'`, remedy)
  }

  #describeWithdrawal(take: number, refilled: Bucket, { receivedAtMs }: AtomicValueState) {
    const { clock } = this.#client
    const { burst } = this.rate
    // An old state may be from a bucket that has expired, and whose time was ahead.
    const isOld = clock.now() - receivedAtMs >= SAME_BUCKET_MS
    const atMs = isOld ? clock.wall() : refilled.atMs
    const isLikeNew =
      refilled.tokens === burst &&
      refilled.log === undefined &&
      refilled.atMs < atMs + SAME_BUCKET_MS &&
      hasOnlyRate(refilled, this.#ownRate)
    const orMissing = (isOld && isLikeNew) || undefined
    const rate = getTokenRate(refilled, this.rate)
    return Object.assign(createWithdrawal(rate, take, atMs), { orMissing })
  }

  #encode(bucket: Bucket): string {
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
    const refillMs = Math.max(
      ...[own, bucket, ...(bucket.windows ?? [])].map((rate) => rate.burst * msPerToken(rate)),
    )
    return isSameRate(own, bucket) ? refillMs : Math.max(refillMs, OTHER_RATE_KEEP_MS)
  }

  /**
   * Adds the tokens that have accrued since the bucket was written, and drops expired permits.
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
      text === undefined ? createCount(own, wallMs) : this.#decode(text)
    if (bucket === undefined)
      throw new ConclaveError(
        'invalid-value',
        `${this.#label} cannot read its key '${this.#value.key}': the value is not a token bucket. Delete the key, or choose another name.`,
      )
    this.rate = applyOverride(own, bucket.override)
    const stored = this.#selectCount(bucket)
    const isAdded = stored === bucket && this.#needsOwnCount(bucket)
    const elapsedMs = Math.max(0, wallMs - stored.atMs, clock.now() - receivedAtMs)
    const count = isAdded
      ? createCount(own, wallMs)
      : advanceCount(stored, this.rate, text === undefined ? 0 : elapsedMs)
    this.#known = { count, atMs: this.#nowMs }
    if (isAdded) return { ...bucket, windows: [...(bucket.windows ?? []), count] }
    return this.#setCount(bucket, count)
  }

  #advance({ count, atMs }: KnownCount): TokenCount {
    return advanceCount(count, this.rate, this.#nowMs - atMs)
  }

  #countAvailable(bucket: Bucket): number {
    return countAvailable(this.#selectCount(bucket), this.rate)
  }

  get #nowMs(): number {
    return getDelayClock(this.#client.clock).now()
  }

  #needsOwnCount({ override, intervalMs, windows }: Bucket): boolean {
    if (!this.#hasOtherRates || override !== undefined) return false
    return intervalMs !== this.#ownRate.intervalMs && (windows?.length ?? 0) < WINDOWS_MAX
  }

  /** Returns the separate count for this object's interval, or else the bucket. */
  #selectCount(bucket: Bucket): TokenCount {
    if (bucket.override !== undefined) return bucket
    return bucket.windows?.find((one) => one.intervalMs === this.#ownRate.intervalMs) ?? bucket
  }

  /** Returns a copy of the bucket in which this object's count has changed. */
  #setCount(bucket: Bucket, changed: TokenCount): Bucket {
    const count = this.#selectCount(bucket)
    if (count === bucket) return changed
    return { ...bucket, windows: bucket.windows!.map((one) => (one === count ? changed : one)) }
  }
}

/** Returns a demand for exactly this many tokens. */
export function createDemand(tokens: number, isAbandoned = () => false): Demand {
  return { min: tokens, max: tokens, isAbandoned, taken: 0, left: 0 }
}

/** Sets the answers of the demands, oldest first. Returns how many tokens they take. */
function distribute(
  tokens: number,
  demands: readonly Demand[],
  rate: Rate,
  hasLost: boolean,
): number {
  let total = 0
  for (const demand of demands) {
    const left = tokens - total
    const min = (hasLost && demand.minAfterConflict) || demand.min
    demand.taken = left < min || demand.isAbandoned() ? 0 : Math.min(Math.floor(left), demand.max)
    if (demand.fit && rate.windowLimit !== undefined) demand.taken = demand.fit(demand.taken)
    demand.left = left - demand.taken
    total += demand.taken
  }
  return total
}
