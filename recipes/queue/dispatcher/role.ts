/**
 * Elects the dispatcher among the workers of a queue.
 *
 * A second worker is the deputy. It takes over at once when the dispatcher leaves, and after a
 * second in which the dispatcher has not renewed its lease (stale-leases.ts). If both stop, the
 * deputy's short lease expires, and the next deputy takes over. The dispatcher's lease is longer, so
 * a stall costs no election unless another worker can do better.
 *
 * Only the deputy polls that lease, so fast failover costs the same for any number of workers.
 *
 * If most workers of a large queue die at once, a takeover can last until their leases end, and at
 * most a minute (../worker/role-watch.ts).
 */

import {
  type Compare,
  compare,
  type Keyspace,
  type KeyValue,
  type Op,
  op,
} from '../../../client/index.js'
import { applyJitter, ClientMap, sleep } from '../../../client/internal.js'
import { commit } from '../../core/commits/commit.js'
import { hasCode, isTransient } from '../../core/errors.js'
import { onAbort, waitForAbort } from '../../core/retry/abort.js'
import { BackOff } from '../../core/retry/back-off.js'
import { getQueueLeaseGroup } from '../../core/session/lease-groups.js'
import type { Session } from '../../core/session/session.js'
import { limitToSession } from '../store/guarded.js'
import type { QueueKeys } from '../store/keys.js'
import { getKeyValues } from '../store/responses.js'
import type { LocalWorker } from './assigner.js'
import { DispatcherContext } from './context.js'
import { Dispatcher } from './dispatcher.js'
import { RoleLease } from './role-lease.js'
import { StaleLeases } from './stale-leases.js'

/** As for a session by default, so that the key of a dead dispatcher goes with its other keys. */
const DISPATCHER_TTL_SECONDS = 10
/** The least that servers grant by default. */
const DEPUTY_TTL_SECONDS = 2
const DEPUTY_CHECK_MS = 400
/** Upper bound on the random time for which a worker leaves a vacant role to others. */
const HESITATION_MS = 200
const RETRY_MS = 100

/** The worker that takes part. */
export interface Candidate extends LocalWorker {
  readonly session: Session
  /** Holds while the worker's key exists. */
  readonly guard: Compare
  readonly signal: AbortSignal
  /** The server has rejected a request, which is retried. */
  onFailure(error: unknown): void
}

type RoleKey = 'control/dispatcher' | 'control/deputy'

/** What a client's queues in one lease group share. */
interface SharedLeases extends Readonly<Record<RoleKey, RoleLease>> {
  readonly others: StaleLeases
}

const sharedLeases = new ClientMap<SharedLeases>()

/** The part of one worker in the election. */
export class Role {
  /** Set while this worker has the role. */
  dispatcher: Dispatcher | undefined
  readonly #worker: Candidate
  readonly #client: Keyspace
  readonly #keys: QueueKeys
  readonly #leases: SharedLeases
  readonly #known = new Map<
    string,
    { readonly kv: KeyValue | undefined; readonly revision: number }
  >()
  /** Aborts when a role has changed, or the worker has ended. */
  #change = new AbortController()
  #context: DispatcherContext | undefined
  /** Whether the worker has yet to see a running dispatcher. */
  #isNewcomer = true

  constructor(keys: QueueKeys, worker: Candidate) {
    this.#worker = worker
    this.#client = worker.session.client
    this.#keys = keys
    const group = getQueueLeaseGroup(this.#client, keys.name)
    this.#leases = sharedLeases.get(this.#client, group) ?? {
      'control/dispatcher': new RoleLease(this.#client, DISPATCHER_TTL_SECONDS),
      'control/deputy': new RoleLease(this.#client, DEPUTY_TTL_SECONDS),
      others: new StaleLeases(this.#client),
    }
    sharedLeases.set(this.#client, group, this.#leases)
    onAbort(worker.signal, () => {
      this.#context?.end()
      this.#change.abort()
    })
  }

  /** Notes the keys under `control/` at a revision. */
  updateAll(kvs: readonly KeyValue[], revision: number): void {
    for (const key of [this.#keys.one('control/dispatcher'), this.#keys.one('control/deputy')])
      this.update(
        key,
        kvs.find(({ keyString }) => keyString === key),
        revision,
      )
  }

  /** Notes the state of a role's key at a revision, unless a later one is known. */
  update(key: string, kv: KeyValue | undefined, revision: number): void {
    if (revision <= (this.#known.get(key)?.revision ?? 0)) return
    this.#known.set(key, { kv, revision })
    if (this.#get('control/dispatcher')?.modRevision !== this.#context?.role.modRevision)
      this.#context?.end()
    this.#change.abort()
  }

  /** Takes part until the worker ends. Never rejects. */
  async run(): Promise<void> {
    const { signal } = this.#worker
    const backOff = new BackOff(this.#client, signal)
    while (!signal.aborted && !this.#client.closed) {
      try {
        await this.#step()
      } catch (error) {
        const isExpected =
          isTransient(error) || hasCode(error, 'compacted') || hasCode(error, 'lease-not-found')
        if (!isExpected && !signal.aborted) this.#worker.onFailure(error)
        // Others must not wait for a dispatcher that keeps failing.
        if (!signal.aborted) void this.#resign()
        // A handler that blocks the event loop can let a lease expire. The next renewal replaces it.
        await (hasCode(error, 'lease-not-found')
          ? sleep(this.#client.clock, RETRY_MS, signal)
          : backOff.wait(RETRY_MS))
      }
    }
  }

  /** Returns the operations that give up this worker's roles. */
  createResignOps(): Op[] {
    return [
      this.#createResignOp('control/dispatcher', op.delete(this.#keys.all('offer'))),
      this.#createResignOp('control/deputy'),
    ]
  }

  /** Stops renewing the leases. @param hasResigned false if they may still have this worker's keys. */
  async releaseLease(hasResigned: boolean): Promise<void> {
    const leases = [this.#leases['control/dispatcher'], this.#leases['control/deputy']]
    await Promise.all(leases.flatMap((one) => [hasResigned || one.discard(), one.release(this)]))
  }

  async #resign(): Promise<void> {
    const role = this.#get('control/dispatcher')
    if (role?.text() !== this.#worker.id) return
    const txn = this.#client.txn().if(compare(role.key).modRevision('=', role.modRevision))
    await txn
      .then(...this.createResignOps())
      .commit()
      .catch(() => {})
  }

  #createResignOp(role: RoleKey, ...more: Op[]): Op {
    const key = this.#keys.one(role)
    return op.txn({
      compare: [compare(key).value('=', this.#worker.id)],
      success: [op.delete(key), ...more],
    })
  }

  #get(role: RoleKey): KeyValue | undefined {
    return this.#known.get(this.#keys.one(role))?.kv
  }

  async #step(): Promise<void> {
    const [client, { id }] = [this.#client, this.#worker]
    const [holder, deputy] = [this.#get('control/dispatcher'), this.#get('control/deputy')]
    this.#change = new AbortController()
    const { signal } = this.#change
    if (holder?.text() === id)
      return holder.modRevision === this.#context?.role.modRevision
        ? this.#take('control/dispatcher', holder)
        : this.#dispatch(holder)
    if (deputy?.text() === id) {
      if (holder === undefined) return this.#take('control/dispatcher', holder)
      const isStale = await this.#leases.others.isStale(holder.lease)
      if (signal.aborted) return
      if (isStale) return this.#take('control/dispatcher', holder)
      this.#isNewcomer = false
      void this.#leases['control/dispatcher'].release(this)
      return sleep(client.clock, DEPUTY_CHECK_MS, signal)
    }
    // A deputy on the dispatcher's own client would stall with it.
    if (holder && (deputy || holder.lease === this.#leases['control/dispatcher'].id)) {
      this.#isNewcomer = false
      void this.releaseLease(true)
      return deputy ? waitForAbort(signal) : sleep(client.clock, DEPUTY_CHECK_MS, signal)
    }
    if (!this.#isNewcomer && (holder ?? deputy))
      await sleep(client.clock, applyJitter(HESITATION_MS, 'full', client.random), signal)
    if (!signal.aborted)
      await this.#take(holder ? 'control/deputy' : 'control/dispatcher', undefined)
  }

  /** Takes a role if its key is as given. */
  async #take(role: RoleKey, from: KeyValue | undefined): Promise<void> {
    const [keys, { id, guard, session, signal }] = [this.#keys, this.#worker]
    const lease = await this.#leases[role].acquire(this)
    if (signal.aborted) return
    const txn = this.#client
      .txn()
      .if(guard, compare(keys.one(role)).modRevision('=', from?.modRevision ?? 0))
    if (role === 'control/dispatcher')
      txn.then(op.delete(keys.all('offer')), this.#createResignOp('control/deputy'))
    const read = op.get(keys.all('control'))
    txn.then(op.put(keys.one(role), id, { lease }), read).else(read)
    const { responses, revision } = await commit({ client: this.#client, signal }, () =>
      txn.commit(limitToSession(session)),
    )
    this.updateAll(getKeyValues(responses.at(-1)), revision)
    // The worker's key is gone, which its watch is about to report.
    if (this.#get(role)?.modRevision === from?.modRevision)
      await sleep(this.#client.clock, RETRY_MS, signal)
  }

  async #dispatch(role: KeyValue): Promise<void> {
    const context = new DispatcherContext(this.#worker.session, this.#keys, role)
    this.#context = context
    void this.#leases['control/deputy'].release(this)
    try {
      this.dispatcher = await Dispatcher.start(context, this.#worker, this.#isNewcomer)
      await waitForAbort(context.signal)
    } catch (error) {
      context.end(error)
    }
    this.dispatcher = undefined
    this.#isNewcomer = false
    if (context.signal.reason !== null) throw context.signal.reason
  }
}
