/**
 * The one worker of a queue that follows its items, and offers them to all workers.
 *
 * It owns nothing, so it can be replaced at any time. If it is wrong, or two run at once, claims
 * fail, but no item is lost or held twice. A new term deletes all offers, and reads the rest again.
 */

import { type KeyValue, op, type WatchEvent } from '../../../client/index.js'
import { toRangeAfter } from '../store/key-batches.js'
import { getEnding } from '../store/keys.js'
import { parseWorkerReport } from '../store/messages.js'
import { parseRecord } from '../store/records.js'
import { getFirstKeyValue, getKeyValues } from '../store/responses.js'
import { compareItems, parseItem, type StoredItem } from '../store/stored-item.js'
import { watchAll } from '../store/watch-all.js'
import { Importer } from '../upgrade/importer.js'
import { shareSpareItems } from '../upgrade/spare-items.js'
import { Assigner, type LocalWorker } from './assigner.js'
import { DelayedItems } from './delayed-items.js'
import { GroupTurns } from './group-turns.js'
import { Offers } from './offers.js'
import { returnOrphans } from './orphans.js'
import { RateLog } from './rate-log.js'
import { ReadyItems } from './ready-items.js'
import { Retention } from './retention.js'
import type { Task, Term } from './term.js'
/** Connects the parts of one term. */
export class Dispatcher {
  readonly term: Term
  readonly #ready: ReadyItems
  readonly #delayed: DelayedItems
  readonly #groups: GroupTurns
  readonly #importer: Importer
  readonly #shareSpareItems: () => void
  readonly #offers: Offers
  readonly #assigner: Assigner
  readonly #orphans: Task
  readonly #retentions: readonly Retention[]
  #isOpen = false

  private constructor(term: Term, local: LocalWorker, rate: RateLog) {
    this.term = term
    this.#delayed = new DelayedItems(term)
    this.#groups = new GroupTurns(term)
    this.#importer = new Importer(term)
    this.#ready = new ReadyItems(term, (item) => {
      const { next } = this.#importer
      return this.#delayed.precedes(item) || (next !== undefined && compareItems(next, item) < 0)
    })
    this.#shareSpareItems = shareSpareItems(term, this.#ready, this.#importer)
    this.#offers = new Offers(term, this.#ready, rate)
    this.#assigner = new Assigner(term, local, this.#ready, this.#offers, rate)
    this.#orphans = term.createTask(() => returnOrphans(term, local.getBackoffMs))
    this.#retentions = [new Retention(term, 'done'), new Retention(term, 'dead')]
    term.onChange = () => this.assign()
  }

  /**
   * Reads the workers and limits, and runs until the term ends.
   *
   * @param isNewcomer whether the worker has just joined. It cannot know when others crashed, so
   *   their items are ready at once.
   */
  static async start(term: Term, local: LocalWorker, isNewcomer: boolean): Promise<Dispatcher> {
    const { client, keys } = term
    const reads = [keys.all('status/worker'), keys.one('status/limits'), keys.one('rate')]
    const txn = client.txn().then(...reads.map((one) => op.get(one)))
    const {
      responses: [workers, limits, rate],
      revision,
    } = await term.retry(() => txn.commit())
    term.revision = revision
    term.setLimits(getFirstKeyValue(limits))
    const dispatcher = new Dispatcher(term, local, new RateLog(term, getFirstKeyValue(rate)))
    for (const kv of getKeyValues(workers)) dispatcher.#onWorker(kv)
    term.run(dispatcher.#open(isNewcomer ? () => 0 : local.getBackoffMs))
    return dispatcher
  }

  /** Whether consumers of an older version run. */
  get hasReleasedConsumers(): boolean {
    return this.#importer.hasConsumers
  }

  /** Offers what can be offered now. */
  assign(): void {
    if (this.term.signal.aborted) return
    this.#delayed.update()
    if (!this.#isOpen) return
    this.#importer.want(this.#assigner.assign())
    this.#offers.flush()
    this.#shareSpareItems()
  }

  /** Takes back items that the local worker has not claimed. */
  giveBack(items: readonly StoredItem[]): void {
    for (const item of items) this.#ready.add(item)
  }

  async #open(getBackoffMs: LocalWorker['getBackoffMs']): Promise<void> {
    const { term } = this
    const { client, keys, revision, signal } = term
    const waiting = {
      ...toRangeAfter(keys.all('v2'), undefined),
      from: keys.all('v2/later').prefix,
    }
    term.run(
      watchAll(client, revision, signal, [
        [waiting, (events) => this.#onItems(events), 'no-delete'],
        [keys.all('status'), (events) => this.#onStatus(events)],
      ]),
    )
    this.#ready.peek()
    this.#delayed.update()
    this.#groups.request([])
    await Promise.all([returnOrphans(term, getBackoffMs), this.#importer.start()])
    this.#isOpen = true
    this.assign()
  }

  #onItems(events: readonly WatchEvent[]): void {
    for (const { kv } of events) {
      const item = parseItem(this.term.keys, kv)
      if (item !== undefined) (item.folder === 'later' ? this.#delayed : this.#ready).add(item)
    }
    this.term.revision = events.at(-1)?.kv.modRevision ?? this.term.revision
    this.assign()
  }

  #onStatus(events: readonly WatchEvent[]): void {
    const { keys } = this.term
    const groups: string[] = []
    for (const { type, kv } of events) {
      const key = kv.keyString
      if (key.startsWith(keys.all('status/worker').prefix)) this.#onWorker(kv)
      else if (key === keys.one('status/limits')) {
        this.term.setLimits(type === 'put' ? kv : undefined)
        this.#offers.recallAll()
      } else if (key === keys.one('status/removed')) this.#onRemoved(kv)
      else if (type === 'put') groups.push(getEnding(key))
    }
    if (groups.length > 0) this.#groups.request(groups)
    this.assign()
  }

  #onWorker(kv: KeyValue): void {
    const [id, report] = [getEnding(kv.keyString), parseWorkerReport(kv)]
    if (report === undefined) {
      this.#orphans.request()
      this.#offers.onGone(id)
      return
    }
    this.#offers.onReport(id, report, kv.modRevision)
    for (const retention of this.#retentions) retention.onReport(report)
  }

  #onRemoved(kv: KeyValue): void {
    const removed = parseRecord<Record<string, number>>(kv, []) ?? {}
    for (const [ending, revision] of Object.entries(removed))
      for (const items of [this.#ready, this.#delayed])
        items.delete(this.term.keys.name + ending, revision)
  }
}
