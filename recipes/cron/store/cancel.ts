/**
 * Cancels runs by marking their records. The node of an active run then aborts its handler, and a node
 * that finds the mark on a waiting run ends it (../worker/decide.ts). The runs of a backfill that have not
 * started are deleted instead, so that they do not fill the history.
 */

import { compare, type Keyspace, op, type RequestOptions } from '../../../client/index.js'
import { nestOps } from '../../core/commits/nest-ops.js'
import { openRunCodec } from './codecs.js'
import type { CronKeys } from './keys.js'
import { readJob } from './read-group.js'
import type { OpenRunRecord } from './records.js'
import { retryUnknownOutcome } from './requests.js'

/** Options for `Cron.cancel`. */
export interface CancelOptions extends RequestOptions {
  /**
   * Name of the run, as `Cron.trigger` and `Cron.jobs` return it. A run of a backfill stands for that
   * whole backfill. Default: all runs that have started, and all backfills.
   */
  readonly run?: string | undefined
}

/** Upper bound on the runs that one transaction deletes. */
const DELETIONS_MAX = 1_000

/** Cancels runs of a job, and returns their number. @throws {ConclaveError} `not-found`, …. */
export function cancelRuns(
  client: Keyspace,
  keys: CronKeys,
  name: string,
  { run, ...options }: CancelOptions,
): Promise<number> {
  const isChosen = (open: OpenRunRecord) =>
    open.cause === 'backfill'
      ? run === undefined || toSuffix(open.run) === toSuffix(run)
      : run === undefined
        ? hasStarted(open)
        : open.run === run
  // A repeated request must not cancel a run that has started since the call.
  let chosen: Set<string> | undefined
  const cancelled = new Set<string>()
  return retryUnknownOutcome(client, options, async (request) => {
    for (let hasConflict = true; hasConflict;) {
      const { index } = await readJob(client, keys, name, request, keys.openRunsOf(name))
      const all = index.lanesOf(name).flatMap(({ openRuns }) => [...openRuns.values()])
      chosen ??= new Set(all.filter(({ value }) => isChosen(value)).map(({ key }) => key))
      const left = all.filter(({ key }) => chosen!.has(key))
      const waiting = left.filter(({ value }) => value.cause === 'backfill' && !hasStarted(value))
      hasConflict = waiting.length > 0
      if (hasConflict) {
        // A run that starts meanwhile stays, and the next pass marks it.
        const deletions = waiting.slice(0, DELETIONS_MAX).map(({ key, modRevision }) => {
          cancelled.add(key)
          return op.txn({
            compare: [compare(key).modRevision('=', modRevision)],
            success: [op.delete(key)],
          })
        })
        await client
          .txn()
          .then(...nestOps(deletions))
          .commit(request)
        continue
      }
      for (const { key, value, modRevision } of left) {
        const mark = client
          .txn()
          .if(compare(key).modRevision('=', modRevision))
          .then(op.put(key, openRunCodec.encode({ ...value, isCancelled: true })))
        if (value.isCancelled || (await mark.commit(request)).succeeded) cancelled.add(key)
        else hasConflict = true
      }
    }
    return cancelled.size
  })
}

function hasStarted({ phase, attempt }: OpenRunRecord): boolean {
  return phase === 'running' || attempt > 1
}

/** The runs of one backfill have the same text after their time. */
function toSuffix(run: string): string {
  return run.replace(/^\d+/, '')
}
