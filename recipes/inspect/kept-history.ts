/** Finds how far back a cluster can be read, and the revision that was current at a time. */

import { type Client, ConclaveError, type RequestOptions } from '../../client/index.js'
import { formatDate } from '../../client/internal.js'
import { hasCode } from '../core/errors.js'

/** The revisions that can be read. */
export interface KeptHistory {
  readonly firstRevision: number
  readonly revision: number
  /** The earliest time that can be shown. Undefined if the server records no times, as etcd. */
  readonly earliestMs: number | undefined
}

/** @param key on etcd, the user must be allowed to read it. If not, the history seems empty. */
export async function readKeptHistory(
  client: Client,
  key: string,
  request: RequestOptions,
): Promise<KeptHistory> {
  try {
    const history = await client.maintenance.readHistoryAt(client.clock.wall(), request)
    const { header, compactRevision, earliestMs } = history
    const firstRevision = Math.max(1, compactRevision)
    return { firstRevision, revision: header!.revision, earliestMs: earliestMs || undefined }
  } catch (error) {
    if (!hasCode(error, 'unimplemented')) throw error
  }
  try {
    const range = { from: key, to: `${key}\0` }
    const { revision } = await client.kv.getAll(range, { ...request, countOnly: true })
    const firstRevision = await findFirstKept(1, revision, (one) =>
      client.kv.getAll(range, { ...request, countOnly: true, revision: one }),
    )
    return { firstRevision, revision, earliestMs: undefined }
  } catch (error) {
    if (!hasCode(error, 'permission-denied')) throw error
    return { firstRevision: 0, revision: 0, earliestMs: undefined }
  }
}

/** Bisects for the first revision from `low` to `high` at which a read is not `compacted`. */
export async function findFirstKept(
  low: number,
  high: number,
  read: (revision: number) => Promise<unknown>,
): Promise<number> {
  for (let probe = low; low < high; probe = Math.floor((low + high) / 2))
    try {
      await read(probe)
      high = probe
    } catch (error) {
      if (!hasCode(error, 'compacted')) throw error
      low = probe + 1
    }
  return low
}

/**
 * Returns the revision that was current at a time.
 *
 * @throws {ConclaveError} `compacted`: it is unknown or no longer kept; `unimplemented`: on etcd.
 */
export async function findRevisionAt(
  client: Client,
  timeMs: number,
  request: RequestOptions = {},
): Promise<number> {
  const fail = (code: 'compacted' | 'unimplemented', reason: string) =>
    new ConclaveError(code, `Cannot read as of ${formatDate(timeMs)}: ${reason}.`)
  const { revision, compactRevision, earliestMs } = await client.maintenance
    .readHistoryAt(timeMs, request)
    .catch((error: unknown) => {
      if (!hasCode(error, 'unimplemented')) throw error
      throw fail(
        'unimplemented',
        'this server does not record the times of revisions. Use a revision',
      )
    })
  if (revision > 0 && revision >= compactRevision) return revision
  const begins = earliestMs === 0 ? '' : `; it goes back to ${formatDate(earliestMs + 999)}`
  if (revision > 0)
    throw fail('compacted', `the history is compacted up to revision ${compactRevision}${begins}`)
  if (timeMs < earliestMs) throw fail('compacted', `the history does not reach that far${begins}`)
  throw fail(
    'compacted',
    'each member that responded was down or behind at that time. Pass the endpoints of all members, or another time',
  )
}
