/**
 * Applies changes to items that are found by their ids, each exactly once.
 *
 * A change reads the item's keys, and then writes on the condition that they are unchanged. It also
 * puts a receipt, which shows after a lost response that the change was applied. If the database is
 * full, it does without, so that items can still be removed.
 */

import { type Keyspace, op } from '../../../client/index.js'
import { type LeasePool, withKeyedLock } from '../../../client/internal.js'
import { hasCode, isOutcomeUnknown } from '../../core/errors.js'
import { type FairnessParts, NO_PARTS } from '../../core/fairness/fair-access.js'
import { isNoRoom, markBacklog } from '../../core/no-room.js'
import { limitCall, type WaitOptions } from '../../core/waiting/limits.js'
import { runWait, type WaitContext } from '../../core/waiting/wait-context.js'
import { explainFullStore } from '../errors.js'
import { locateForChange } from '../lookup/cancelled-items.js'
import { guardLocated } from '../lookup/changes.js'
import { createKeyReader, type KeyReader, type Located } from '../lookup/locate.js'
import { createDoubtError, retryRequest } from '../store/guarded.js'
import type { KeepOptions } from '../store/keep.js'
import type { QueueKeys } from '../store/keys.js'
import type { InsertTarget } from '../store/marker-lease.js'
import { createGroupArrivals, createGroupDepartures } from '../store/moves.js'
import { getResultLeases } from '../store/outcomes.js'
import { createNonce, encodeRecord } from '../store/records.js'
import { hasSucceeded } from '../store/responses.js'
import type { ChangeContext, ItemWrites } from './item-actions.js'
import { ItemTurn } from './item-turn.js'

/** Returns the writes that change an item, or undefined to leave it as it is. */
export type Change = (found: Located, context: ChangeContext) => ItemWrites | undefined

/** Options for {@link ItemChanger.change}. */
interface ChangeOptions {
  /** Size of the new value. Only one that is larger than the old needs room. Default: 0. */
  readonly valueBytes?: number
  /** Only for a single id. Default: a change that loses to another is retried at once. */
  readonly turn?: ItemTurn
  /** A cheaper lookup of all ids for the first attempt, if the caller knows where they were. */
  readonly locateFirst?: (reader: KeyReader) => Promise<Located[]>
}

/** An item needs a nested transaction, and two more for its group. Servers allow 128 operations. */
const TXN_OPS_MAX = 104

/** Changes the items of one queue. */
export class ItemChanger {
  readonly client: Keyspace
  readonly keys: QueueKeys
  readonly keep: KeepOptions | undefined
  readonly #markers: LeasePool

  constructor({ client, keys, keep, markers }: InsertTarget) {
    this.keep = keep
    this.client = client
    this.keys = keys
    this.#markers = markers
  }

  /** Runs calls for one id in the order in which this client makes them. */
  runInOrder<T>(
    id: string,
    options: WaitOptions,
    run: (waiting: WaitContext) => Promise<T>,
  ): Promise<T> {
    const info = { label: `the change of the item ${id} in the queue '${this.keys.name}'` }
    return runWait(this.client, info, limitCall(this.client, options), (waiting) =>
      withKeyedLock(waiting, this.keys.in('at', id), () => run(waiting)),
    )
  }

  /** Changes one item. Returns whether there was anything to change. */
  changeOne(id: string, options: WaitOptions, change: Change, valueBytes = 0): Promise<boolean> {
    return this.runInOrder(id, options, async (waiting) => {
      using turn = new ItemTurn(waiting, this.keys, id)
      return (await this.change([id], waiting, change, { valueBytes, turn })) > 0
    })
  }

  /** Changes up to 100 items, each on its own. Returns how many it has changed. */
  async change(
    ids: readonly string[],
    waiting: WaitContext,
    change: Change,
    { valueBytes = 0, turn, locateFirst }: ChangeOptions = {},
  ): Promise<number> {
    const [{ client, keys }, { signal }] = [this, waiting]
    const nonce = createNonce(client)
    const results = getResultLeases(client, keys)
    const dryRun = { client, keys, lease: undefined, resultLease: undefined, place: 0 }
    let [pending, count, inDoubt, isFull] = [ids, 0, false, false]
    const changePending = async () => {
      const listReceipt = (id: string) => [keys.receipt(id, nonce)]
      const locate = locateFirst
      locateFirst = undefined
      const all = await (locate?.(createKeyReader(client, { signal })) ??
        locateForChange(this, pending, listReceipt, { signal }))
      const unchanged = all.filter(({ more: [receipt] }) => receipt === undefined)
      const first = unchanged.findIndex((one) => change(one, dryRun) !== undefined)
      const found = first < 0 ? [] : unchanged.slice(first)
      count += all.length - unchanged.length
      pending = found.map(({ id }) => id)
      if (pending.length === 0) return
      const getLease = (pool: LeasePool) =>
        isFull ? undefined : waiting.race(pool.get(2 * pending.length), 0)
      const lease = await getLease(this.#markers)
      const resultLease = found.some(({ item }) => item?.record.terms?.keepsResult)
        ? await getLease(results)
        : undefined
      const context = { ...dryRun, lease, resultLease }
      const send = (parts: FairnessParts) => commit(found, context, parts)
      await (turn ? turn.commit(send) : send(NO_PARTS))
    }
    const grows = ({ item, letter }: Located) => valueBytes > ((item?.record ?? letter)?.bytes ?? 0)
    const commit = async (found: Located[], context: ChangeContext, parts: FairnessParts) => {
      const { txn, sent, unsent } = this.#createTxn(found, change, nonce, context, parts)
      if (found.some(grows)) markBacklog(txn, keys.backlog)
      const { responses } = await txn.commit({ signal }).catch((error: unknown) => {
        inDoubt ||= isOutcomeUnknown(error) && !hasCode(error, 'no-space')
        throw error
      })
      const lost = sent.filter((_, i) => !hasSucceeded(responses[i]))
      count += sent.length - lost.length
      pending = [...lost, ...unsent].map(({ id }) => id)
      return { succeeded: pending.length === 0 }
    }
    const recover = (error: unknown) => {
      if (hasCode(error, 'lease-not-found'))
        for (const pool of [this.#markers, results]) pool.reset()
      else if (isNoRoom(error)) throw explainFullStore(error, keys.name)
      else if (hasCode(error, 'no-space') && !isFull) isFull = true
      else throw error
    }
    try {
      while (pending.length > 0) {
        if (turn) await turn.beginAttempt()
        await retryRequest(waiting, changePending).catch(recover)
      }
      return count
    } catch (error) {
      throw inDoubt ? createDoubtError('The change may have been applied', error) : error
    }
  }

  /** Creates a transaction for as many of the first items as fit. */
  #createTxn(
    found: readonly Located[],
    change: Change,
    nonce: string,
    context: ChangeContext,
    { conditions, writes }: FairnessParts,
  ) {
    const { keys, lease } = context
    const txn = this.client.txn()
    const [arrivals, departures] = [new Set<string | undefined>(), new Set<string | undefined>()]
    const outdated: Record<string, number> = {}
    const [sent, unsent]: [Located[], Located[]] = [[], []]
    for (const one of found) {
      const place = sent.length
      if (place + arrivals.size + departures.size >= TXN_OPS_MAX) {
        unsent.push(one)
        continue
      }
      const changed = change(one, { ...context, place })
      if (changed === undefined) continue
      const { ops, arrival, departure } = changed
      sent.push(one)
      const receipts = lease ? [op.put(keys.receipt(one.id, nonce), '', { lease })] : []
      const compare = [...guardLocated(keys, one), ...conditions]
      txn.then(op.txn({ compare, success: [...ops, ...receipts, ...writes] }))
      arrivals.add(arrival)
      departures.add(departure)
      // Either this change moves or rewrites the item, or another has.
      if (one.item && ['ready', 'turn', 'later'].includes(one.item.folder))
        outdated[one.item.key.slice(keys.name.length)] = one.item.modRevision
    }
    txn.then(...createGroupArrivals(keys, [...arrivals]))
    txn.then(...createGroupDepartures(keys, [...departures.difference(arrivals)]))
    if (lease && sent.some(({ item, holder }) => item && !holder))
      txn.then(op.put(keys.one('status/removed'), encodeRecord(outdated), { lease }))
    return { txn, sent, unsent }
  }
}
