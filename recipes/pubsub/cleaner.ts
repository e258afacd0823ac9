/**
 * Drops the messages that exceed a topic's retention.
 *
 * A cleanup counts the messages and drops the excess. It covers all messages that were published
 * before the count. A publisher with more than `count / 20` uncovered messages runs a cleanup, so a
 * topic exceeds `count` by at most a twentieth per process.
 *
 * Publishers that share a topic try to claim a cleanup well before that limit. One succeeds, and
 * records the revision that it has covered. The others continue to publish.
 */

import { compare, op } from '../../client/index.js'
import { isTransient } from '../core/errors.js'
import { FailureReporter } from '../core/failure-reporter.js'
import { CallMerger } from '../core/merging/call-merger.js'
import {
  type Floor,
  formatRevision,
  type Listing,
  parsePublishedMs,
  parseRevision,
  type TopicStore,
} from './topic-store.js'

/** Upper bound on deletions per transaction, in a cleanup that was not claimed. */
const BATCH_MAX = 100
/** The same in a claimed cleanup, which has to keep up with all publishers. */
const CLAIMED_BATCH_MAX = 1_000
/** With a longer name, the keys of a claimed batch may not fit into a request. */
const NAME_BYTES_MAX = 512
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
  readonly #store: TopicStore
  readonly #countMax: number
  readonly #ageMsMax: number
  readonly #uncoveredMax: number
  readonly #keys: ReturnType<TopicStore['cleanupKeys']>
  /** Revisions of this publisher's uncovered messages; at most one more than the limit. */
  #uncovered: number[] = []
  #publishesUntilDue = 0
  #lastDueMs = Number.NEGATIVE_INFINITY
  /** A claim fails if another one was made after this revision. */
  #claimRevision = 0
  /** Whether the next cleanup must not be left to another process. */
  #isUrgent = false
  /** Whether the last cleanup found that other processes publish too. */
  #isShared = false
  /** The floor and the number of messages that the topic would have without other publishers. */
  #expected = { floorRevision: 0, count: 0 }
  #failureReporter: FailureReporter | undefined

  constructor(store: TopicStore, count: number, ageMs: number) {
    this.#store = store
    this.#countMax = count
    this.#ageMsMax = ageMs
    this.#uncoveredMax = Math.floor(count / 20)
    this.#keys = store.cleanupKeys(count, ageMs)
  }

  /** Records a published message. Returns whether {@link clean} is due. */
  recordMessage(revision: number): boolean {
    this.#expected.count++
    if (this.#uncovered.push(revision) > this.#uncoveredMax + 1) this.#uncovered.shift()
    const isAgeDue = this.#store.client.clock.now() - this.#lastDueMs >= this.#ageMsMax / 10
    // An earlier cleanup may have kept messages that are too old by now.
    if (isAgeDue) this.#claimRevision = revision
    return --this.#publishesUntilDue < 0 || isAgeDue
  }

  /**
   * Runs a cleanup or, unless it is urgent, leaves it to another process. After a failure, the next
   * message makes it due again.
   *
   * @returns the floor, if it was read. Never rejects.
   */
  async clean(isUrgent: boolean): Promise<Floor | undefined> {
    const { client, name } = this.#store
    this.#isUrgent ||= isUrgent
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
      if (isTransient(error)) return undefined
      this.#failureReporter ??= new FailureReporter(client, `Dropping old messages of '${name}'`)
      this.#failureReporter.reportSingleFailure(error)
      return undefined
    }
  }

  async #clean(all: readonly Cleaner[]): Promise<Floor | undefined> {
    const mayShare = this.#uncoveredMax > 0 && !all.some((one) => one.#isUrgent)
    for (const one of all) one.#isUrgent = false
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
    const isLarge = isClaimed && Buffer.byteLength(this.#store.name) <= NAME_BYTES_MAX
    const { floor, isDone } = await this.#drop(listing, isLarge ? CLAIMED_BATCH_MAX : BATCH_MAX)
    this.#expected.floorRevision = floor.revision
    if (!isDone) return floor
    for (const one of all) one.#cover(Math.max(listing.revision, newestRevision))
    if (isClaimed) await this.#recordCovered(listing.revision)
    return floor
  }

  /** Lists about as many old messages as these publishers have added, and detects other ones. */
  async #listOwnShare(all: readonly Cleaner[]): Promise<Listing> {
    const own = all.reduce((sum, one) => sum + one.#uncovered.length, 0)
    const listing = await this.#store.list(Math.min(own + 1, BATCH_MAX), 0, {})
    const { floorRevision, count } = this.#expected
    // The count may include own messages whose responses have not arrived.
    this.#isShared = listing.floor.revision !== floorRevision || listing.count > count + own / 2
    this.#expected = { floorRevision: listing.floor.revision, count: listing.count }
    return listing
  }

  /** Whether more messages exceed the count than are listed. */
  #isShort({ count, kvs }: Listing): boolean {
    return count - this.#countMax > kvs.length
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
  async #drop(first: Listing, batchMax: number): Promise<{ floor: Floor; isDone: boolean }> {
    const store = this.#store
    const oldestMs = store.client.clock.wall() - this.#ageMsMax
    const isOld = (key: string) => parsePublishedMs(key) < oldestMs
    let left = first.count - this.#countMax
    let floor = first.floor
    for (let round = 0; round < ROUNDS_MAX; round++) {
      const limit = left > 0 ? Math.min(left, batchMax) : batchMax
      const isListed = round === 0 && first.kvs.length >= Math.min(left, batchMax)
      const listing = isListed ? first : await store.list(limit, 0, {})
      const { kvs, count } = listing
      const kept = kvs.findIndex((kv, i) => i >= count - this.#countMax && !isOld(kv.keyString))
      const dropped = kept < 0 ? kvs : kvs.slice(0, kept)
      const last = dropped.at(-1)
      if (last === undefined) return { floor: listing.floor, isDone: true }
      floor = await store.drop(dropped, listing.floor)
      if (floor.revision < last.createRevision) continue
      left -= dropped.length
      this.#expected.count -= dropped.length
      if (kept >= 0 || (left <= 0 && !isOld(last.keyString))) return { floor, isDone: true }
    }
    return { floor, isDone: false }
  }
}
