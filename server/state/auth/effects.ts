/**
 * The effects of a request: which keys it reads and writes, and whether it needs the role root.
 *
 * This is the only place that derives permissions from requests. It covers everything that a
 * request can reveal or change, including previous values, both branches of a transaction, and the
 * keys of a lease. The rules are those of etcd (`etcdserver/apply/auth.go`).
 */

import type { Command } from '../../../client/wire/generated/command.js'
import {
  AlarmAction,
  type AlarmRequest,
  type DeleteRangeRequest,
  type LeaseGrantRequest,
  type PutRequest,
  type RangeRequest,
  type RequestOp,
  type TxnRequest,
} from '../../../client/wire/generated/rpc.js'
import { decodeKey, type Interval, toInterval, toPointInterval } from '../../mvcc/interval.js'

/** Something that a request does, for which its caller needs permission. */
export type Effect =
  /** Reads or writes keys. */
  | { readonly access: 'read' | 'write'; readonly keys: Interval }
  /** Reads or writes all keys that are attached to a lease. */
  | { readonly access: 'read' | 'write'; readonly lease: bigint }
  /** Needs any user. */
  | { readonly access: 'user' }
  /** Needs the role root, unless the caller is this user or has this role. */
  | { readonly access: 'admin'; readonly exceptUser?: string; readonly exceptRole?: string }

/** Requests of clients, named as in a Command and a PipelineCall. */
export interface ClientCall {
  readonly range?: RangeRequest | undefined
  readonly put?: PutRequest | undefined
  readonly deleteRange?: DeleteRangeRequest | undefined
  readonly txn?: TxnRequest | undefined
  readonly leaseGrant?: LeaseGrantRequest | undefined
  readonly leaseRevoke?: { readonly ID: bigint } | undefined
}

/** Effects of requests that any user may make. */
export const USER: readonly Effect[] = [{ access: 'user' }]
/** Effects of requests that need the role root. */
export const ADMIN: readonly Effect[] = [{ access: 'admin' }]

const NONE: readonly Effect[] = []

/** Returns the effects of a range. */
export function rangeEffects({ key, rangeEnd }: Pick<RangeRequest, 'key' | 'rangeEnd'>): Effect[] {
  return [{ access: 'read', keys: toInterval(key, rangeEnd) }]
}

/** Returns the effects of an alarm request. */
export function alarmEffects({ action }: AlarmRequest): readonly Effect[] {
  return action === AlarmAction.GET ? USER : ADMIN
}

/** Returns the effects of a command in the log that a client has caused. */
export function commandEffects(command: Command): readonly Effect[] {
  // A login has no token yet: a member has verified the password.
  if (command.auth?.login) return NONE
  // Each call in a batch is authorized when it is applied.
  if (command.pipeline) return NONE
  if (command.alarm) return alarmEffects(command.alarm)
  return callEffects(command)
}

/**
 * Returns the effects of a call. Calls that are not among {@link ClientCall}, such as compactions
 * and changes to users, need the role root.
 */
export function callEffects(call: ClientCall): readonly Effect[] {
  const { put, txn, range, deleteRange, leaseGrant, leaseRevoke } = call
  const effects: Effect[] = []
  if (put) addPutEffects(effects, put)
  else if (txn) addTxnEffects(effects, txn)
  else if (range) return rangeEffects(range)
  else if (deleteRange) addDeleteRangeEffects(effects, deleteRange)
  else if (leaseGrant) return USER
  // Deletes the keys of the lease.
  else if (leaseRevoke) effects.push({ access: 'user' }, { access: 'write', lease: leaseRevoke.ID })
  else return ADMIN
  return effects
}

/**
 * Attaching a key to a lease needs permission to write the other keys of the lease: otherwise, the
 * caller could not revoke it.
 */
function addPutEffects(effects: Effect[], { key, lease, prevKv }: PutRequest): void {
  const keys = toPointInterval(decodeKey(key))
  effects.push({ access: 'write', keys })
  if (lease !== 0n) effects.push({ access: 'write', lease })
  if (prevKv) effects.push({ access: 'read', keys })
}

function addDeleteRangeEffects(
  effects: Effect[],
  { key, rangeEnd, prevKv }: DeleteRangeRequest,
): void {
  const keys = toInterval(key, rangeEnd)
  effects.push({ access: 'write', keys })
  if (prevKv) effects.push({ access: 'read', keys })
}

function addTxnEffects(effects: Effect[], { compare, success, failure }: TxnRequest): void {
  // A transaction without operations also returns the revision.
  effects.push({ access: 'user' })
  for (const { key, rangeEnd } of compare)
    effects.push({ access: 'read', keys: toInterval(key, rangeEnd) })
  for (const op of success) addOpEffects(effects, op)
  for (const op of failure) addOpEffects(effects, op)
}

function addOpEffects(effects: Effect[], op: RequestOp): void {
  const { requestRange, requestPut, requestDeleteRange, requestTxn } = op
  if (requestRange) effects.push(...rangeEffects(requestRange))
  else if (requestPut) addPutEffects(effects, requestPut)
  else if (requestDeleteRange) addDeleteRangeEffects(effects, requestDeleteRange)
  else if (requestTxn) addTxnEffects(effects, requestTxn)
}
