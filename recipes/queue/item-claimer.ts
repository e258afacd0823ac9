/**
 * Claims items for the consumers of one `Queue` object.
 *
 * 1. Keep a copy of the queue's records with a watch (watch-queue.ts, known-items.ts).
 * 2. Choose this process's share of the ready items (shares.ts), so that consumers do not contend.
 * 3. Claim them in one transaction, which counts the attempts and returns the values
 *    (claim-txn.ts). A consumer with room for more items has several transactions in flight.
 *
 * Claims are keys on the session's lease, so the items of a crashed worker become ready when its
 * lease expires. An item that has used up its attempts becomes a dead letter the next time it would
 * be claimed. When a session is lost, its items are lost too, and the next claim creates a new
 * session.
 */

import { types } from 'node:util'
import type { Keyspace, Timer } from '../../client/index.js'
import { nextTurn, recipeTelemetry, runInCleanContext, sleep } from '../../client/internal.js'
import { hasCode, isTransient } from '../core/errors.js'
import { recordFailure } from '../core/failure-record.js'
import { FailureReporter } from '../core/failure-reporter.js'
import { waitWithCloseTimeout } from '../core/session/closing.js'
import type { SessionOptions } from '../core/session/options.js'
import type { Session } from '../core/session/session.js'
import { SessionSource } from '../core/session/source.js'
import { RequestQueue } from '../core/waiting/request-queue.js'
import type { WaitOptions } from '../core/waiting/wait-context.js'
import { countAttempts, planAttempt } from './attempts.js'
import {
  CLAIMS_PER_TXN,
  type ClaimCandidate,
  type ClaimedItem,
  type ClaimResult,
  ClaimTxn,
  type EarlierClaim,
} from './claim-txn.js'
import { type DeadLetter, toDeadLetter } from './dead-letters.js'
import { DemandPublisher } from './demand-publisher.js'
import { createClosedError } from './errors.js'
import { moveExhaustedItem } from './exhausted-item.js'
import { HeldClaims } from './held-claims.js'
import { QueueItem } from './item.js'
import { ItemClaim } from './item-claim.js'
import { type Decoder, tryDecodeItemValue } from './item-value.js'
import type { QueueKeys } from './keys.js'
import type { KnownItem } from './known-item.js'
import { KnownItems } from './known-items.js'
import { MergedAcks } from './merged-acks.js'
import { measureQueue } from './queue-telemetry.js'
import { type ClaimMode, createNonce } from './records.js'
import type { RetryRule } from './retry-rule.js'
import { chooseShare } from './shares.js'
import { watchQueue } from './watch-queue.js'

/**
 * Upper bound on the total size of the values that are claimed at once, in bytes. At least one item
 * is claimed, whatever its size.
 */
const CLAIM_BYTES_MAX = 1024 * 1024
/** Upper bound on the consumers that try to decode an item before the attempt counts. */
const REJECTIONS_MAX = 100
/** Upper bound on the items in the transactions that are in flight. */
const CLAIMING_MAX = 4 * CLAIMS_PER_TXN
const RETRY_MS = 200
const VALUE_DELETED_REASON = 'The key that held the value was deleted.'

/** A consumer, as its claimer sees it. */
export interface ClaimingConsumer<T> {
  /** Returns how many more items the consumer can take now. */
  getCapacity(): number
  /** Returns how the item at this position of its request would run. */
  getMode(position: number): ClaimMode
  /** Returns whether the program listens for dead letters. */
  onDead(letter: DeadLetter<T>): boolean
  onPaused(): void
}

/** A claimed item, and its claim. */
export interface Delivery<T> {
  readonly item: QueueItem<T>
  readonly claim: ItemClaim
  readonly entry: KnownItem
  /** The consumer that received the item. Undefined after `claim()`. */
  consumer: ClaimingConsumer<T> | undefined
}

interface ClaimRequest<T> {
  readonly max: number
  readonly consumer: ClaimingConsumer<T> | undefined
}

/** Claims items for all consumers of one `Queue` object. */
export class ItemClaimer<T> {
  /** Sessions for the claims, one at a time. */
  readonly sessions: SessionSource
  /** Consumers add themselves until they have closed. */
  readonly consumers = new Set<ClaimingConsumer<T>>()
  readonly #ownsSessions: boolean
  readonly #client: Keyspace
  readonly #keys: QueueKeys
  readonly #codec: Decoder<T>
  readonly #rule: RetryRule
  readonly #knownItems: KnownItems
  readonly #claims: HeldClaims
  /** Claims that no longer count towards the demand, because their consumers ask for successors. */
  readonly #acking = new Set<ItemClaim>()
  readonly #codecReporter: FailureReporter
  readonly #controller = new AbortController()
  readonly #requests: RequestQueue<ClaimRequest<T>, Delivery<T>[]>
  /** Number of items that the waiting callers request. */
  #requestedCount = 0
  #watching: Promise<void> | undefined
  #session: Session | undefined
  #acks: MergedAcks | undefined
  #demandPublisher: DemandPublisher | undefined
  /** Resolves when the transactions in flight have ended, which they do in order. Never rejects. */
  #claiming: Promise<void> | undefined
  /** The last of these transactions, if another may follow it. */
  #lastClaim: EarlierClaim | undefined
  /** Number of items in these transactions. */
  #claimingCount = 0
  /** Upper bound on the items in a transaction. Halved if the server allows fewer operations. */
  #txnItemsMax = CLAIMS_PER_TXN
  #isOpening = false
  #timer: Timer | undefined

  constructor(
    client: Keyspace,
    keys: QueueKeys,
    codec: Decoder<T>,
    retryRule: RetryRule,
    sessions: SessionOptions | SessionSource,
  ) {
    this.#client = client
    this.#keys = keys
    this.#codec = codec
    this.#rule = retryRule
    this.sessions =
      sessions instanceof SessionSource ? sessions : new SessionSource(client, sessions)
    this.#ownsSessions = this.sessions !== sessions
    this.#requests = new RequestQueue(client, `The queue '${keys.name}'`, {
      label: `an item from the queue '${keys.name}'`,
      getObstacle: () => {
        if (!this.#knownItems.isSynced) return undefined
        return this.isPaused ? 'the queue is paused' : 'no item is ready'
      },
    })
    this.#knownItems = new KnownItems(client.clock, keys, (attempts) => retryRule.delayMs(attempts))
    this.#claims = new HeldClaims(client, keys, retryRule, {
      onRefunded: () => this.#claimIfNeeded(),
      onRejected: (error) => this.#requests.rejectAll(error),
    })
    this.#codecReporter = new FailureReporter(client, `The codec of the queue '${keys.name}'`)
  }

  /** Name of the queue. */
  get name(): string {
    return this.#keys.name
  }

  /** Whether the queue is paused, as far as this process knows. */
  get isPaused(): boolean {
    return this.#knownItems.isPaused
  }

  /**
   * Claims up to `max` items, waiting until there is at least one.
   *
   * @throws {ConclaveError} `cancelled`, `deadline-exceeded`, `closed`, `permission-denied`, ….
   */
  async claim(
    max: number,
    options: WaitOptions,
    consumer?: ClaimingConsumer<T>,
  ): Promise<Delivery<T>[]> {
    if (this.#controller.signal.aborted) throw createClosedError(this.#keys.name)
    const granted = this.#requests.enqueue({ max, consumer }, options)
    this.#requestedCount += max
    this.#claimIfNeeded()
    try {
      return await granted
    } catch (error) {
      this.#requestedCount -= max
      this.#updateDemand()
      throw error
    }
  }

  /** Called when the capacity of a consumer has grown. */
  onCapacity(): void {
    if (this.#claiming !== undefined) this.#claimIfNeeded()
  }

  /** Called when a consumer gives away the place of an item that is being acknowledged. */
  onAcking(claim: ItemClaim): void {
    this.#acking.add(claim)
  }

  /** Sends acknowledgements without waiting for more of them. */
  flushAcks(): void {
    this.#acks?.flush()
  }

  /** Returns an item without counting the attempt, in the background. */
  release(claim: ItemClaim, delayMs = 0): void {
    this.#claims.settleInBackground(claim, () => claim.release(delayMs))
  }

  /** Settles an item that the codec has rejected, in the background. */
  rejectValue(claim: ItemClaim, reason: unknown): void {
    this.#claims.settleInBackground(claim, () => this.#settleRejectedValue(claim, reason))
  }

  /** Resolves when the items that no caller has taken are back in the queue. Never rejects. */
  async waitForReleases(): Promise<void> {
    await this.#claiming
    await this.#claims.waitForWrites()
  }

  /**
   * Rejects waiting calls with `closed`, returns claimed items without counting their attempts, and
   * closes the session.
   */
  async close(): Promise<void> {
    this.#requests.rejectAll(createClosedError(this.#keys.name))
    this.#controller.abort()
    this.#timer?.cancel()
    const returning = Promise.all([this.#claims.close(), this.waitForReleases()])
    const isReturned = await waitWithCloseTimeout(this.#client, returning)
    await this.#watching
    this.#knownItems.clear()
    const closing = this.#ownsSessions
      ? this.sessions.close()
      : waitWithCloseTimeout(this.#client, Promise.resolve(this.#demandPublisher?.withdraw()))
    // The caller has already waited for a cluster that does not respond.
    if (isReturned) await closing
    else closing.catch(() => {})
  }

  #updateDemand(): void {
    if (!this.#session?.alive || this.#controller.signal.aborted) return
    const held = this.#claims.size - this.#acking.size
    this.#demandPublisher?.update({ held, wanted: this.#requestedCount })
  }

  /** Claims ready items for waiting callers. Called whenever that may have become possible. */
  #claimIfNeeded(): void {
    if (this.#requests.size === 0 || this.#controller.signal.aborted) return
    if (this.#claiming !== undefined && !this.#mayClaimAhead()) return
    this.#watching ??= runInCleanContext(() => this.#watch())
    if (!this.#session?.alive) return void this.#openSession()
    this.#updateDemand()
    const known = this.#knownItems
    if (!known.isSynced || known.isPaused || this.#claims.isRefunding) return
    const nowMs = this.#client.clock.now()
    const wantedCount = this.#claiming
      ? this.#txnItemsMax
      : Math.min(this.#requestedCount, this.#txnItemsMax)
    const { take, nextCheckMs } = known.promoteDueItems()
      ? chooseShare(known, this.#session.id, wantedCount, nowMs)
      : { take: [], nextCheckMs: nowMs }
    this.#timer?.cancel()
    this.#timer = undefined
    if (take.length >= (this.#claiming ? this.#txnItemsMax : 1))
      this.#startClaim(this.#session, take)
    else if (nextCheckMs !== undefined)
      this.#timer = this.#client.clock.after(Math.max(1, nextCheckMs - nowMs), () =>
        this.#claimIfNeeded(),
      )
  }

  /** Whether the only caller is a consumer with room for the items of one more transaction. */
  #mayClaimAhead(): boolean {
    const countMax = Math.min(this.#getSoleCapacity() ?? 0, CLAIMING_MAX)
    return this.#lastClaim !== undefined && this.#claimingCount + this.#txnItemsMax <= countMax
  }

  /** If the only caller is a consumer, its capacity, which may have grown since its request. */
  #getSoleCapacity(): number | undefined {
    if (this.#requests.size !== 1) return undefined
    return this.#requests.first!.request.consumer?.getCapacity()
  }

  async #openSession(): Promise<void> {
    if (this.#isOpening) return
    this.#isOpening = true
    try {
      const session = await this.sessions.get({ signal: this.#controller.signal })
      this.#session = session
      this.#knownItems.lostLeaseId = this.#knownItems.leaseId
      this.#knownItems.leaseId = session.id
      this.#acks = new MergedAcks(session, this.#keys)
      this.#demandPublisher = new DemandPublisher(session, this.#keys)
      session.onLost((error) => {
        this.#claims.loseAll(session, error)
        this.#client.clock.soon(() => this.#claimIfNeeded())
      })
    } catch (error) {
      this.#requests.rejectAll(error)
    } finally {
      this.#isOpening = false
    }
    this.#claimIfNeeded()
  }

  #watch(): Promise<void> {
    const onChange = (entries: ReadonlySet<KnownItem> | undefined) => {
      for (const { id } of entries ?? this.#claims.list()) {
        const claim = this.#claims.get(id)
        if (claim !== undefined && this.#isClaimDeleted(claim)) claim.lose('deleted')
      }
      recipeTelemetry.observer?.track({
        type: 'consumer',
        name: this.#keys.name,
        isClosed: () => this.#client.closed || signal.aborted || this.#watching === undefined,
        read: () => measureQueue(this.#client, this.#knownItems),
      })
      if (this.isPaused) for (const consumer of this.consumers) consumer.onPaused()
      this.#claimIfNeeded()
    }
    const onFailure = (error: unknown) => {
      this.#watching = undefined
      this.#knownItems.clear()
      this.#requests.rejectAll(error)
    }
    const { signal } = this.#controller
    return watchQueue(this.#client, this.#keys, this.#knownItems, { onChange, onFailure }, signal)
  }

  /** Whether the claim key was deleted by another client. */
  #isClaimDeleted({ id, token, state }: ItemClaim): boolean {
    const isKnown = state === 'held' && this.#knownItems.revision >= token
    return isKnown && this.#knownItems.get(id)?.claim?.token !== token
  }

  /** Claims items. Those that have used up their attempts become dead letters first. */
  #startClaim(session: Session, take: readonly KnownItem[]): void {
    const { attemptsMax } = this.#rule
    const exhausted = take.filter(
      ({ record }) => countAttempts(record!, attemptsMax) >= attemptsMax,
    )
    if (exhausted.length > 0) {
      this.#lastClaim = undefined
      void this.#track(Promise.all(exhausted.map((entry) => this.#moveToDeadLetters(entry))))
      return
    }
    const nonce = createNonce(this.#client)
    const candidates = this.#planAttempts(take, nonce)
    this.#setBeingClaimed(candidates, true)
    const ended = this.#track(this.#claim(session, candidates, nonce, this.#lastClaim))
    // Large values are claimed one transaction at a time.
    this.#lastClaim = candidates.length < take.length ? undefined : { first: take[0]!, ended }
    this.#claimIfNeeded()
  }

  /** Adds work to {@link #claiming}, with a delay if it fails. */
  #track(work: Promise<unknown>): Promise<void> {
    const earlier = this.#claiming
    const onFailure = (error: unknown) => {
      this.#lastClaim = undefined
      if (!isTransient(error)) this.#requests.rejectAll(error)
      return sleep(this.#client.clock, RETRY_MS, this.#controller.signal)
    }
    const ended: Promise<void> = Promise.all([earlier, work.catch(onFailure)]).then(() => {
      if (this.#claiming === ended) [this.#claiming, this.#lastClaim] = [undefined, undefined]
      this.#claimIfNeeded()
    })
    this.#claiming = ended
    return ended
  }

  #setBeingClaimed(candidates: readonly ClaimCandidate[], isBeingClaimed: boolean): void {
    for (const { entry } of candidates) entry.isBeingClaimed = isBeingClaimed
    this.#claimingCount += isBeingClaimed ? candidates.length : -candidates.length
  }

  async #claim(
    session: Session,
    candidates: readonly ClaimCandidate[],
    nonce: string,
    earlier: EarlierClaim | undefined,
  ): Promise<void> {
    const isUncontended = !this.#knownItems.hasConsumerBesides([session.id.toString(16)])
    const txn = new ClaimTxn(session, this.#keys, candidates, nonce, { earlier, isUncontended })
    let result: ClaimResult | undefined
    try {
      result = await txn.run()
    } catch (error) {
      if (!hasCode(error, 'too-many-operations') || candidates.length === 1) throw error
      this.#txnItemsMax = Math.min(this.#txnItemsMax, Math.ceil(candidates.length / 2))
    } finally {
      if (txn.isInDoubt)
        for (const { entry, attempt } of candidates)
          this.#claims.abandon(session, entry.id, attempt)
      if (earlier !== undefined) {
        await earlier.ended
        // The consumer asks again after it has started the earlier items.
        if (this.#requests.size === 0) await nextTurn(this.#client.clock)
      }
      this.#setBeingClaimed(candidates, false)
    }
    // These items are still ready, and later transactions must not pass them.
    if (result === undefined || result.isPaused) this.#lastClaim = undefined
    if (result === undefined) return
    if (result.isPaused) this.#knownItems.setPaused(true, result.revision)
    const deliveries: Delivery<T>[] = []
    for (const [i, candidate] of candidates.entries()) {
      const claimed = result.items[i]
      const delivery = claimed && this.#acceptClaim(session, candidate, claimed)
      if (delivery !== undefined) deliveries.push(delivery)
      else if (claimed === undefined && !result.isPaused) this.#markOutdated(candidate)
    }
    this.#deliver(deliveries)
    this.#updateDemand()
  }

  /** Plans an attempt for each item, for the caller that is expected to get it. */
  #planAttempts(take: readonly KnownItem[], nonce: string): ClaimCandidate[] {
    const candidates: ClaimCandidate[] = []
    let bytes = 0
    for (const { request } of this.#requests) {
      const max = this.#getSoleCapacity() ?? request.max
      for (let position = 0; position < max; position++) {
        const entry = take[candidates.length]
        if (entry?.record === undefined) return candidates
        bytes += entry.record.bytes
        if (candidates.length > 0 && bytes > CLAIM_BYTES_MAX) return candidates
        const mode = request.consumer?.getMode(this.#claimingCount + position)
        const attempt = planAttempt(entry.record, this.#rule.attemptsMax, mode, nonce)
        candidates.push({ entry, itemRevision: entry.itemRevision, attempt })
      }
    }
    return candidates
  }

  /** Ignores the item until the watch reports why the claim failed. */
  #markOutdated({ entry, itemRevision }: ClaimCandidate): void {
    if (entry.itemRevision === itemRevision && entry.claim === undefined) entry.isOutdated = true
  }

  /** Creates the item for a caller. Settles it instead if its value is missing or invalid. */
  #acceptClaim(
    session: Session,
    { entry, attempt }: ClaimCandidate,
    { token, kv }: ClaimedItem,
  ): Delivery<T> | undefined {
    const { id } = entry
    if (!session.alive || this.#controller.signal.aborted)
      return void this.#claims.abandon(session, id, attempt)
    this.#knownItems.recordClaim(entry, attempt.record, session.id, token)
    let delivery: Delivery<T> | undefined
    const claim = new ItemClaim(
      this.#acks!,
      this.#keys,
      { id, attempt, token },
      {
        onEnd: (isInterrupted) => {
          this.#claims.remove(claim, isInterrupted)
          this.#acking.delete(claim)
          this.#updateDemand()
        },
        onDead: (record) =>
          this.#reportDeadLetter(
            toDeadLetter(id, record, delivery?.item.value),
            delivery?.consumer,
          ),
      },
    )
    this.#claims.add(claim)
    if (kv === undefined) {
      const failure = recordFailure(VALUE_DELETED_REASON)
      return void this.#claims.settleInBackground(claim, () => claim.moveToDeadLetters(failure))
    }
    try {
      const item = new QueueItem(claim, kv.decode(this.#codec), this.#rule)
      delivery = { item, claim, entry, consumer: undefined }
      if (types.isPromise(item.value))
        item.value.catch((error) => this.#codecReporter.reportSingleFailure(error))
    } catch (error) {
      this.rejectValue(claim, error)
      this.#codecReporter.reportSingleFailure(error)
    }
    return delivery
  }

  /**
   * Settles an item that the codec rejects. Another version of the program may be able to decode
   * it, so the attempt counts only once every consumer has tried.
   */
  #settleRejectedValue(claim: ItemClaim, reason: unknown): Promise<unknown> {
    const { rejectedBy: earlier } = claim.record
    const rejectedBy = [...(Array.isArray(earlier) ? earlier : []), claim.session.id.toString(16)]
    if (rejectedBy.length < REJECTIONS_MAX && this.#knownItems.hasConsumerBesides(rejectedBy))
      return claim.release(0, { rejectedBy })
    return this.#rule.fail(claim, { reason })
  }

  /** Delivers items to waiting callers in order, and returns the rest to the queue. */
  #deliver(deliveries: Delivery<T>[]): void {
    while (deliveries.length > 0) {
      const { first } = this.#requests
      if (first === undefined) break
      const { max, consumer } = first.request
      const granted = deliveries.splice(0, this.#getSoleCapacity() ?? max)
      for (const delivery of granted) delivery.consumer = consumer
      this.#requestedCount -= max
      first.grant(granted)
    }
    for (const { claim } of deliveries) this.release(claim)
  }

  async #moveToDeadLetters(entry: KnownItem): Promise<void> {
    entry.isOutdated = true
    try {
      const moved = await moveExhaustedItem(
        this.#client,
        this.#keys,
        entry,
        this.#controller.signal,
      )
      if (moved === undefined) return
      const value = tryDecodeItemValue(this.#codec, moved.kv)
      this.#reportDeadLetter(toDeadLetter(entry.id, moved.record, value))
    } catch (error) {
      entry.isOutdated = false
      throw error
    }
  }

  /** Reports a dead letter once: to a consumer that listens, preferably its own, or to the log. */
  #reportDeadLetter(letter: DeadLetter<T>, own?: ClaimingConsumer<T>): void {
    if (own?.onDead(letter) || [...this.consumers].some((one) => one.onDead(letter))) return
    const { id, attempts, error } = letter
    const queue = this.#keys.name
    this.#client.log?.warn(
      `The item ${id} in the queue '${queue}' became a dead letter after attempt ${attempts}: ${error}`,
      { queue, id },
    )
  }
}
