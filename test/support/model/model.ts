/**
 * A sequential model of an etcd store.
 *
 * It keeps every change, including compacted ones. Calls are wire requests; outcomes are wire
 * responses whose header contains only the revision, or names of etcd errors. The model has no
 * clock, so leases end only when they are revoked. The caller chooses their ids.
 */

import type { Event as WireEvent } from '../../../client/wire/generated/kv.js'
import {
  type CompactionRequest,
  CompactionResponse,
  type DeleteRangeRequest,
  type DeleteRangeResponse,
  type LeaseGrantRequest,
  LeaseGrantResponse,
  type LeaseRevokeRequest,
  LeaseRevokeResponse,
  type PutRequest,
  type PutResponse,
  type RangeRequest,
  type RangeResponse,
  type TxnRequest,
  type TxnResponse,
} from '../../../client/wire/generated/rpc.js'
import { type Call, type Outcome, Rejection } from './call.js'
import { Draft } from './draft.js'
import { type Change, covers, toWireKv } from './history.js'
import { runDeleteRange, runPut, runRange, runTxn } from './run.js'
import { LiveState, listAll, type State, Versions } from './state.js'

/** Limits of the modeled server. The defaults are etcd's. */
export interface ModelOptions {
  /** Maximum number of operations at one level of a transaction; default 128. */
  readonly txnOpsMax?: number
  /** Minimum TTL in seconds, to which shorter ones are raised; default 2. */
  readonly leaseTtlSecondsMin?: number
}

/** Maximum TTL in etcd, in seconds. */
const LEASE_TTL_SECONDS_MAX = 9_000_000_000

/** A change with its revision. */
export interface ModelEvent extends Change {
  readonly revision: number
}

/** A store without concurrency. */
export class Model {
  /** All changes in order, including compacted ones. */
  readonly history: Change[] = []
  /** TTL of each existing lease in seconds. */
  readonly leases = new Map<bigint, number>()
  revision = 1
  /** Lowest readable revision, or -1 before the first compaction. */
  compactRevision = -1
  readonly #state = new LiveState()
  readonly #versions = new Versions(this.history)
  readonly #txnOpsMax: number
  readonly #leaseTtlSecondsMin: number

  constructor(options: ModelOptions = {}) {
    this.#txnOpsMax = options.txnOpsMax ?? 128
    this.#leaseTtlSecondsMin = options.leaseTtlSecondsMin ?? 2
  }

  /** Existing keys. */
  get state(): State {
    return this.#state
  }

  /** Returns an independent copy. */
  fork(): Model {
    const fork = new Model({
      txnOpsMax: this.#txnOpsMax,
      leaseTtlSecondsMin: this.#leaseTtlSecondsMin,
    })
    for (const change of this.history) {
      fork.history.push(change)
      fork.#state.apply(change)
    }
    for (const [id, ttl] of this.leases) fork.leases.set(id, ttl)
    fork.revision = this.revision
    fork.compactRevision = this.compactRevision
    return fork
  }

  /** Executes a call of any kind. */
  execute(call: Call): Outcome {
    switch (call.kind) {
      case 'range':
        return this.range(call.request)
      case 'put':
        return this.put(call.request)
      case 'deleteRange':
        return this.deleteRange(call.request)
      case 'txn':
        return this.txn(call.request)
      case 'compaction':
        return this.compact(call.request)
      case 'leaseGrant':
        return this.grant(call.request)
      case 'leaseRevoke':
        return this.revoke(call.request)
    }
  }

  range(request: RangeRequest): Outcome<RangeResponse> {
    return this.#attempt((draft) => runRange(draft, request))
  }

  put(request: PutRequest): Outcome<PutResponse> {
    return this.#attempt((draft) => runPut(draft, request, this.leases))
  }

  deleteRange(request: DeleteRangeRequest): Outcome<DeleteRangeResponse> {
    return this.#attempt((draft) => runDeleteRange(draft, request))
  }

  txn(request: TxnRequest): Outcome<TxnResponse> {
    return this.#attempt((draft) => runTxn(draft, request, this.leases, this.#txnOpsMax))
  }

  compact({ revision }: CompactionRequest): Outcome<CompactionResponse> {
    return this.#attempt(() => {
      if (revision <= this.compactRevision) throw new Rejection('compacted')
      if (revision > this.revision) throw new Rejection('futureRev')
      this.compactRevision = revision
      return CompactionResponse.create({ header: { revision: this.revision } })
    })
  }

  /** Grants a lease with an explicit id. */
  grant({ ID, TTL }: LeaseGrantRequest): Outcome<LeaseGrantResponse> {
    if (ID === 0n) throw new Error('The model needs an explicit lease id')
    return this.#attempt(() => {
      if (TTL > LEASE_TTL_SECONDS_MAX) throw new Rejection('leaseTTLTooLarge')
      if (this.leases.has(ID)) throw new Rejection('leaseExist')
      const ttl = Math.max(TTL, this.#leaseTtlSecondsMin)
      this.leases.set(ID, ttl)
      return LeaseGrantResponse.create({ header: { revision: this.revision }, ID, TTL: ttl })
    })
  }

  /** Revokes a lease and deletes its keys in key order in one revision. */
  revoke({ ID }: LeaseRevokeRequest): Outcome<LeaseRevokeResponse> {
    return this.#attempt((draft) => {
      if (!this.leases.delete(ID)) throw new Rejection('leaseNotFound')
      for (const key of this.leaseKeys(ID)) draft.delete(key)
      return LeaseRevokeResponse.create({ header: { revision: draft.revision } })
    })
  }

  /** Returns the keys attached to a lease, in order. */
  leaseKeys(id: bigint): string[] {
    const attached = listAll(this.#state).filter((kv) => kv.lease === id)
    return attached.map((kv) => kv.key)
  }

  /** The state at a revision, which may be compacted. */
  stateAt(revision: number): State {
    return this.#versions.at(revision)
  }

  /** Returns the changes to `[key, rangeEnd)` at revisions `from` to `to`, inclusive. */
  events(from: number, to: number, key: string, rangeEnd: string): ModelEvent[] {
    const inRange = this.history.filter(({ kv }) => {
      return kv.modRevision >= from && kv.modRevision <= to && covers(key, rangeEnd, kv.key)
    })
    return inRange.map((change) => ({ revision: change.kv.modRevision, ...change }))
  }

  /** Executes a call on a draft and commits it unless it is rejected. */
  #attempt<Response>(run: (draft: Draft) => Response): Outcome<Response> {
    const draft = new Draft({
      state: this.#state,
      revision: this.revision,
      compactRevision: this.compactRevision,
      past: (revision) => this.stateAt(revision),
    })
    try {
      const response = run(draft)
      this.history.push(...draft.changes)
      this.revision = draft.revision
      return { ok: true, response }
    } catch (error) {
      draft.undo()
      if (error instanceof Rejection) return { ok: false, error: error.error }
      throw error
    }
  }
}

/** Converts an event to the wire format. */
export function toWireEvent(event: ModelEvent, prevKv: boolean): WireEvent {
  return {
    type: event.type,
    kv: toWireKv(event.kv),
    prevKv: prevKv && event.prev ? toWireKv(event.prev) : undefined,
  }
}
