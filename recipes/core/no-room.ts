/** Has new work refused before the store is full; see client/wire/backlog.ts. */

import { ConclaveError, type Txn } from '../../client/index.js'
import {
  BACKLOG_REFUSED,
  BACKLOG_TOO_LARGE,
  type BacklogTerms,
  type BacklogTxn,
  encodeBacklogTerms,
  isBusy,
} from '../../client/internal.js'
import { hasCode } from './errors.js'

/** The terms of a backlog that has none of its own. Each entry weighs as much as a queue's item. */
export const BACKLOG_TERMS: BacklogTerms = {
  keysMax: 450_000,
  // An enqueue writes a third of an item's versions, and its claim and acknowledgement the rest.
  versions: 9,
  laterVersions: 6,
  versionBytes: 160,
  // A value, a record, and a marker or a claim.
  liveKeys: 3,
  parts: [],
}

/** The terms of keys that no consumer works off, such as the results of `once`. */
const KEPT_TERMS: BacklogTerms = {
  keysMax: 1_000_000_000,
  versions: 1,
  laterVersions: 0,
  versionBytes: 0,
  liveKeys: 1,
  parts: [],
}

/** A backlog with terms of its own. */
export interface RecipeBacklog {
  readonly prefix: string
  readonly terms: BacklogTerms
  /** Whether a write fails instead of waiting for room, because it may turn out to add nothing. */
  readonly skipsWait?: boolean
}

/** Returns the backlog of the keys under a prefix that stay until they expire. Only their size counts. */
export function toKeptBacklog(prefix: string): RecipeBacklog {
  return { prefix, terms: KEPT_TERMS }
}

/**
 * Marks a transaction as adding work to a backlog, and returns it.
 *
 * @param backlog a prefix alone has the {@link BACKLOG_TERMS}.
 */
export function markBacklog<T extends Txn>(txn: T, backlog: RecipeBacklog | string): T {
  const { prefix, terms, skipsWait }: RecipeBacklog =
    typeof backlog === 'string' ? { prefix: backlog, terms: BACKLOG_TERMS } : backlog
  txn.addsToBacklog(prefix, terms, skipsWait)
  return txn
}

/** Like {@link markBacklog}, for a request that is sent as it is. It does not wait for room. */
export function markWireBacklog(request: BacklogTxn, { prefix, terms }: RecipeBacklog): void {
  request.backlogPrefix = Buffer.from(prefix)
  request.backlogTerms = encodeBacklogTerms(terms)
  request.skipsWait = true
}

/** Whether a write was refused because its backlog has no room. It was not applied. */
export function isNoRoom(error: unknown): error is ConclaveError {
  return hasCode(error, 'no-space') && error.etcd?.text.startsWith(BACKLOG_REFUSED) === true
}

/** Whether a write was not applied because its backlog has no room, or none yet. */
export function isHeldBack(error: unknown): boolean {
  return isNoRoom(error) || isBusy(error)
}

/** Whether a write was refused because of the size of its own backlog, and not of the other data. */
export function isBacklogTooLarge(error: unknown): boolean {
  return isNoRoom(error) && error.etcd!.text.startsWith(BACKLOG_TOO_LARGE)
}

/**
 * Adds the recipe and its remedy to a `no-space` error. Returns other errors unchanged.
 *
 * @param what completes "no room for …".
 * @param remedy how to shrink the backlog. Left out if other data fills the store.
 */
export function explainNoRoom(error: unknown, what: string, remedy: string): unknown {
  if (!hasCode(error, 'no-space') || error.etcd === undefined) return error
  const { etcd, outcomeUnknown, message, cause } = error
  const reason = isNoRoom(error) ? etcd.text.slice(BACKLOG_REFUSED.length) : message
  const advice = isBacklogTooLarge(error) ? `${remedy} ` : ''
  const text = `The store has no room for ${what}. ${advice}${reason}`
  return new ConclaveError('no-space', text, { cause, etcd, outcomeUnknown })
}
