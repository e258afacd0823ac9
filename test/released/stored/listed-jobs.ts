/** Makes the results of `Cron.jobs` comparable between releases. */

import { hasDefaultCatchUp } from '../../../recipes/cron/store/job.js'
import type { Cron, JobInfo } from '../../../recipes/index.js'

/** The fields of a stored job, which earlier releases list as they are. */
interface StoredFields {
  readonly sinceMs?: number
  readonly times?: object
  readonly declaration?: object
  readonly timeoutMs?: number
  readonly retry?: { readonly attempts: number; readonly minMs: number }
}

/** Returns the jobs of a group, each with only its options and under today's names. */
export async function listJobs(cron: Cron): Promise<JobInfo[]> {
  return (await cron.jobs()).map((info) => {
    const listed: JobInfo['job'] & StoredFields = info.job
    const { sinceMs: _ms, times: _times, declaration: _digests, timeoutMs, retry, ...rest } = listed
    const limit = timeoutMs !== undefined && { handlerTimeoutMs: timeoutMs }
    const retries = retry && { attemptsMax: retry.attempts, backoffMinMs: retry.minMs }
    const isStored = listed.sinceMs !== undefined
    const policy = isStored && hasDefaultCatchUp(rest) && ({ catchUp: 'skip' } as const)
    const job = { ...rest, ...policy, ...limit, ...retries }
    // Up to 0.7, these were the defaults.
    const window = job.catchUp === 'all' && { windowMs: 86_400_000 }
    const recover = job.attemptsMax! > 1 && ({ recover: 'mark-lost' } as const)
    return { ...info, job: { ...recover, ...window, ...job } }
  })
}
