/**
 * Deletes the oldest finished items or dead letters, by the option `keep`.
 *
 * Their keys are ordered by id, so finding the oldest takes a list. To keep the cost for each item
 * constant, that waits until there are a tenth too many, or a tenth of the age has passed.
 */

import { type Op, op } from '../../../client/index.js'
import { sleep } from '../../../client/internal.js'
import { compareStrings, SortedList } from '../../core/sorted-list.js'
import { KEPT_COUNT_MAX, type KeepOptions, type KeepRule } from '../store/keep.js'
import { toBatches, toRangeAfter } from '../store/key-batches.js'
import { getEnding } from '../store/keys.js'
import type { OutcomeRecord } from '../store/outcomes.js'
import { type DeadRecord, parseRecord } from '../store/records.js'
import { getFirstKeyValue } from '../store/responses.js'
import { isUnchanged, type StoredItem } from '../store/stored-item.js'
import type { DispatcherContext, Task } from './context.js'

const CHECK_MS = 1_000
/** Upper bound on the keys that are deleted after one list. */
const OLDEST_MAX = 20_000
const BATCH_KEYS = 32

type Version = Pick<StoredItem, 'key' | 'modRevision'>

/** Applies one rule to one folder. */
export class Retention {
  readonly #context: DispatcherContext
  readonly #folder: 'done' | 'dead'
  readonly #task: Task
  #rule: KeepRule | undefined
  /** When to look for expired keys, on the monotonic clock. */
  #expiryAtMs = 0

  constructor(context: DispatcherContext, folder: 'done' | 'dead') {
    this.#context = context
    this.#folder = folder
    this.#task = context.createTask(() => this.#check())
  }

  /** Called for each report of a worker, since items may have ended. */
  onReport(keep: KeepOptions): void {
    const rule = keep[this.#folder]
    if (rule === undefined) return
    this.#rule = rule
    this.request()
  }

  /** Applies the rule soon, if there is one. */
  request(): void {
    const rule = this.#rule
    if (rule === undefined) return
    if (rule.ageMs !== undefined)
      this.#expiryAtMs = Math.min(this.#expiryAtMs, this.#context.client.clock.now() + rule.ageMs)
    this.#task.request()
  }

  async #check(): Promise<number | undefined> {
    const { client, keys, signal } = this.#context
    const unlimited = Number.POSITIVE_INFINITY
    const {
      count: countMax = this.#folder === 'done' ? KEPT_COUNT_MAX : unlimited,
      ageMs = unlimited,
    } = this.#rule!
    const count = await this.#context.retry(() => client.kv.count(keys.all(this.#folder)))
    if (count > 1.1 * countMax || (ageMs < unlimited && client.clock.now() >= this.#expiryAtMs)) {
      const leftMs = await this.#trim(countMax, ageMs)
      this.#expiryAtMs = client.clock.now() + (leftMs && Math.max(leftMs, ageMs / 10))
      if (leftMs === 0) return 0
    }
    await sleep(client.clock, CHECK_MS, signal)
    return ageMs < unlimited && count > 0 ? this.#expiryAtMs - client.clock.now() : undefined
  }

  /** Returns the time until the oldest key that is left expires; 0 if more are to be deleted now. */
  async #trim(countMax: number, ageMs: number): Promise<number> {
    const context = this.#context
    const { oldest, count } = await this.#listOldest()
    let deletedCount = 0
    for (const batch of toBatches(oldest, BATCH_KEYS)) {
      const ops: Op[] = []
      let leftMs: number | undefined
      for (const [i, { result }] of (
        await context.commit(batch.map(({ key }) => op.get(key)))
      ).entries()) {
        const kv = getFirstKeyValue(result)
        const record = parseRecord<Partial<DeadRecord & OutcomeRecord>>(kv, [])
        if (record?.terms?.holdsGroup) continue
        const isPresent = record !== undefined && kv?.modRevision === batch[i]!.modRevision
        const keptMs = context.client.clock.wall() - (record?.endedMs ?? record?.diedMs ?? 0)
        if (isPresent && count - deletedCount <= countMax && keptMs < ageMs) {
          leftMs = Math.min(ageMs, ageMs - keptMs)
          break
        }
        deletedCount++
        ops.push(this.#createDeletion(batch[i]!))
      }
      await context.commit(ops)
      if (leftMs !== undefined) return leftMs
    }
    return count > oldest.length && deletedCount > 0 ? 0 : ageMs
  }

  #createDeletion(version: Version): Op {
    const success = [op.delete(version.key)]
    if (this.#folder === 'dead')
      success.push(op.delete(this.#context.keys.in('value', getEnding(version.key))))
    return op.txn({ compare: [isUnchanged(version)], success })
  }

  async #listOldest(): Promise<{ oldest: Version[]; count: number }> {
    const { client, keys } = this.#context
    const newestFirst = new SortedList<Version>(
      (a, b) => b.modRevision - a.modRevision || compareStrings(b.key, a.key),
    )
    let count = 0
    for (let after: string | undefined; ;) {
      const range = toRangeAfter(keys.all(this.#folder), after)
      const { kvs, more } = await this.#context.retry(() =>
        client.kv.getAll(range, { keysOnly: true, limit: 2_000 }),
      )
      for (const { keyString: key, modRevision } of kvs) {
        newestFirst.add({ key, modRevision })
        if (++count > OLDEST_MAX) newestFirst.delete(newestFirst.first!)
      }
      if (!more) return { oldest: newestFirst.toArray().reverse(), count }
      after = kvs.at(-1)!.keyString
    }
  }
}
