/** Has new work refused before the store is full; see client/wire/backlog.ts. */

import { ConclaveError, type Txn } from '../../client/index.js'
import { BACKLOG_REFUSED, BACKLOG_TOO_LARGE } from '../../client/internal.js'
import { hasCode } from './errors.js'

/** @internal Marks a transaction as adding work under `prefix`, and returns it. */
export function markBacklog<T extends Partial<Pick<Txn, 'addsToBacklog'>>>(
  txn: T,
  prefix: string,
): T {
  // The client may come from an older copy of the package.
  txn.addsToBacklog?.(prefix)
  return txn
}

/** Whether a write was refused because its backlog has no room. It was not applied. */
export function isNoRoom(error: unknown): error is ConclaveError {
  return hasCode(error, 'no-space') && error.etcd?.text.startsWith(BACKLOG_REFUSED) === true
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
  const advice = etcd.text.startsWith(BACKLOG_TOO_LARGE) ? `${remedy} ` : ''
  const text = `The store has no room for ${what}. ${advice}${reason}`
  return new ConclaveError('no-space', text, { cause, etcd, outcomeUnknown })
}
