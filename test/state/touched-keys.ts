/**
 * Finds the keys that a call can read or write by executing it on the model. Each compare and each
 * operation of both branches runs on its own, on a store in which all probe keys exist.
 */

import { RequestOp, type TxnRequest } from '../../client/wire/generated/rpc.js'
import type { Call } from '../support/model/call.js'
import { Draft } from '../support/model/draft.js'
import { DEFAULT_KEYS } from '../support/model/generate.js'
import { type Kv, latin1 } from '../support/model/history.js'
import type { Model } from '../support/model/model.js'
import { bytesOf, txn } from '../support/model/requests.js'
import { LiveState } from '../support/model/state.js'
import { executeTxn } from '../support/model/txn.js'
import type { KeyRange } from '../support/model/users.js'

/**
 * The keys of generated calls, each with its successor, in order. Two sets of generated ranges that
 * contain the same probe keys are equal.
 */
export const PROBE_KEYS = [...new Set(DEFAULT_KEYS.flatMap((key) => [key, `${key}\0`]))].sort()

/** The probe keys that a call touches. */
export interface TouchedKeys {
  readonly read: Set<string>
  readonly write: Set<string>
}

/** A state with all probe keys, which records the keys that the model selects. */
class ProbeState extends LiveState {
  selected: Kv[] | undefined

  constructor() {
    super()
    const kv = { createRevision: 1, modRevision: 1, version: 1, value: bytesOf(''), lease: 0n }
    for (const key of PROBE_KEYS) this.set(key, { key, ...kv })
  }

  override select(key: string, rangeEnd: string): Kv[] {
    this.selected = super.select(key, rangeEnd)
    return this.selected
  }
}

const state = new ProbeState()

/** Returns the keys that a call can touch. `model` supplies the keys of leases. */
export function findTouchedKeys(call: Call, model: Model): TouchedKeys {
  const touched: TouchedKeys = { read: new Set(), write: new Set() }
  const leases = call.kind === 'leaseRevoke' ? [call.request.ID] : []
  for (const part of splitOperation(toOperation(call))) {
    const draft = new Draft({ state, revision: 2 ** 40, compactRevision: -9, past: () => state })
    const response = executeTxn(draft, part, { has: (id) => leases.push(id) > 0 })
    const { selected } = state
    state.selected = undefined
    draft.undo()
    for (const { kv } of draft.changes) touched.write.add(kv.key)
    for (const key of listReturnedKeys(response)) touched.read.add(key)
    // Compares and counts reveal keys that the response does not contain.
    if (draft.changes.length === 0) for (const { key } of selected ?? []) touched.read.add(key)
  }
  // As in etcd, any use of a lease counts as a write to its keys.
  for (const id of leases) for (const key of model.leaseKeys(id)) touched.write.add(key)
  return touched
}

/** Returns the keys at any depth of a response. */
export function listReturnedKeys(response: unknown): string[] {
  if (typeof response !== 'object' || response === null) return []
  if ('key' in response) return [latin1((response as KeyRange).key)]
  return Object.values(response).flatMap(listReturnedKeys)
}

function toOperation({ kind, request }: Call): RequestOp {
  const op = RequestOp.create()
  if (kind === 'range') op.requestRange = request
  if (kind === 'put') op.requestPut = request
  if (kind === 'deleteRange') op.requestDeleteRange = request
  if (kind === 'txn') op.requestTxn = request
  return op
}

/** Returns one transaction for each compare, range, put and deletion. */
function splitOperation(op: RequestOp): TxnRequest[] {
  if (op.requestTxn === undefined) return Object.values(op).some(Boolean) ? [txn([], [op])] : []
  const { compare, success, failure } = op.requestTxn
  return [
    ...compare.map((one) => txn([one], [])),
    ...[...success, ...failure].flatMap(splitOperation),
  ]
}
