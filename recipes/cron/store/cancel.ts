/**
 * Cancels runs by marking their records. The node of an active run then aborts its handler, and a node
 * that finds the mark on a waiting run ends it (../worker/decide.ts).
 */

import { compare, type Keyspace, op, type RequestOptions } from '../../../client/index.js'
import { openRunCodec } from './codecs.js'
import type { CronKeys } from './keys.js'
import { readJob } from './read-group.js'
import type { OpenRunRecord } from './records.js'
import { retryUnknownOutcome } from './requests.js'

/** Options for `Cron.cancel`. */
export interface CancelOptions extends RequestOptions {
  /** Name of the run, as `Cron.trigger` and `Cron.jobs` return it. Default: all that have started. */
  readonly run?: string | undefined
}

/** Cancels runs of a job, and returns their number. @throws {ConclaveError} `not-found`, …. */
export function cancelRuns(
  client: Keyspace,
  keys: CronKeys,
  name: string,
  { run, ...options }: CancelOptions,
): Promise<number> {
  const isChosen = (open: OpenRunRecord) =>
    run === undefined ? open.phase === 'running' || open.attempt > 1 : open.run === run
  // A repeated request must not cancel a run that has started since the call.
  let chosen: Set<string> | undefined
  const cancelled = new Set<string>()
  return retryUnknownOutcome(client, options, async (request) => {
    for (let hasConflict = true; hasConflict;) {
      const { index } = await readJob(client, keys, name, request, keys.openRunsOf(name))
      const all = index.lanesOf(name).flatMap(({ openRuns }) => [...openRuns.values()])
      chosen ??= new Set(all.filter(({ value }) => isChosen(value)).map(({ key }) => key))
      hasConflict = false
      for (const { key, value, modRevision } of all.filter(({ key }) => chosen!.has(key))) {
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
