/**
 * The workers as the dispatcher knows them, and the items on offer to each.
 *
 * Invariant: at every revision, a worker holds at most `report.held + offered.length` items. An item
 * leaves `offered` only with a report that covers it, or once the key of the offer has been deleted.
 */

import { type KeyValue, op } from '../../../client/index.js'
import { isTooLarge } from '../store/guarded.js'
import { encodeOffer, parseWorkerReport, type WorkerReport } from '../store/messages.js'
import { SequencedKey } from '../store/sequenced-key.js'
import type { StoredItem } from '../store/stored-item.js'
import type { DispatcherContext, Task } from './context.js'
import { countClaims, type OpenOffer, type RateLog } from './rate-log.js'
import type { ReadyItems } from './ready-items.js'

/** A recall takes two operations, and servers allow 128. */
const WORKERS_PER_TXN = 60
/** Offers contain whole records, which saves the workers a read but makes the request large. */
const ITEMS_PER_TXN = 400

/** A worker. */
export class KnownWorker {
  readonly id: string
  report: WorkerReport = { owner: '', slots: 0, held: 0, free: 0 }
  reportRevision = 0
  /** In order. The first {@link sentCount} have been written. */
  readonly offered: StoredItem[] = []
  sentCount = 0
  /** Number of the item before the first; see `Offer.first`. */
  used = 0
  /** When it last took an item, or got one after it had none, on the monotonic clock. */
  progressMs = 0
  /** Factor on the time that it may take. Doubles when that was not enough. */
  patience = 1
  /** Why its offer is being deleted. */
  recall: 'slow' | 'outdated' | undefined
  /** It gets nothing until it has reported after this revision. */
  silentRevision = 0

  constructor(id: string) {
    this.id = id
  }

  /** Whether it has ignored an offer, and has not reported since. */
  get isSilent(): boolean {
    return this.reportRevision <= this.silentRevision
  }
}

/** Writes and recalls offers, one transaction at a time. */
export class Offers {
  /** The worker that has waited longest for an item comes first. */
  readonly workers = new Map<string, KnownWorker>()
  /** Number of items on offer. */
  count = 0
  /** Duration of recent writes, in milliseconds. */
  writeMs = 0
  readonly #context: DispatcherContext
  readonly #ready: ReadyItems
  readonly #rate: RateLog
  readonly #sequence: SequencedKey
  readonly #task: Task
  /** The workers whose key is to be written or deleted. */
  readonly #pending = new Set<KnownWorker>()
  /** Share of the usual size of a transaction. Halved if the server has lower limits. */
  #txnShare = 1

  constructor(context: DispatcherContext, ready: ReadyItems, rate: RateLog) {
    const { session, keys, role, signal } = context
    this.#context = context
    this.#ready = ready
    this.#rate = rate
    this.#sequence = new SequencedKey(
      session,
      keys.in('offer', `term-${role.modRevision}`),
      role.lease,
      signal,
    )
    this.#task = context.createTask(() => this.#write())
  }

  /** Applies a worker's report, unless a later one is known. */
  onReport(id: string, report: WorkerReport, revision: number): void {
    const worker = this.workers.getOrInsertComputed(id, () => new KnownWorker(id))
    if (revision <= worker.reportRevision || this.#context.signal.aborted) return
    const { claimed = 0 } = worker.report
    worker.report = report
    worker.reportRevision = revision
    const count =
      report.term === this.#context.role.modRevision ? (report.used ?? 0) - worker.used : 0
    if (count <= 0) return
    this.#rate.add(countClaims([id, this.#shift(worker, count).length, claimed], report))
    worker.progressMs = this.#context.client.clock.now()
    worker.patience = Math.max(1, 0.9 * worker.patience)
  }

  /** Forgets a worker whose key was deleted. The watch has reported all of its claims. */
  onGone(id: string): void {
    const worker = this.workers.get(id)
    if (worker === undefined) return
    this.workers.delete(id)
    this.#takeBack(worker)
    if (worker.used > 0) this.recall(worker, 'outdated')
  }

  /** Adds an item to a worker's offer. */
  add(worker: KnownWorker, item: StoredItem): void {
    worker.offered.push(item)
    this.count++
    this.#pending.add(worker)
  }

  /** Ends a worker's offer. */
  recall(worker: KnownWorker, reason: 'slow' | 'outdated'): void {
    worker.recall ??= reason
    this.#pending.add(worker)
  }

  /** Ends all offers. */
  recallAll(): void {
    for (const worker of this.workers.values())
      if (worker.offered.length > 0) this.recall(worker, 'outdated')
  }

  /** Describes the offers that have items. */
  listOpen(): OpenOffer[] {
    return [...this.workers.values()]
      .filter(({ offered }) => offered.length > 0)
      .map(({ id, offered, report }) => [id, offered.length, report.claimed ?? 0])
  }

  /** Writes what has changed. */
  flush(): void {
    if (this.#needsWrite) this.#task.request()
  }

  get #needsWrite(): boolean {
    return this.#pending.size > 0 || (this.#rate.isStoreOutdated && this.count === 0)
  }

  #shift(worker: KnownWorker, countMax: number): StoredItem[] {
    const items = worker.offered.splice(0, countMax)
    worker.used += items.length
    worker.sentCount = Math.max(0, worker.sentCount - items.length)
    this.count -= items.length
    return items
  }

  #takeBack(worker: KnownWorker): void {
    for (const item of this.#shift(worker, worker.offered.length)) this.#ready.add(item)
  }

  async #write(): Promise<undefined> {
    if (!this.#needsWrite) return
    const { client, keys, guard } = this.#context
    const { writes, served, recalled } = this.#planWrite()
    const reads = recalled.map(({ id }) => keys.in('status/worker', id))
    const beganMs = client.clock.now()
    try {
      const kvs = await this.#sequence.commit({ value: {}, conditions: [guard], writes, reads })
      if (kvs === undefined) return void this.#context.end()
      for (const [i, worker] of recalled.entries()) this.#finishRecall(worker, kvs[i])
    } catch (error) {
      if (!isTooLarge(error) || this.#txnShare * ITEMS_PER_TXN <= 1) throw error
      this.#txnShare /= 2
      for (const worker of served) this.recall(worker, 'outdated')
    }
    this.writeMs = Math.max(client.clock.now() - beganMs, 0.8 * this.writeMs)
  }

  #planWrite() {
    const { client, keys, role, limitsRevision } = this.#context
    const writes = this.#rate.createWriteOps(() => this.listOpen())
    const served: KnownWorker[] = []
    let itemsLeft = Math.ceil(this.#txnShare * ITEMS_PER_TXN)
    for (const worker of this.#pending) {
      if (itemsLeft === 0 || served.length >= this.#txnShare * WORKERS_PER_TXN) break
      served.push(worker)
      const key = keys.in('offer', worker.id)
      if (worker.recall) {
        writes.push(op.delete(key))
        continue
      }
      const { offered, sentCount, used } = worker
      const items = offered.slice(sentCount, sentCount + itemsLeft)
      const offer = { term: role.modRevision, first: used + sentCount + 1, limitsRevision, items }
      writes.push(op.put(key, encodeOffer(keys, offer), { lease: role.lease }))
      if (sentCount === 0) worker.progressMs = client.clock.now()
      worker.sentCount += items.length
      itemsLeft -= items.length
      if (worker.sentCount === offered.length) this.#pending.delete(worker)
    }
    return { writes, served, recalled: served.filter(({ recall }) => recall) }
  }

  #finishRecall(worker: KnownWorker, kv: KeyValue | undefined): void {
    this.#pending.delete(worker)
    const report = parseWorkerReport(kv)
    // The watch will report its last claims, and that it is gone.
    if (report === undefined || !this.workers.has(worker.id)) return
    this.onReport(worker.id, report, kv!.modRevision)
    // A worker reports when it sees the deletion, which shows that it runs.
    if (worker.recall === 'slow') worker.silentRevision = this.#sequence.revision
    worker.recall = undefined
    this.#takeBack(worker)
  }
}
