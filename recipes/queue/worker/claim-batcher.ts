/**
 * Decides when a worker sends the transaction of claim-txn.ts, and how much goes into it.
 *
 * One batch is in flight at a time, and what becomes due meanwhile forms the next. So batches grow
 * with the load, and no timer delays an idle worker. A batch is applied whole or not at all, so that
 * its report is exact. The price is a read and a second batch if one of its items has changed.
 */

import { op } from '../../../client/index.js'
import { runInCleanContext, sleep } from '../../../client/internal.js'
import { commit } from '../../core/commits/commit.js'
import { hasCode } from '../../core/errors.js'
import { onAbort } from '../../core/retry/abort.js'
import { onEnqueue } from '../producer/revision-floor.js'
import { planAttempt } from '../store/attempts.js'
import { type GuardedOutcome, isTooLarge, limitToSession } from '../store/guarded.js'
import { hasInlineValue, readInlineValue } from '../store/item-value.js'
import type { KeepOptions } from '../store/keep.js'
import type { WorkerReport } from '../store/messages.js'
import type { ItemRecord } from '../store/records.js'
import { hasSucceeded } from '../store/responses.js'
import { type Ack, type Claim, type ClaimTxn, commitClaimTxn, listConditions } from './claim-txn.js'
import type { ClaimingConsumer, Demand, Taker } from './demand.js'
import type { HeldClaims } from './held-claims.js'
import type { Settler } from './item-claim.js'
import type { Membership } from './membership.js'
import type { OfferedItem } from './offer-list.js'
import type { RetryRule } from './retry-rule.js'

/**
 * Servers allow 128 operations by default, nested ones included. The rest is for the report and the
 * conditions that all items share. A claim takes at least two.
 */
const OPS_MAX = 122
/** Upper bound on the values and results in one batch, in bytes. One item may exceed it. */
const BYTES_MAX = 1024 * 1024
/**
 * A worker asks for what it will claim in this time or this many round trips, within a bound.
 * Otherwise each fast handler would wait for a report and an offer. Asking for more saves offers,
 * but more items must be recalled if the worker slows down.
 */
const AHEAD_MS = 400
const AHEAD_TRIPS = 16
const AHEAD_MAX = 400
const REFUSED_RETRY_MS = 20

/** An item that a batch claims, and the consumer or call that gets it. */
export interface PlannedClaim<T> extends Claim {
  readonly consumer: ClaimingConsumer<T> | undefined
}

/** What a batcher needs from its claimer. */
export interface BatcherHost<T> {
  readonly demand: Demand<T>
  readonly rule: RetryRule
  readonly claims: HeldClaims
  /** @param values for each claim; undefined if its key was deleted. */
  onClaimed(
    claims: readonly PlannedClaim<T>[],
    values: readonly (Uint8Array | undefined)[],
    token: number,
  ): void
  /** Reports a rejected batch, and resolves when the next may be sent. */
  backOff(error: unknown): Promise<void>
}

/** Sends the batches of one membership. */
export class ClaimBatcher<T> implements Settler {
  readonly membership: Membership
  readonly keep: KeepOptions | undefined
  readonly counts = { acked: 0, failed: 0 }
  /** The batch in flight. Never rejects. */
  running: Promise<void> | undefined
  readonly #host: BatcherHost<T>
  readonly #acks: Ack[] = []
  #report: Partial<WorkerReport> = {}
  #itemKeep: KeepOptions | undefined
  #opsMax = OPS_MAX
  #roundTripMs = 0
  #isScheduled = false
  #isBackingOff = false
  /** While a batch is planned: the number of items that it can claim. */
  #room: number | undefined
  #hasEnqueued = false

  constructor(membership: Membership, host: BatcherHost<T>, keep: KeepOptions | undefined) {
    this.membership = membership
    this.keep = keep
    this.#host = host
    const stopListening = onEnqueue(membership.session.client, membership.keys, () => {
      this.#hasEnqueued = true
    })
    onAbort(membership.signal, () => {
      stopListening()
      this.#endAcks('given-up')
    })
  }

  /** Returns how many items the next batch would claim. */
  getRoom(): number {
    if (this.#room !== undefined) return this.#room
    return this.running || !this.#mayClaim
      ? 0
      : Math.min(this.#host.demand.count(), this.#opsMax >> 1)
  }

  ack(ack: Ack): void {
    if (this.#isBackingOff || !this.membership.alive) ack.resolve('rejected')
    else {
      this.#acks.push(ack)
      this.schedule()
    }
  }

  /** Sends a batch if needed, after all handlers that return in this turn of the event loop. */
  schedule(): void {
    if (this.#isScheduled || this.running || this.#room !== undefined) return
    this.#isScheduled = true
    this.membership.session.client.clock.soon(() => {
      this.#isScheduled = false
      this.running ??= runInCleanContext(() => this.#start())?.then(() => {
        this.running = undefined
        this.schedule()
      })
    })
  }

  get #mayClaim(): boolean {
    return !this.membership.isPaused && !this.#host.claims.isRefunding && !this.#isBackingOff
  }

  #endAcks(outcome: GuardedOutcome): void {
    for (const ack of this.#acks.splice(0)) ack.resolve(outcome)
  }

  #start(): Promise<void> | undefined {
    const { offers, dispatcher, alive, isReady } = this.membership
    if (!alive || !isReady) return undefined
    const batch = new ClaimBatch(this.#opsMax, this.#acks)
    const room =
      this.#mayClaim && !this.#hasJustEnqueued(batch)
        ? Math.min(this.#host.demand.count(batch.acks), this.#opsMax >> 1)
        : 0
    // A dispatcher in this process calls getRoom(), and adds direct offers before it returns.
    this.#room = room
    dispatcher?.assign()
    this.#room = undefined
    const direct = offers.takeDirect()
    batch.addClaims(direct.length > 0 ? direct : offers.written, room)
    this.#giveBack(direct.slice(batch.used.length))
    const { takers, free } = this.#host.demand.plan(batch.acks, batch.claims.length)
    const claims = this.#planClaims(batch, takers)
    const report = this.#createReport(batch, claims, free)
    const last = this.#report
    const isSame = report.held === last.held && free === last.free && report.slots === last.slots
    if (
      this.#isBackingOff ||
      (isSame && batch.acks.length + batch.used.length === 0 && !offers.needsReport)
    ) {
      if (direct.length > 0) dispatcher?.assign()
      return undefined
    }
    this.#acks.splice(0, batch.acks.length)
    return this.#send(batch, claims, report)
  }

  /**
   * A single handler must find an urgent item that it has just enqueued. The watch may not have
   * reported that yet, so the next claim waits for the acknowledgement.
   */
  #hasJustEnqueued({ acks }: ClaimBatch): boolean {
    const hasEnqueued = this.#hasEnqueued
    this.#hasEnqueued = false
    return hasEnqueued && acks.length > 0 && this.#host.demand.getSize().concurrency === 1
  }

  #createReport({ acks, used }: ClaimBatch, claims: readonly Claim[], free: number): WorkerReport {
    const { concurrency, prefetch } = this.#host.demand.getSize()
    const held = this.#host.claims.size - acks.length + claims.length
    const heldMs = Math.max(
      ...acks.map((ack) => (ack.consumer ? ack.heldMs : Number.POSITIVE_INFINITY)),
    )
    const trips = Math.max(AHEAD_MS, AHEAD_TRIPS * this.#roundTripMs) / (heldMs + this.#roundTripMs)
    let ahead = claims.length > 0 ? this.#report.ahead : 0
    if (acks.length > 0)
      ahead = Math.min(AHEAD_MAX, Math.floor(concurrency * Math.min(trips, AHEAD_TRIPS)))
    const mark = used.at(-1)?.mark ?? this.#report
    let { claimed = 0 } = this.#report
    for (const { item, attempt } of claims) {
      this.#itemKeep = item.record.terms?.keep ?? this.#itemKeep
      if (attempt.preparation !== 'end') claimed++
    }
    const { owner, service } = this.membership.identity
    return {
      owner,
      service,
      slots: Math.max(concurrency + prefetch, held + free),
      held,
      free,
      prefetch: prefetch || undefined,
      ahead: ahead || undefined,
      term: mark.term,
      used: mark.used,
      claimed,
      acked: this.counts.acked + acks.length,
      failed: this.counts.failed || undefined,
      keep: (this.keep ?? this.#itemKeep) && { ...this.#itemKeep, ...this.keep },
    }
  }

  #planClaims({ claims }: ClaimBatch, takers: readonly Taker<T>[]): PlannedClaim<T>[] {
    const { id: worker, keys, session, workerKey } = this.membership
    const nonce = worker.slice(0, 8) + workerKey.revision.toString(36)
    const claimant = { worker, nonce, sinceMs: session.client.clock.wall() }
    return claims.map(({ item }, i) => {
      const { consumer, mode } = takers[i] ?? {}
      const attempt = planAttempt(item, this.#host.rule.getAttemptsMax(item.record), mode, claimant)
      return { item, heldKey: keys.in('v2/held', item.id), attempt, consumer }
    })
  }

  async #send(
    batch: ClaimBatch,
    claims: readonly PlannedClaim<T>[],
    report: WorkerReport,
  ): Promise<void> {
    const { membership } = this
    const { workerKey, offers } = membership
    const { client } = membership.session
    const offerConditions = batch.claims[0]?.conditions ?? []
    const txn = { acks: batch.acks, claims, offerConditions, report }
    const beganMs = client.clock.now()
    offers.needsReport = false
    try {
      const kvs = await commitClaimTxn(membership, txn)
      if (kvs !== undefined) {
        this.#roundTripMs = client.clock.now() - beganMs
        this.#report = report
        offers.shift(batch.used)
        for (const ack of batch.acks) ack.resolve('done')
        const values = claims.map(({ item }) => readInlineValue(item.record) ?? kvs.shift()?.value)
        return this.#host.onClaimed(claims, values, workerKey.revision)
      }
      await this.#sortOutChanges(batch, txn)
    } catch (error) {
      this.#acks.unshift(...batch.acks)
      this.#onRejected(error, claims, batch.acks.length)
    }
    offers.needsReport = true
    this.#giveBack(batch.used)
  }

  /** Finds out which conditions of a batch have failed, so that the next does without them. */
  async #sortOutChanges(batch: ClaimBatch, failed: ClaimTxn): Promise<void> {
    const { keys, offers, session, signal } = this.membership
    const { acks, claims } = batch
    const { offer, items } = listConditions(keys, failed)
    const checks = [...items.map((one) => [one]), offer]
    const txn = session.client
      .txn()
      .then(...checks.map((conditions) => op.txn({ compare: conditions })))
    const { responses } = await commit({ client: session.client, signal }, () =>
      txn.commit(limitToSession(session)),
    )
    signal.throwIfAborted()
    const holds = responses.map(hasSucceeded)
    for (const [i, claim] of claims.entries()) claim.isOutdated = !holds[acks.length + i]
    for (const [i, ack] of acks.entries()) if (!holds[i]) ack.resolve('rejected')
    this.#acks.unshift(...acks.filter((_, i) => holds[i]))
    if (holds.at(-1)) return
    if (batch.used[0] === offers.written[0]) offers.end()
    // The dispatcher in this process is about to hear of the change.
    else if (batch.used[0]?.mark === undefined)
      await sleep(session.client.clock, REFUSED_RETRY_MS, signal)
  }

  #onRejected(error: unknown, claims: readonly PlannedClaim<T>[], ackCount: number): void {
    const { membership } = this
    const { isInDoubt } = membership.workerKey
    // An acknowledgement may also use the lease of its result.
    if (hasCode(error, 'lease-not-found') && ackCount === 0)
      membership.session.lose('expired', error)
    if (isInDoubt) {
      for (const { item, attempt } of claims)
        this.#host.claims.abandon(membership, item.id, attempt)
      membership.lose('expired')
    }
    if (!membership.alive) return void this.#endAcks('given-up')
    if (isTooLarge(error) && claims.length + ackCount > 1) {
      // The server has lower limits than the default, and does not say which.
      this.#opsMax = Math.max(2, Math.floor(0.7 * this.#opsMax))
      return
    }
    // Each is sent on its own. That only deletes, which even a full database allows.
    this.#endAcks('rejected')
    if (ackCount > 0) return
    this.#isBackingOff = true
    void this.#host.backOff(error).then(() => {
      this.#isBackingOff = false
      this.schedule()
    })
  }

  #giveBack(offered: readonly OfferedItem[]): void {
    for (const { item, mark, isOutdated } of offered)
      if (!mark && !isOutdated) this.membership.dispatcher?.giveBack(item)
  }
}

/** The acknowledgements and claims that fit into one transaction. */
class ClaimBatch {
  readonly acks: Ack[] = []
  /** The first offered items, and those of them that are to be claimed. */
  readonly used: OfferedItem[] = []
  readonly claims: OfferedItem[] = []
  #opsLeft: number
  #bytesLeft = BYTES_MAX

  /** Takes the first acknowledgements, and leaves room to claim their successors. */
  constructor(opsMax: number, waiting: readonly Ack[]) {
    this.#opsLeft = opsMax
    let reserved = 0
    for (const ack of waiting) {
      const { record } = ack.item
      const ops = ack.ops.length + (record.group === undefined ? 0 : 1)
      if (ack.consumer) reserved += countClaimOps(record)
      if (this.acks.length > 0 && (ops + reserved > this.#opsLeft || ack.bytes > this.#bytesLeft))
        break
      this.#opsLeft -= ops
      this.#bytesLeft -= ack.bytes
      this.acks.push(ack)
    }
  }

  /** Takes up to `count` of the first offered items. */
  addClaims(offered: readonly OfferedItem[], count: number): void {
    // A transaction must not write a key twice.
    const ids = new Set(this.acks.map(({ item }) => item.id))
    for (const one of offered) {
      if (!one.isOutdated) {
        const { id, record } = one.item
        this.#opsLeft -= countClaimOps(record)
        this.#bytesLeft -= record.bytes
        if (this.claims.length >= count || ids.has(id) || one.conditions !== offered[0]!.conditions)
          break
        if (ids.size > 0 && (this.#opsLeft < 0 || this.#bytesLeft < 0)) break
        ids.add(id)
        this.claims.push(one)
      }
      this.used.push(one)
    }
  }
}

function countClaimOps(record: ItemRecord): number {
  return hasInlineValue(record) ? 2 : 3
}
