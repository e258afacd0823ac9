/**
 * Drops the messages that exceed a topic's retention: the publisher's own, or else the stored one.
 * Without either, it spares what a cursor has not acknowledged, within unread-limit.ts.
 *
 * A cleanup counts the messages and drops the excess. It covers all messages that were published
 * before the count. A publisher with more than `count / 20` uncovered messages runs a cleanup, so a
 * topic exceeds `count` by at most a twentieth per process.
 *
 * Publishers that share a topic try to claim a cleanup well before that limit. One succeeds, and
 * records the revision that it has covered. The others continue to publish.
 */

import { compare, type KeyValue, op } from '../../client/index.js'
import { hasCode, isTransient } from '../core/errors.js'
import { FailureReporter } from '../core/failure-reporter.js'
import { CallMerger } from '../core/merging/call-merger.js'
import { DEFAULT_RETENTION, formatRetention, type RetentionRule } from './retention.js'
import {
  type CleanupListing,
  type Floor,
  formatRevision,
  parsePublishedMs,
  parseRevision,
  type TopicStore,
} from './topic-store.js'
import { type CountSpare, countExpired, trim } from './trim.js'
import { findUnreadFloor, getUnreadBytesMax } from './unread-limit.js'

/** Upper bound on deletions per transaction, unless the cleanup has to keep up with all publishers. */
const BATCH_MAX = 100
/** Upper bound on transactions per cleanup. */
const ROUNDS_MAX = 50
/** Upper bound on the messages between two attempts to claim a cleanup. */
const CLAIM_INTERVAL_MAX = 100

/** Applies the retention of one publisher. */
export class Cleaner {
  /** Runs one cleanup for all publishers of a client that have the same topic and retention. */
  static readonly #cleanups = new CallMerger<Cleaner, Floor | undefined>((all) =>
    all[0]!.#clean([...new Set(all)]),
  )
  /** The same for the messages that the store has refused. */
  static readonly #trims = new CallMerger<() => Promise<boolean>, boolean>((all) => all[0]!())
  readonly #store: TopicStore
  readonly #ownRule: RetentionRule | undefined
  readonly #keys: ReturnType<TopicStore['cleanupKeys']>
  /** The publisher's own retention, or else the stored one as of the last cleanup. */
  #rule: RetentionRule
  #hasStoredRule = false
  /** The last measured length of a topic that keeps messages for a cursor; otherwise 0. */
  #unreadCount = 0
  /** What this publisher has added since that measurement. */
  #addedBytes = 0
  /** Revisions of this publisher's uncovered messages; at most one more than the limit. */
  #uncovered: number[] = []
  #publishesUntilDue = 0
  #lastDueMs = Number.NEGATIVE_INFINITY
  /** A claim fails if another one was made after this revision. */
  #claimRevision = 0
  /** Whether the last cleanup has left messages that must go. */
  #isBehind = false
  /** Whether the last cleanup found that other processes publish too. */
  #isShared = false
  /** The floor and the number of messages that the topic would have without other publishers. */
  #expected = { floorRevision: 0, count: 0 }
  #failureReporter: FailureReporter | undefined

  constructor(store: TopicStore, rule: RetentionRule | undefined) {
    this.#store = store
    this.#ownRule = rule
    this.#rule = rule ?? DEFAULT_RETENTION
    this.#keys = store.cleanupKeys(rule)
  }

  get #uncoveredMax(): number {
    return Math.floor(Math.max(this.#rule.count, this.#unreadCount) / 20)
  }

  get #isSizeDue(): boolean {
    return this.#unreadCount > 0 && this.#addedBytes > getUnreadBytesMax(this.#store.client) / 20
  }

  /** Records a published message. Returns whether {@link clean} is due. */
  recordMessage(revision: number, bytes: number): boolean {
    this.#addedBytes += bytes
    this.#expected.count++
    if (this.#uncovered.push(revision) > this.#uncoveredMax + 1) this.#uncovered.shift()
    const isAgeDue = this.#store.client.clock.now() - this.#lastDueMs >= this.#rule.ageMs / 10
    const isDue = isAgeDue || this.#isSizeDue || this.#isBehind
    // An earlier cleanup may have kept messages that are too old or too large by now.
    if (isDue) this.#claimRevision = revision
    return --this.#publishesUntilDue < 0 || isDue
  }

  /**
   * Runs a cleanup, or leaves it to another process. After a failure, the next
   * message makes it due again.
   *
   * @returns the floor, if it was read. Never rejects.
   */
  async clean(): Promise<Floor | undefined> {
    const { client } = this.#store
    this.#publishesUntilDue = this.#uncoveredMax
    this.#lastDueMs = client.clock.now()
    try {
      const floor = await Cleaner.#cleanups.add(client, this.#keys.claim, this)
      const room = this.#uncoveredMax - this.#uncovered.length
      const interval = Math.min(Math.floor(this.#uncoveredMax / 4), CLAIM_INTERVAL_MAX)
      this.#publishesUntilDue = this.#isShared ? Math.min(room, interval) : room
      return floor
    } catch (error) {
      this.#publishesUntilDue = 0
      this.#reportFailure(error)
      return undefined
    }
  }

  /**
   * Drops what the topic has given up since the store began to refuse its messages. Returns whether
   * there was any. Never rejects.
   *
   * @param isTooLarge whether the topic itself is the cause. Otherwise the call spares all that
   *   publishing would have left, and applies no retention that is shorter than the stored one.
   */
  makeRoom(isTooLarge: boolean): Promise<boolean> {
    const { client } = this.#store
    const countSpare: CountSpare = (listing) => {
      const count = (rule: RetentionRule | undefined) =>
        countExpired(listing, rule, client.clock.wall(), isTooLarge ? 1 : 1.05)
      const own = count(this.#ownRule ?? listing.retention)
      return isTooLarge ? own : Math.min(own, count(listing.retention))
    }
    const id = `${isTooLarge} ${this.#keys.claim}`
    return Cleaner.#trims.add(client, id, () => this.#trim(countSpare))
  }

  /** Drops the messages that only a deleted cursor has kept. Never rejects. */
  async dropUnneeded(): Promise<void> {
    if (this.#ownRule === undefined)
      await this.#trim((listing) => (listing.retention ? 0 : countExpired(listing, undefined, 0)))
  }

  #trim(countSpare: CountSpare): Promise<boolean> {
    return trim(this.#store, countSpare).catch((error: unknown) => {
      this.#reportFailure(error)
      return false
    })
  }

  #reportFailure(error: unknown): void {
    if (isTransient(error)) return
    const { client, name } = this.#store
    this.#failureReporter ??= new FailureReporter(client, `Dropping old messages of '${name}'`)
    this.#failureReporter.reportSingleFailure(error)
  }

  async #clean(all: readonly Cleaner[]): Promise<Floor | undefined> {
    const mayShare = this.#uncoveredMax > 0
    for (const one of all) one.#isBehind = false
    const hasRoom = () => all.every((one) => one.#uncovered.length <= one.#uncoveredMax)
    // After the store was replaced, these revisions may be higher than the current one.
    const newestRevision = Math.max(0, ...this.#uncovered)
    let listing = mayShare && this.#isShared ? undefined : await this.#listOwnShare(all)
    let isClaimed = false
    if (mayShare && (listing === undefined || this.#isShort(listing))) {
      isClaimed = await this.#claim(all)
      if (!isClaimed && hasRoom()) return listing?.floor
    }
    listing ??= await this.#listOwnShare(all)
    await this.#syncRule(all, listing.retention)
    const { batchMax } = this.#store
    const isLarge = isClaimed || listing.count > this.#rule.count + batchMax
    let unreadFloor: Promise<number> | undefined
    const findLimit = () => (unreadFloor ??= this.#findUnreadFloor(all, listing))
    const { floor, isDone } = await this.#drop(listing, isLarge ? batchMax : BATCH_MAX, findLimit)
    if (unreadFloor === undefined) for (const one of all) one.#unreadCount = 0
    this.#expected.floorRevision = floor.revision
    for (const one of all) one.#isBehind = !isDone
    if (!isDone) return floor
    for (const one of all) one.#cover(Math.max(listing.revision, newestRevision))
    if (isClaimed) await this.#recordCovered(listing.revision)
    return floor
  }

  /** Follows the stored retention, or stores this one: once, so that two do not take turns. */
  async #syncRule(all: readonly Cleaner[], stored: RetentionRule | undefined): Promise<void> {
    const [{ client, retentionKey }, own] = [this.#store, this.#ownRule]
    const isNew = all.some((one) => !one.#hasStoredRule)
    if (own && (!stored || (isNew && formatRetention(own) !== formatRetention(stored))))
      await client
        .txn()
        .then(op.put(retentionKey, formatRetention(own)))
        .commit()
        .catch((error: unknown) => {
          // The cleanup must go on, since it makes room.
          if (!hasCode(error, 'no-space')) throw error
        })
    for (const one of all) {
      one.#rule = own ?? stored ?? DEFAULT_RETENTION
      one.#hasStoredRule = true
    }
  }

  /** Returns the revision up to which unread messages must go. Measures after a twentieth of growth. */
  async #findUnreadFloor(all: readonly Cleaner[], { count }: CleanupListing): Promise<number> {
    const hasGrown = count > 1.05 * this.#unreadCount || all.some((one) => one.#isSizeDue)
    if (!hasGrown) return 0
    const { revision, keptCount } = await findUnreadFloor(this.#store)
    for (const one of all) {
      one.#unreadCount = keptCount > DEFAULT_RETENTION.count ? keptCount : 0
      one.#addedBytes = 0
    }
    return revision
  }

  /** Whether the topic has no retention, and a cursor has not acknowledged this message. */
  #isUnread({ retention, ackedRevision }: CleanupListing, message: KeyValue | undefined): boolean {
    return !(this.#ownRule ?? retention) && (message?.createRevision ?? 0) > ackedRevision
  }

  /** Lists about as many old messages as these publishers have added, and detects other ones. */
  async #listOwnShare(all: readonly Cleaner[]): Promise<CleanupListing> {
    const own = all.reduce((sum, one) => sum + one.#uncovered.length, 0)
    const listing = await this.#store.listForCleanup(Math.min(own + 1, BATCH_MAX))
    const { floorRevision, count } = this.#expected
    // The count may include own messages whose responses have not arrived.
    this.#isShared = listing.floor.revision !== floorRevision || listing.count > count + own / 2
    this.#expected = { floorRevision: listing.floor.revision, count: listing.count }
    return listing
  }

  /** Whether more messages may have to go than are listed. */
  #isShort(listing: CleanupListing): boolean {
    const { count, kvs, retention = DEFAULT_RETENTION } = listing
    const excess = count - (this.#ownRule ?? retention).count
    return excess > kvs.length && !this.#isUnread(listing, kvs.at(-1))
  }

  /** Claims a cleanup, unless another process has done so since the last attempt. */
  async #claim(all: readonly Cleaner[]): Promise<boolean> {
    const { claim, covered } = this.#keys
    const since = all.reduce((newest, one) => Math.max(newest, one.#claimRevision), 0)
    const result = await this.#store.client
      .txn()
      .if(compare(claim).modRevision('<', since + 1))
      .then(op.put(claim, ''))
      .else(op.get(covered))
      .commit()
    for (const one of all) one.#claimRevision = result.revision
    if (result.succeeded) return true
    for (const one of all) one.#cover(parseRevision(result.responses[0].kvs[0]))
    return false
  }

  #cover(revision: number): void {
    this.#uncovered = this.#uncovered.filter((one) => one > revision)
  }

  /** Stores the revision for other publishers, unless a later cleanup has finished first. */
  async #recordCovered(revision: number): Promise<void> {
    const [key, value] = [this.#keys.covered, formatRevision(revision)]
    await this.#store.client
      .txn()
      .if(compare(key).modRevision('>', revision), compare(key).value('>', value))
      .else(op.put(key, value))
      .commit()
  }

  /** Drops old messages, and the excess as of the first listing. Later messages do not add to it. */
  async #drop(
    first: CleanupListing,
    batchMax: number,
    findLimit: () => Promise<number>,
  ): Promise<{ floor: Floor; isDone: boolean }> {
    const [store, { count: countMax, ageMs }] = [this.#store, this.#rule]
    const oldestMs = store.client.clock.wall() - ageMs
    const isOld = (key: string) => parsePublishedMs(key) < oldestMs
    let left = first.count - countMax
    let floor = first.floor
    for (let round = 0; round < ROUNDS_MAX; round++) {
      const limit = left > 0 ? Math.min(left, batchMax) : batchMax
      const isListed = round === 0 && (first.kvs.length >= batchMax || !this.#isShort(first))
      const listing = isListed ? first : await store.listForCleanup(limit)
      const { kvs, count } = listing
      let dropped = takeWhile(kvs, (kv, i) => i < count - countMax || isOld(kv.keyString))
      if (this.#isUnread(listing, dropped.at(-1))) {
        const upTo = Math.max(listing.ackedRevision, await findLimit())
        dropped = takeWhile(dropped, ({ createRevision }) => createRevision <= upTo)
      }
      const last = dropped.at(-1)
      if (last === undefined) return { floor: listing.floor, isDone: true }
      floor = await store.drop(dropped, listing)
      if (floor.revision < last.createRevision) continue
      left -= dropped.length
      this.#expected.count -= dropped.length
      if (dropped.length < kvs.length || (left <= 0 && !isOld(last.keyString)))
        return { floor, isDone: true }
    }
    return { floor, isDone: false }
  }
}

function takeWhile<T>(all: readonly T[], passes: (one: T, index: number) => boolean): readonly T[] {
  const end = all.findIndex((one, i) => !passes(one, i))
  return end < 0 ? all : all.slice(0, end)
}
