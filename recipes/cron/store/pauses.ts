/**
 * Pauses and resumes a job or the whole group. A node starts a run only if the pause keys of the
 * job and of the group have not changed since it read them.
 */

import {
  ConclaveError,
  compare,
  type Keyspace,
  op,
  type RequestOptions,
} from '../../../client/index.js'
import { invalidArgument } from '../../../client/internal.js'
import { type CronKeys, WHOLE_GROUP } from './keys.js'
import type { PauseRecord } from './records.js'

/** Options for `Cron.pause` and `Cron.resume`. */
export interface PauseOptions extends RequestOptions {
  /** Name of the job. Default: all jobs in the group. */
  readonly job?: string
  /** Reason, shown by `Cron.jobs`. Default: empty. */
  readonly note?: string
  /** Who paused or resumed it, shown by `Cron.jobs`. Default: empty. */
  readonly by?: string
}

/**
 * Pauses or resumes a job or the whole group.
 *
 * Resuming does not delete the record. A node that starts a run checks that the record's mod
 * revision has not changed. Deleting the record would reset it to 0, which could hide a change.
 *
 * @throws {ConclaveError} `not-found`: there is no such job.
 */
export async function writePause(
  client: Keyspace,
  keys: CronKeys,
  paused: boolean,
  { job, note = '', by = '', ...options }: PauseOptions,
): Promise<void> {
  const record: PauseRecord = { paused, note, by, atMs: client.clock.wall() }
  const guards = job === undefined ? [] : [compare(keys.job(job)).exists()]
  const { succeeded } = await client
    .txn()
    .if(...guards)
    .then(op.put(keys.pause(job ?? WHOLE_GROUP), JSON.stringify(record)))
    .commit(options)
  if (!succeeded) throw new ConclaveError('not-found', `There is no job '${job}' in the group.`)
}

/**
 * Rejects calls such as `pause('invoices')` if `invoices` is a job. A string argument is taken as
 * the note, so the call would pause the whole group instead of that job.
 *
 * @param method `pause` or `resume`.
 * @throws {ConclaveError} `invalid-argument`: the group has a job with this name.
 */
export async function checkNoteIsNotJobName(
  client: Keyspace,
  keys: CronKeys,
  method: string,
  note: string,
  { signal, timeoutMs, metadata, requireLeader }: RequestOptions,
): Promise<void> {
  // Job names are not empty and do not contain `/`.
  if (note === '' || note.includes('/')) return
  const request = { signal, timeoutMs, metadata, requireLeader }
  if ((await client.kv.get(keys.job(note), request)) === null) return
  throw invalidArgument(
    `${method}('${note}') would ${method} every job in the group, with '${note}' as the note. Call ${method}({ job: '${note}' }), or ${method}({ note: '${note}' }) for the whole group.`,
  )
}
