/** Estimates what a write adds to an account, and how much its user depends on it. */

import { isFixedLeaseId } from '../../../client/wire/fixed-lease.js'
import type { PutRequest, RequestOp, TxnRequest } from '../../../client/wire/generated/rpc.js'
import { decodeKey, toInterval } from '../../mvcc/interval.js'
import { estimateStoredBytes } from '../../mvcc/key-index.js'
import type { ClientCall } from '../../state/auth/effects.js'
import type { StateMachine } from '../../state/machine.js'
import type { Amount } from './write-meter.js'

/** Longest TTL of a lease that counts as the session of a process, in seconds. */
const SESSION_TTL_SECONDS_MAX = 600

const NOTHING: Amount = { count: 0, bytes: 0 }

/**
 * Why a write is made, as far as its shape shows. Each kind gets more room than the one before.
 *
 * - `new`: it adds data.
 * - `held`: it puts a key on a session, or depends on one. Examples: a lock, and a write under it.
 * - `move`: it also deletes a key. Examples: a claim, an acknowledgement, the end of a run.
 */
export type Purpose = 'new' | 'held' | 'move'

/** Whether a lease with this id and TTL is probably renewed by a running process. */
function isSessionLease(id: bigint, ttlSeconds: number): boolean {
  return id !== 0n && ttlSeconds <= SESSION_TTL_SECONDS_MAX && !isFixedLeaseId(id)
}

/** Returns the puts of a write, from all of its branches. */
export function listPuts({ put, txn }: ClientCall): PutRequest[] {
  const puts = put ? [put] : []
  const visit = ({ requestPut, requestTxn }: Partial<RequestOp>) => {
    if (requestPut) puts.push(requestPut)
    requestTxn?.success.forEach(visit)
    requestTxn?.failure.forEach(visit)
  }
  if (txn) visit({ requestTxn: txn })
  return puts
}

/** What a write would add to some keys, given the current state and its larger branches. */
export class Growth {
  readonly amount: Amount
  readonly purpose: Purpose
  readonly #machine: StateMachine
  readonly #isCounted: (key: string) => boolean
  #deletes = false
  #usesSession = false

  constructor(machine: StateMachine, call: ClientCall, isCounted: (key: string) => boolean) {
    this.#machine = machine
    this.#isCounted = isCounted
    const { count, bytes } = this.#measureOp({ requestPut: call.put, requestTxn: call.txn })
    this.amount = { count: Math.max(0, count), bytes: Math.max(0, bytes) }
    if (call.txn?.backlogPrefix.length) this.purpose = 'new'
    else this.purpose = this.#deletes ? 'move' : this.#usesSession ? 'held' : 'new'
  }

  #measureOp({ requestPut, requestTxn, requestDeleteRange }: Partial<RequestOp>): Amount {
    if (requestPut) return this.#measurePut(requestPut)
    if (requestTxn) return this.#measureTxn(requestTxn)
    const keys =
      requestDeleteRange && toInterval(requestDeleteRange.key, requestDeleteRange.rangeEnd)
    if (keys === undefined) return NOTHING
    const { count, bytes } = this.#machine.store.estimateLive(keys)
    this.#deletes ||= count > 0
    return this.#isCounted(keys.from) ? { count: -count, bytes: -bytes } : NOTHING
  }

  #measureTxn({ compare, success, failure }: TxnRequest): Amount {
    for (const { key } of compare) this.#noteLease(this.#machine.store.get(decodeKey(key))?.lease)
    const [a, b] = [this.#measureOps(success), this.#measureOps(failure)]
    return { count: Math.max(a.count, b.count), bytes: Math.max(a.bytes, b.bytes) }
  }

  #measureOps(ops: readonly RequestOp[]): Amount {
    return ops
      .map((op) => this.#measureOp(op))
      .reduce((a, b) => ({ count: a.count + b.count, bytes: a.bytes + b.bytes }), NOTHING)
  }

  #measurePut(put: PutRequest): Amount {
    const key = decodeKey(put.key)
    if (put.ignoreValue || !this.#isCounted(key)) return NOTHING
    const before = this.#machine.store.get(key)
    this.#noteLease(put.ignoreLease ? before?.lease : put.lease)
    const bytes = estimateStoredBytes(key.length + put.value.length)
    if (before === undefined) return { count: 1, bytes }
    return { count: 0, bytes: bytes - estimateStoredBytes(key.length + before.value.length) }
  }

  /** The grant of an unknown lease may be just ahead of this write. */
  #noteLease(id = 0n): void {
    this.#usesSession ||= isSessionLease(id, this.#machine.lessor.findTtlSeconds(id) ?? 0)
  }
}
