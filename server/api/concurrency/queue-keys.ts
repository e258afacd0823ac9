/**
 * The keys of a lock or an election: one key `NAME/LEASE` for each waiter. The key with the lowest
 * create revision holds the lock or leads.
 */

import type { Init } from '../../../client/wire/codec.js'
import { type Compare, CompareTarget, type TxnRequest } from '../../../client/wire/generated/rpc.js'
import { Lease } from '../../../client/wire/methods.js'
import type { CallerStore } from './caller-store.js'

/** TTL in seconds of the lease for a request without one, as in etcd. */
const DEFAULT_TTL_SECONDS = 60

/** Returns the range of all keys with the prefix `NAME/`. */
export function toQueueRange(name: Uint8Array): { key: Uint8Array; rangeEnd: Uint8Array } {
  return { key: append(name, '/'), rangeEnd: append(name, '0') }
}

/** Returns the key of the waiter with this lease. */
export function toQueueKey(name: Uint8Array, lease: bigint): Uint8Array {
  return append(name, `/${lease.toString(16)}`)
}

/** Returns the condition that a key was created at a revision; with 0, that it does not exist. */
export function ifCreatedAt(key: Uint8Array, createRevision: number): Init<Compare>[] {
  return [{ key, target: CompareTarget.CREATE, createRevision }]
}

/** Returns a transaction that deletes a key if it was created at a revision. */
export function toRemoval(key: Uint8Array, createRevision: number): Init<TxnRequest> {
  return { compare: ifCreatedAt(key, createRevision), success: [{ requestDeleteRange: { key } }] }
}

/** Returns the lease; for 0, a new one that is not kept alive. @throws the errors of LeaseGrant */
export async function resolveLease(store: CallerStore, lease: bigint): Promise<bigint> {
  if (lease !== 0n) return lease
  return (await store.call(Lease.leaseGrant, { TTL: DEFAULT_TTL_SECONDS })).ID
}

function append(name: Uint8Array, suffix: string): Uint8Array {
  return Buffer.concat([name, Buffer.from(suffix)])
}
