/**
 * A worker's place in a queue: its key, what it watches, and its part in the election.
 *
 * Its claims last as long as its key, which is on its session's lease. A worker that has lost
 * that key can neither claim nor settle an item. It may still return one that no other worker holds.
 *
 * One lease for all claims needs no renewal for each item, however long its handler runs. In
 * return, a handler that hangs in a live process keeps its item, unless `handlerTimeoutMs` is set.
 */

import { setMaxListeners } from 'node:events'
import { type Compare, compare, op, type WatchEvent } from '../../../client/index.js'
import { commit } from '../../core/commits/commit.js'
import { isTransient, type LossReason, LostError } from '../../core/errors.js'
import { keepWatching } from '../../core/retry/read-and-watch.js'
import type { Session } from '../../core/session/session.js'
import type { Dispatcher } from '../dispatcher/dispatcher.js'
import { Role } from '../dispatcher/role.js'
import { createClosedError } from '../errors.js'
import { limitToSession } from '../store/guarded.js'
import type { KeepOptions } from '../store/keep.js'
import type { QueueKeys } from '../store/keys.js'
import type { WorkerReport } from '../store/messages.js'
import { createNonce, type ItemRecord } from '../store/records.js'
import { getCount, getKeyValues } from '../store/responses.js'
import { SequencedKey } from '../store/sequenced-key.js'
import { watchAll } from '../store/watch-all.js'
import { OfferList } from './offer-list.js'
import { FEW_WORKERS_MAX, watchRoles } from './role-watch.js'

/** What a membership needs from its worker. */
export interface MembershipListener {
  /** Offers or the pause have changed. */
  onChange(): void
  /** The item with this id was cancelled. Undefined: any item may have been. */
  onCancelled(id: string | undefined): void
  onLost(error: LostError): void
  /** The server has rejected a request. */
  onFailure(error: unknown): void
  /** Returns how many items the worker would claim now. */
  getRoom(): number
  getBackoffMs(record: ItemRecord): number
  readonly keep: KeepOptions | undefined
  readonly service: string | undefined
}

/** One worker, from the creation of its key until it leaves or loses it. */
export class Membership {
  readonly id: string
  readonly session: Session
  /** The start of each report. */
  readonly identity: Pick<WorkerReport, 'owner' | 'service'>
  readonly keys: QueueKeys
  readonly key: string
  readonly workerKey: SequencedKey
  readonly offers: OfferList
  readonly signal: AbortSignal
  /** Holds while the key exists. */
  guard: Compare
  isPaused = false
  /** The last revision at which a running item may have been cancelled. */
  cancelledRevision = 0
  /** Whether the watches have started. */
  isReady = false
  readonly #listener: MembershipListener
  readonly #controller = new AbortController()
  readonly #stopListening: () => void
  #role: Role | undefined
  #leaving: Promise<void> | undefined
  /** Whether role-watch.ts follows the roles. */
  #isOneOfMany = false

  constructor(session: Session, keys: QueueKeys, listener: MembershipListener) {
    this.id = createNonce(session.client)
    this.session = session
    this.identity = { owner: session.owner, service: listener.service }
    this.keys = keys
    this.key = keys.in('status/worker', this.id)
    this.signal = this.#controller.signal
    setMaxListeners(0, this.signal)
    this.workerKey = new SequencedKey(session, this.key, session.id, this.signal)
    this.offers = new OfferList(keys)
    this.guard = compare(this.key).exists()
    this.#listener = listener
    this.#stopListening = session.onLost((error) => this.lose(error.reason, error))
  }

  get alive(): boolean {
    return this.session.alive && !this.signal.aborted
  }

  /** Set while this worker is the dispatcher. */
  get dispatcher(): Dispatcher | undefined {
    return this.#role?.dispatcher
  }

  /** Creates the key, and starts to watch. @param formerId of the membership that this one follows. */
  async join(formerId: string | undefined): Promise<void> {
    const [{ id, session, signal }, listener] = [this, this.#listener]
    const value: WorkerReport = { ...this.identity, slots: 0, held: 0, free: 0 }
    await this.workerKey.commit({ value })
    this.guard = compare(this.key).createRevision('=', this.workerKey.revision)
    const role = new Role(this.keys, {
      ...{ id, formerId, session, signal, guard: this.guard },
      isPaused: () => this.isPaused,
      getRoom: () => listener.getRoom() - this.offers.directCount,
      offer: (item, conditions) => {
        this.offers.addDirect(item, conditions)
        listener.onChange()
      },
      getBackoffMs: listener.getBackoffMs,
      keep: listener.keep,
      onFailure: listener.onFailure,
    })
    this.#role = role
    this.#keepWatching(() => this.#watch(role))
  }

  #keepWatching(pass: () => Promise<void>): void {
    const { client } = this.session
    void keepWatching(client, this.signal, pass, (error) => {
      if (!isTransient(error) || client.closed) this.#listener.onFailure(error)
      return true
    })
  }

  /** Ends the membership, and with it all claims. */
  lose(reason: LossReason, cause?: LostError): void {
    if (this.signal.aborted) return
    const error = cause ?? new LostError(`The worker of the queue '${this.keys.name}'`, reason)
    this.#controller.abort(error)
    this.#listener.onLost(error)
    void this.leave()
  }

  /** Deletes the key and gives up the roles. Never rejects. */
  leave(): Promise<void> {
    this.#leaving ??= this.#leave()
    return this.#leaving
  }

  async #leave(): Promise<void> {
    const { session, keys, dispatcher, alive } = this
    const { client } = session
    this.#controller.abort(createClosedError(keys.name))
    // The constructor may not have returned yet.
    await undefined
    this.#stopListening()
    if (alive && dispatcher) await dispatcher.storeRateLog()
    const deletions = [this.key, keys.in('offer', this.id)].map((key) => op.delete(key))
    const send = () =>
      client
        .txn()
        .then(...deletions, ...(this.#role?.createResignOps() ?? []))
        .commit(limitToSession(session))
    // After a lost session, the key stays while handlers retain it; see lease-drain.ts.
    const hasLeft = await commit({ client, signal: session.signal }, send).then(
      () => true,
      () => false,
    )
    await this.#role?.releaseLease(hasLeft)
  }

  async #watch(role: Role): Promise<void> {
    const [{ keys, signal, offers }, listener] = [this, this.#listener]
    const { client } = this.session
    const [paused, control] = [keys.one('live/paused'), keys.all('control')]
    const workers = op.get(keys.all('status/worker'), { countOnly: true })
    const txn = client.txn().if(this.guard).then(op.get(paused), op.get(control), workers)
    const { succeeded, responses, revision } = await txn.commit({
      ...limitToSession(this.session),
      signal,
    })
    if (!succeeded) return this.lose('deleted')
    role.updateAll(getKeyValues(responses[1]), revision)
    if (!this.isReady) {
      void role.run()
      this.#isOneOfMany = getCount(responses[2]) > FEW_WORKERS_MAX
      if (this.#isOneOfMany) this.#keepWatching(() => watchRoles(this, role))
    }
    this.isReady = true
    offers.end()
    this.#setPaused(getCount(responses[0]) > 0)
    this.#onCancelled(undefined, revision)
    const onOffers = (events: readonly WatchEvent[]) => {
      for (const event of events) offers.apply(event)
      listener.onChange()
    }
    const onControl = (events: readonly WatchEvent[]) => {
      for (const { type, kv } of events)
        if (kv.keyString !== keys.one('control/cancelled'))
          role.update(kv.keyString, type === 'put' ? kv : undefined, kv.modRevision)
        else if (type === 'put') this.#onCancelled(kv.text(), kv.modRevision)
    }
    await watchAll(client, revision, signal, [
      [keys.in('offer', this.id), onOffers],
      [this.#isOneOfMany ? keys.one('control/cancelled') : control, onControl],
      [paused, (events) => events.length > 0 && this.#setPaused(events.at(-1)!.type === 'put')],
      [this.key, (events) => events.length > 0 && this.lose('deleted'), 'no-put'],
    ])
  }

  #onCancelled(id: string | undefined, revision: number): void {
    this.cancelledRevision = revision
    this.#listener.onCancelled(id)
  }

  #setPaused(isPaused: boolean): void {
    this.isPaused = isPaused
    this.dispatcher?.assign()
    this.#listener.onChange()
  }
}
