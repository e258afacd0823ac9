/**
 * The short path to a permit: one transaction that depends on no earlier state of the bucket.
 *
 * It creates a full bucket less the tokens taken. If the key exists, the leader takes them from its value
 * instead (client/wire/rebase.ts). That fails if the bucket has too few permits or other rates. Earlier
 * responses only decide whether the path is worth trying.
 */

import { compare, type OpResult, type RequestOptions } from '../../client/index.js'
import {
  applyWithdrawal,
  type BacklogTxn,
  ClientMap,
  CompareTarget,
  commitWire,
  encodeRebase,
  LeasePool,
  takesWire,
  toBytes,
  toText,
  toTxnResult,
} from '../../client/internal.js'
import { hasCode, isOutcomeUnknown } from '../core/errors.js'
import { LOOK_INTERVAL_MS } from '../core/fairness/fair-access.js'
import { EXACT } from '../core/fairness/line.js'
import { isHeldBack, markWireBacklog } from '../core/no-room.js'
import { getLeaseGroup } from '../core/session/lease-groups.js'
import { trackRequest } from '../core/waiting/responses.js'
import type { AtomicValue, AtomicValueChange } from '../counters/atomic-value.js'
import {
  type Bucket,
  countAvailable,
  createCount,
  createWithdrawal,
  hasOnlyRate,
  msPerToken,
  type Rate,
  type TokenCount,
} from './rate.js'

/** How long a client does without this path after it was denied a permission, in milliseconds. */
const DENIED_MS = 600_000
/** The wall clock counts whole milliseconds. */
const CLOCK_SLACK_MS = 1
const NEVER = Number.NEGATIVE_INFINITY

const deniedAtMs = new ClientMap<number>()

/** The short path of one rate limiter object. */
export class DirectWithdrawal {
  /** The permits that the last write has left. 0 if the path would probably fail. */
  tokens: number
  /** Whether another object has written the key since this one's write before the last. */
  wasShared = false
  /** Revision of the last write. */
  revision = 0
  /** The bucket after that write. */
  count: TokenCount | undefined
  readonly #value: AtomicValue
  readonly #name: string
  readonly #rate: Rate
  /** When the response to that write arrived, on the monotonic clock. */
  #receivedAtMs = 0
  /** Whether the usual path has yet to learn of it. */
  #isUnreported = false
  #lookedAtMs = NEVER

  constructor(value: AtomicValue, name: string, rate: Rate) {
    this.#value = value
    this.#name = name
    this.#rate = rate
    this.tokens = rate.burst
  }

  /** Whether {@link take} would probably succeed. */
  isPromising(tokens: number): boolean {
    const { client } = this.#value
    if (tokens > this.tokens || client.guarantees.writes !== 'exactly-once') return false
    const nowMs = client.clock.now()
    if (nowMs - (deniedAtMs.get(client, '') ?? NEVER) < DENIED_MS || !takesWire(client))
      return false
    // The leader refills by the caller's wall clock, which must therefore not be behind.
    return (
      client.clock.wall() + CLOCK_SLACK_MS - (this.count?.atMs ?? NEVER) >=
      nowMs - this.#receivedAtMs
    )
  }

  /**
   * Takes tokens from the bucket.
   *
   * @returns true if it has taken them. If the transaction has failed, its read of the key. Undefined if
   *   it was not sent, or if the usual path has to deal with its error.
   * @throws as `Txn.commit`.
   */
  async take(
    take: number,
    options: RequestOptions,
  ): Promise<true | readonly OpResult[] | undefined> {
    const { client, linePrefix } = this.#value
    const rate = this.#rate
    const keepMs = rate.burst * msPerToken(rate)
    const leases = LeasePool.keeping(client, getLeaseGroup(client, this.#name), keepMs)
    const lease = leases.find(this.#value.key)?.id
    if (lease === undefined) return undefined
    const [key, atMs] = [toBytes(this.#value.key, 'key'), client.clock.wall()]
    const change = createWithdrawal(rate, take, atMs)
    const created = createCount(rate, atMs)
    Object.assign(created, applyWithdrawal(change, created))
    const isMissing = { target: CompareTarget.MOD, key, modRevision: 0 }
    const request: BacklogTxn = {
      compare: this.#mustLook()
        ? [isMissing, compare({ prefix: linePrefix + EXACT }).missing().wire]
        : [isMissing],
      success: [{ requestPut: { key, value: Buffer.from(JSON.stringify(created)), lease } }],
      failure: [{ requestRange: { key } }],
      rebase: encodeRebase(1, change),
    }
    const { backlog } = this.#value
    if (backlog) markWireBacklog(request, backlog)
    const sent = trackRequest(client)
    try {
      const response = await commitWire(client, request, options)
      if (!response.succeeded) return toTxnResult(response).responses
      const before = response.responses[0]?.responsePut?.prevKv
      const after: TokenCount = before ? JSON.parse(toText(before.value)) : created
      if (before) Object.assign(after, applyWithdrawal(change, after))
      this.wasShared = (before?.modRevision ?? 0) !== this.revision
      this.#record(after, response.header!.revision)
      this.#isUnreported = true
      this.#value.backlog = undefined
      return true
    } catch (error) {
      if (hasCode(error, 'lease-not-found')) leases.reset()
      else if (hasCode(error, 'permission-denied')) deniedAtMs.set(client, '', client.clock.now())
      else if (isHeldBack(error)) this.tokens = 0
      else throw error
      if (isOutcomeUnknown(error)) throw error
      return undefined
    } finally {
      sent.remove()
    }
  }

  /** Tells the usual path what this one has written, which saves it a conflict. */
  report(): void {
    if (!this.#isUnreported) return
    this.#isUnreported = false
    this.#value.learnWrite(JSON.stringify(this.count), this.revision, this.#receivedAtMs)
  }

  /** Leaves withdrawals to the usual path, until that reports one. */
  suspend(): void {
    this.report()
    this.tokens = 0
  }

  /** Records a withdrawal by the usual path, and the bucket that it has left. */
  recordChange({ before, after, isRebased }: AtomicValueChange, bucket: Bucket): void {
    this.#record(bucket, after.modRevision)
    this.#isUnreported = false
    // The leader may be one that does not rebase, such as etcd's.
    const wasSwapped = before.text !== undefined && !isRebased
    if (wasSwapped || !hasOnlyRate(bucket, this.#rate)) this.tokens = 0
  }

  #record(count: TokenCount, revision: number): void {
    this.tokens = countAvailable(count, this.#rate)
    this.revision = revision
    this.count = count
    this.#receivedAtMs = this.#value.client.clock.now()
  }

  /**
   * Whether to make way for a client that waits for its turn because its change cannot be rebased.
   * That condition makes the transaction a third larger.
   */
  #mustLook(): boolean {
    const nowMs = this.#value.client.clock.now()
    if (nowMs - this.#lookedAtMs < LOOK_INTERVAL_MS) return false
    this.#lookedAtMs = nowMs
    return true
  }
}
