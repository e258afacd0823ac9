/**
 * How much of a quota a backlog may take. A backlog is the keys under one prefix that a producer
 * adds to, such as the items of a queue. Members apply this rule, and clients do for other servers.
 *
 * A backlog may grow until it needs as much as is still free: half of an otherwise empty store.
 * That leaves room to work it off, and for the smaller backlogs of other producers.
 */

import type { Init } from './codec.js'
import type { BacklogTerms, TxnRequest } from './generated/rpc.js'
import { RpcError, Status } from './status.js'

/** Share of a quota that data and history may fill, if the server does not compact to make room. */
export const USED_SHARE_MAX = 0.9

/** A backlog as a transaction describes it. */
export interface Backlog {
  readonly prefix: Uint8Array
  readonly terms: BacklogTerms
}

/** A transaction on its way through the client. */
export interface BacklogTxn extends Init<TxnRequest> {
  /** Whether it fails with `too-many-requests` instead of waiting for room. Not sent. */
  skipsWait?: boolean
}

/** Start of the text of a refusal. The rest is a sentence for the user. */
export const BACKLOG_REFUSED = 'conclave: no room for the backlog: '

/** Start of a refusal whose cause is the backlog itself, and not the other data. */
export const BACKLOG_TOO_LARGE = `${BACKLOG_REFUSED}The backlog has `

/** Estimates the bytes that a backlog has in the database, and adds while it is worked off. */
export function weighBacklog(
  count: number,
  valuesBytes: number,
  { prefix, terms }: Backlog,
): number {
  return valuesBytes + count * terms.versions * (terms.versionBytes + prefix.length)
}

/** Creates the error for a backlog with too many keys. */
export function refuseLongBacklog(count: number, keysMax: number): RpcError {
  const text = `${BACKLOG_TOO_LARGE}${count} entries, and the limit is ${keysMax}.`
  return new RpcError(Status.FAILED_PRECONDITION, text)
}

/** The use of a quota, including a write that does not fit. Sizes are in bytes. */
interface Shortage {
  readonly name: 'database' | 'heap'
  readonly quota: number
  readonly total: number
  /** The keys of the backlog, and what it needs. */
  readonly count: number
  readonly backlog: number
  /** What etcd may need for a while to store the write. */
  readonly copies?: number
}

/** Creates the error for a backlog that needs too much of a quota, or finds it nearly used up. */
export function refuseBacklog(
  cause: 'Data' | 'Data and history',
  { name, quota, total, count, backlog, copies = 0 }: Shortage,
): RpcError {
  const percent = (bytes: number) => `${Math.max(0, Math.round((100 * bytes) / quota))}%`
  const ofQuota = `of the ${name} quota of ${Number((quota / 2 ** 20).toFixed(1))} MiB`
  const entries = count === 1 ? '1 entry' : `${count} entries`
  const isCause = (bytes: number) => bytes > Math.max(quota - total, (1 - USED_SHARE_MAX) * quota)
  const more = isCause(copies)
    ? `, storing a value of this size can take another ${percent(copies)}`
    : ''
  const reason = isCause(backlog)
    ? `${BACKLOG_TOO_LARGE}${entries}. With the writes that work it off, it needs ${percent(backlog)} ${ofQuota}. It may need only as much as the store leaves free, now ${percent(quota - total)}, so that room`
    : `${BACKLOG_REFUSED}${cause} would fill ${percent(total)} ${ofQuota}${more}, and the rest`
  const compact = cause === 'Data' ? '' : ', compact the history'
  const raise = name === 'heap' ? 'give the members a larger heap' : 'raise --quota-backend-bytes'
  return new RpcError(
    Status.FAILED_PRECONDITION,
    `${reason} is kept for locks, jobs and consumers. An operator can find the largest prefixes with \`conclave du\`${compact}, or ${raise}.`,
  )
}
