/**
 * The model as one side of the comparison: how etcd 3.7 should respond according to its source
 * code.
 *
 * Where the two servers differ, it shows which one is wrong.
 */

import { etcdErrors } from '../../client/wire/etcd-errors.js'
import type { Event as WatchEvent } from '../../client/wire/generated/kv.js'
import {
  LeaseKeepAliveResponse,
  LeaseLeasesResponse,
  LeaseTimeToLiveResponse,
  type WatchCreateRequest,
  WatchResponse,
} from '../../client/wire/generated/rpc.js'
import { latin1 } from '../support/model/history.js'
import { type Model, type ModelEvent, toWireEvent } from '../support/model/model.js'
import { bytesOf } from '../support/model/requests.js'
import { isCall, type Step, startingModel } from './sequence.js'
import type { Answer, Side, WatchHistory } from './side.js'

/** A watcher in the model, with the events that a server should send to it. */
export interface ModelWatchHistory extends WatchHistory {
  /** The first requested revision. */
  readonly start: number
  /**
   * Revision of the last compaction before the watcher was created. Events have no previous values
   * from before that revision.
   */
  readonly compactRevision: number
  /**
   * Changes that were replaced by a later change to the same key in the same revision. A compaction
   * at that revision removes them.
   */
  readonly superseded: WatchEvent[]
}

interface ModelWatcher extends ModelWatchHistory {
  /** The last revision whose events are in `events`. */
  deliveredRevision: number
}

/** Executes the steps on the model. */
export class ModelSide implements Side {
  readonly model: Model
  readonly #watchers: ModelWatcher[] = []
  /**
   * Open watchers by id. A watcher that was canceled because of a compaction keeps its id until the
   * client cancels it.
   */
  readonly #open = new Map<number, ModelWatcher>()
  /** For each lease, the position of its last grant or renewal among those of all leases. */
  readonly #renewed = new Map<bigint, number>()
  #renewals = 0
  #nextWatchId = 0

  constructor(fresh: boolean) {
    this.model = startingModel(fresh)
  }

  /** The expected state of all watchers. */
  get histories(): readonly ModelWatchHistory[] {
    for (const watcher of this.#open.values()) this.#deliverEvents(watcher)
    return this.#watchers
  }

  /** Whether a compaction has canceled a watcher, but the client has not. */
  get hasCompactedWatcher(): boolean {
    return [...this.#open.values()].some(({ canceled }) => canceled !== undefined)
  }

  async execute(step: Step): Promise<Answer> {
    if (isCall(step)) {
      const outcome = this.model.execute(step)
      if (step.kind === 'leaseGrant' && outcome.ok) this.#renew(step.request.ID)
      if (outcome.ok) return { response: outcome.response }
      const { code, text } = etcdErrors[outcome.error]
      return { code, text }
    }
    const header = { revision: this.model.revision }
    switch (step.kind) {
      case 'leaseTimeToLive':
        return { response: this.#timeToLive(step.request.ID, step.request.keys) }
      case 'leaseLeases':
        return { response: LeaseLeasesResponse.create({ header, leases: this.#leases() }) }
      case 'leaseKeepAlive': {
        const TTL = this.model.leases.get(step.ID)
        if (TTL !== undefined) this.#renew(step.ID)
        return { response: LeaseKeepAliveResponse.create({ header, ID: step.ID, TTL: TTL ?? 0 }) }
      }
      case 'watchCreate':
        return { response: this.#create(step.request) }
      case 'watchCancel':
        return this.#cancel(step.watchId)
      default:
        return this.#progress()
    }
  }

  #renew(id: bigint): void {
    this.#renewed.set(id, ++this.#renewals)
  }

  #timeToLive(ID: bigint, keys: boolean): LeaseTimeToLiveResponse {
    const header = { revision: this.model.revision }
    const TTL = this.model.leases.get(ID)
    if (TTL === undefined) return LeaseTimeToLiveResponse.create({ header, ID, TTL: -1 })
    return {
      ...LeaseTimeToLiveResponse.create({ header, ID, TTL, grantedTTL: TTL }),
      keys: keys ? this.model.leaseKeys(ID).map(bytesOf) : [],
    }
  }

  /** Returns all leases in order of expiry. */
  #leases(): { ID: bigint }[] {
    const leases = [...this.model.leases].sort(([a, aTtl], [b, bTtl]) => {
      return aTtl - bTtl || this.#renewed.get(a)! - this.#renewed.get(b)!
    })
    return leases.map(([ID]) => ({ ID }))
  }

  #create(request: WatchCreateRequest): WatchResponse {
    const header = { revision: this.model.revision }
    const reason = this.#findCancelReason(request)
    const watchId = reason !== undefined ? -1 : request.watchId || this.#freeId()
    const canceled = reason !== undefined
    const cancelReason = reason ?? ''
    const created = { header, watchId, created: true, canceled, cancelReason }
    const { compactRevision } = this.model
    const start = request.startRevision || this.model.revision + 1
    const watcher: ModelWatcher = {
      request,
      created: WatchResponse.create(created),
      events: [],
      superseded: [],
      oddities: [],
      canceled: undefined,
      start,
      compactRevision,
      deliveredRevision: start - 1,
    }
    this.#watchers.push(watcher)
    if (canceled) return watcher.created
    this.#open.set(watchId, watcher)
    const ending = { header: {}, watchId, canceled: true, compactRevision }
    if (start < compactRevision) watcher.canceled = WatchResponse.create(ending)
    return watcher.created
  }

  #findCancelReason({ key, rangeEnd, startRevision, watchId }: WatchCreateRequest) {
    if (startRevision < 0) return etcdErrors.compacted.text
    const [from, to] = [latin1(key) || '\0', latin1(rangeEnd)]
    if (to !== '' && to !== '\0' && from >= to) return 'mvcc: watcher range is empty'
    if (watchId !== 0 && this.#open.has(watchId))
      return 'mvcc: duplicate watch ID provided on the WatchStream'
    return undefined
  }

  #freeId(): number {
    while (this.#open.has(this.#nextWatchId)) this.#nextWatchId++
    return this.#nextWatchId++
  }

  #cancel(watchId: number): Answer {
    const watcher = this.#open.get(watchId)
    if (watcher === undefined) return { silent: true }
    this.#deliverEvents(watcher)
    this.#open.delete(watchId)
    const header = { revision: this.model.revision }
    return { response: WatchResponse.create({ header, watchId, canceled: true }) }
  }

  /**
   * Responds if there are watchers, all of them are synced, and none waits for a future revision.
   * The runner ensures that they are synced.
   */
  #progress(): Answer {
    const { revision } = this.model
    const alive = [...this.#open.values()].filter(({ canceled }) => canceled === undefined)
    if (alive.length === 0) return { silent: true }
    if (alive.some(({ request }) => request.startRevision > revision)) return { silent: true }
    return { response: WatchResponse.create({ header: { revision }, watchId: -1 }) }
  }

  #deliverEvents(watcher: ModelWatcher): void {
    if (watcher.canceled !== undefined) return
    const { key, rangeEnd, filters, prevKv } = watcher.request
    const { revision } = this.model
    const news = this.model.events(
      watcher.deliveredRevision + 1,
      revision,
      latin1(key) || '\0',
      latin1(rangeEnd),
    )
    for (const event of news) {
      if (filters.includes(event.type)) continue
      const hasPrev = prevKv && event.revision - 1 >= watcher.compactRevision
      const isLeft = event.revision !== watcher.compactRevision || this.#isLast(event)
      const list = isLeft ? watcher.events : watcher.superseded
      list.push(toWireEvent(event, hasPrev))
    }
    watcher.deliveredRevision = Math.max(watcher.deliveredRevision, revision)
  }

  /** Whether the event is the last change to its key in its revision. */
  #isLast({ revision, type, kv }: ModelEvent): boolean {
    const changes = this.model.history.filter((change) => {
      return change.kv.modRevision === revision && change.kv.key === kv.key
    })
    return changes.at(-1)?.type === type
  }
}
