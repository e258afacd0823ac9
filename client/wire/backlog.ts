/**
 * How much of a quota a backlog may take. A backlog is the keys under one prefix that a producer
 * adds to, such as the items of a queue. Members apply this rule, and clients do for other servers.
 *
 * A backlog may grow until it needs as much as is still free: half of an otherwise empty store.
 * That leaves room to work it off, and for the smaller backlogs of other producers.
 */

import { RpcError, Status } from './status.js'

/** Share of a quota that data and history may fill, if the server does not compact to make room. */
export const USED_SHARE_MAX = 0.9

/** Upper bound on the keys of a backlog. A consumer loads up to 500,000, with claims. */
export const BACKLOG_KEYS_MAX = 450_000

/** Versions that an item writes until it is acknowledged, and the size of each without its prefix. */
const ITEM_VERSIONS = 9
const VERSION_BYTES = 160

/** Start of the text of a refusal. The rest is a sentence for the user. */
export const BACKLOG_REFUSED = 'conclave: no room for the backlog: '

/** Estimates the bytes that a backlog has in the database, and adds while it is worked off. */
export function weighBacklog(count: number, valuesBytes: number, prefix: Uint8Array): number {
  return valuesBytes + count * ITEM_VERSIONS * (VERSION_BYTES + prefix.length)
}

/** Creates the error for a backlog with {@link BACKLOG_KEYS_MAX} keys. */
export function refuseLongBacklog(count: number): RpcError {
  const text = `${BACKLOG_REFUSED}There are ${count} already, and the limit is ${BACKLOG_KEYS_MAX}.`
  return new RpcError(Status.FAILED_PRECONDITION, text)
}

/** Creates the error for a backlog that needs too much of a quota. */
export function refuseBacklog(
  cause: 'Data' | 'Data and history',
  quota: 'database' | 'heap',
  usedBytes: number,
  quotaBytes: number,
): RpcError {
  const percent = Math.round((100 * usedBytes) / quotaBytes)
  const size = `${Number((quotaBytes / 2 ** 20).toFixed(1))} MiB`
  const compact = cause === 'Data' ? '' : ', compact the history'
  const raise = quota === 'heap' ? 'give the members a larger heap' : 'raise --quota-backend-bytes'
  return new RpcError(
    Status.FAILED_PRECONDITION,
    `${BACKLOG_REFUSED}${cause} would fill ${percent}% of the ${quota} quota of ${size}, and the rest is kept for locks, jobs and consumers. An operator can find the largest prefixes with \`conclave du\`${compact}, or ${raise}.`,
  )
}
