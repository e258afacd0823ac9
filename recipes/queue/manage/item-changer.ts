/**
 * Applies changes to items that are found by their ids, each exactly once.
 *
 * A change reads the item's keys, and then writes on the condition that they are unchanged. It also
 * puts a receipt, which shows after a lost response that the change was applied. If the database is
 * full, it does without, so that items can still be removed.
 */

import { type Keyspace, type Lease, type Op, op } from '../../../client/index.js'
import type { LeasePool } from '../../../client/internal.js'
import { hasCode, isOutcomeUnknown } from '../../core/errors.js'
import { isNoRoom, markBacklog } from '../../core/no-room.js'
import { withKeyedLock } from '../../core/waiting/keyed-lock.js'
import { runRequests } from '../../core/waiting/run-requests.js'
import type { WaitContext, WaitOptions } from '../../core/waiting/wait-context.js'
import { explainFullStore } from '../errors.js'
import { guardLocated } from '../lookup/changes.js'
import { createKeyReader, type Located, locateItems } from '../lookup/locate.js'
import { createDoubtError, retryRequest } from '../store/guarded.js'
import type { QueueKeys } from '../store/keys.js'
import type { InsertTarget } from '../store/marker-lease.js'
import { createGroupArrivals, createGroupDepartures } from '../store/moves.js'
import { getResultLeases } from '../store/outcomes.js'
import { createNonce, encodeRecord } from '../store/records.js'
import { hasSucceeded } from '../store/responses.js'

/** What a change can use. */
export interface ChangeContext {
  /** For markers; undefined if the database is full. */
  readonly lease: Lease | undefined
  /** For the result of an item that asks for one. */
  readonly resultLease: Lease | undefined
  /** Order among the changes of one transaction. */
  readonly place: number
}

/** The writes for one item. */
export interface ItemWrites {
  readonly ops: readonly Op[]
  /** The group that gets a waiting item, and the one that loses an active item. */
  readonly arrival?: string | undefined
  readonly departure?: string | undefined
}

/** Returns the writes that change an item, or undefined to leave it as it is. */
export type Change = (found: Located, context: ChangeContext) => ItemWrites | undefined

const DRY_RUN: ChangeContext = { lease: undefined, resultLease: undefined, place: 0 }
/** An item needs a nested transaction, and two more for its group. Servers allow 128 operations. */
const TXN_OPS_MAX = 104

/** Changes the items of one queue. */
export class ItemChanger {
  readonly client: Keyspace
  readonly keys: QueueKeys
  readonly #markers: LeasePool

  constructor({ client, keys, markers }: InsertTarget) {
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
    return runRequests(this.client, info, options, (waiting) =>
      withKeyedLock(waiting, this.keys.in('at', id), () => run(waiting)),
    )
  }

  /** Changes one item. Returns whether there was anything to change. */
  async changeOne(
    id: string,
    options: WaitOptions,
    change: Change,
    valueBytes = 0,
  ): Promise<boolean> {
    return (
      (await this.runInOrder(id, options, (waiting) =>
        this.change([id], waiting, change, valueBytes),
      )) > 0
    )
  }

  /**
   * Changes up to 100 items, each on its own. Returns how many it has changed.
   *
   * @param valueBytes size of the new value. Only one that is larger than the old needs room.
   */
  async change(
    ids: readonly string[],
    waiting: WaitContext,
    change: Change,
    valueBytes = 0,
  ): Promise<number> {
    const [{ client, keys }, { signal }] = [this, waiting]
    const nonce = createNonce(client)
    const results = getResultLeases(client)
    let [pending, count, inDoubt, isFull] = [ids, 0, false, false]
    const changePending = async () => {
      const all = await locateItems(createKeyReader(client, { signal }), keys, pending, (id) => [
        keys.receipt(id, nonce),
      ])
      const unchanged = all.filter(({ more: [receipt] }) => receipt === undefined)
      const found = unchanged.filter((one) => change(one, DRY_RUN) !== undefined)
      count += all.length - unchanged.length
      pending = found.map(({ id }) => id)
      if (pending.length === 0) return
      const getLease = (pool: LeasePool) =>
        isFull ? undefined : waiting.race(pool.get(2 * pending.length), 0)
      const lease = await getLease(this.#markers)
      const resultLease = found.some(({ item }) => item?.record.terms?.keepsResult)
        ? await getLease(results)
        : undefined
      const { txn, sentCount } = this.#createTxn(found, change, nonce, { lease, resultLease })
      if (found.some(({ item }) => item && valueBytes > item.record.bytes))
        markBacklog(txn, keys.backlog)
      const { responses } = await txn.commit({ signal }).catch((error: unknown) => {
        inDoubt ||= isOutcomeUnknown(error) && !hasCode(error, 'no-space')
        throw error
      })
      pending = pending.filter((_, i) => i >= sentCount || !hasSucceeded(responses[i]))
      count += found.length - pending.length
    }
    const recover = (error: unknown) => {
      if (hasCode(error, 'lease-not-found'))
        for (const pool of [this.#markers, results]) pool.reset()
      else if (isNoRoom(error)) throw explainFullStore(error, keys.name)
      else if (hasCode(error, 'no-space') && !isFull) isFull = true
      else throw error
    }
    try {
      while (pending.length > 0) await retryRequest(waiting, changePending).catch(recover)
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
    leases: Omit<ChangeContext, 'place'>,
  ) {
    const [{ keys }, { lease }] = [this, leases]
    const txn = this.client.txn()
    const [arrivals, departures] = [new Set<string | undefined>(), new Set<string | undefined>()]
    const outdated: Record<string, number> = {}
    let place = 0
    for (; place < found.length && place + arrivals.size + departures.size < TXN_OPS_MAX; place++) {
      const one = found[place]!
      const { ops, arrival, departure } = change(one, { ...leases, place })!
      const receipts = lease ? [op.put(keys.receipt(one.id, nonce), '', { lease })] : []
      txn.then(op.txn({ compare: guardLocated(keys, one), success: [...ops, ...receipts] }))
      arrivals.add(arrival)
      departures.add(departure)
      // Either this change moves or rewrites the item, or another has.
      if (one.item && ['ready', 'turn', 'later'].includes(one.item.folder))
        outdated[one.item.key.slice(keys.name.length)] = one.item.modRevision
    }
    txn.then(...createGroupArrivals(keys, [...arrivals]))
    txn.then(
      ...createGroupDepartures(
        keys,
        [...departures].filter((group) => !arrivals.has(group)),
      ),
    )
    if (lease && Object.keys(outdated).length > 0)
      txn.then(op.put(keys.one('status/removed'), encodeRecord(outdated), { lease }))
    return { txn, sentCount: place }
  }
}
