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
import { hidePasswords } from '../../../client/internal.js'
import type { Name } from '../../core/name.js'
import { markHidden } from '../../core/stored-secrets.js'
import { type CronKeys, WHOLE_GROUP } from './keys.js'
import { createPauseRecord } from './pause-record.js'
import { createNoJobError } from './read-group.js'
import { pauseCodec } from './records.js'
import { retryUnknownOutcome } from './requests.js'

/** Options for `Cron.pause` and `Cron.resume`. */
export interface PauseOptions extends RequestOptions {
  /** Name of the job. Default: all jobs in the group. */
  readonly job?: Name
  /** Reason, shown by `Cron.jobs`. Its secrets are hidden, as in a failure. Default: empty. */
  readonly note?: string | undefined
  /** Who paused or resumed it, shown by `Cron.jobs`. Default: empty. */
  readonly by?: string | undefined
}

const CONFLICTS_MAX = 10

/**
 * Pauses or resumes a job or the whole group. Resuming what is not paused writes nothing.
 *
 * Resuming does not delete the record. A node that starts a run checks that the record's mod
 * revision has not changed. Deleting the record would reset it to 0, which could hide a change.
 *
 * @returns whether the group was paused before the call.
 * @throws {ConclaveError} `not-found`: there is no such job; `conflict`.
 */
export function writePause(
  client: Keyspace,
  keys: CronKeys,
  paused: boolean,
  job: string | undefined,
  { job: _name, note = '', by = '', ...options }: PauseOptions,
): Promise<boolean> {
  const key = keys.pause(job ?? WHOLE_GROUP)
  const guards = job === undefined ? [] : [compare(keys.job(job)).exists()]
  return retryUnknownOutcome(client, options, async (request) => {
    for (let conflicts = 0; conflicts < CONFLICTS_MAX; conflicts++) {
      const read = await client
        .txn()
        .if(...guards)
        .then(op.get(key), op.get(keys.pause(WHOLE_GROUP)))
        .commit(request)
      if (!read.succeeded) throw createNoJobError(job!)
      const [kv] = read.responses[0].kvs
      const before = kv?.decode(pauseCodec)
      const isGroupPaused = read.responses[1].kvs[0]?.decode(pauseCodec).paused === true
      // A second pause replaces the note, unless it was written at the same time as this one.
      if ((before?.paused ?? false) === paused && (!paused || conflicts > 0)) return isGroupPaused
      const change = { paused, note: hidePasswords(note), by, atMs: client.clock.wall() }
      const record = createPauseRecord(change, before)
      const { succeeded } = await client
        .txn()
        .if(...guards, compare(key).modRevision('=', kv?.modRevision ?? 0))
        .then(op.put(key, JSON.stringify(markHidden(record))))
        .commit(request)
      if (succeeded) return isGroupPaused
    }
    throw new ConclaveError(
      'conflict',
      `Could not write '${key}': other clients changed it ${CONFLICTS_MAX} times in the meantime.`,
    )
  })
}
