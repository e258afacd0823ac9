/**
 * Converts between the options `handlerTimeoutMs`, `attemptsMax`, `backoffMinMs` and `backoffMaxMs`,
 * and the fields `timeoutMs` and `retry`, in which every released version stores them.
 */

import { invalidArgument } from '../../../client/internal.js'
import type { CronJob, JobRecord } from './job.js'

/** The retry options, with their names in the first release. */
const FIRST_NAMES = {
  attemptsMax: 'attempts',
  backoffMinMs: 'minMs',
  backoffMaxMs: 'maxMs',
} as const

/**
 * Returns the job as a program with the older names would have written it. The options keep their
 * order, because records and the digests of declarations depend on it.
 *
 * @throws {ConclaveError} `invalid-argument`: an option differs from its older name. In a job from
 *   `Cron.jobs`, which has the older names without the caller's doing, the option replaces it.
 */
export function toStoredNames(given: CronJob): CronJob {
  const isReadBack = 'sinceMs' in given
  const job: Record<string, unknown> = {}
  let { retry } = given
  for (const [name, value] of Object.entries(given)) {
    if (name === 'handlerTimeoutMs') {
      if (value === undefined && !isReadBack) continue
      if (!isReadBack) checkSame(name, value, 'timeoutMs', given.timeoutMs)
      job['timeoutMs'] = value
    } else if (isRetryOption(name)) {
      if (value === undefined) continue
      const older = retry?.[name] === undefined ? FIRST_NAMES[name] : name
      if (!isReadBack) checkSame(name, value, `retry.${older}`, retry?.[older])
      retry = { ...retry, [name]: value }
      job['retry'] = retry
    } else if (!(name in job)) job[name] = value
  }
  return job as unknown as CronJob
}

/**
 * Returns a stored job with all names of its options. The current ones are not enumerable: a program
 * that spreads the job and changes `timeoutMs` or `retry` must not carry the former values along.
 */
export function withOptionNames(stored: JobRecord): JobRecord {
  const { retry, timeoutMs } = stored
  const named = Object.entries(FIRST_NAMES)
    .map(([name, first]) => [name, retry?.[first]] as const)
    .filter(([, value]) => value !== undefined)
  const job = { ...stored, ...(retry && { retry: { ...Object.fromEntries(named), ...retry } }) }
  for (const [name, value] of [...named, ['handlerTimeoutMs', timeoutMs] as const])
    if (value !== undefined) Object.defineProperty(job, name, { value })
  return job
}

function isRetryOption(name: string): name is keyof typeof FIRST_NAMES {
  return Object.hasOwn(FIRST_NAMES, name)
}

function checkSame(name: string, value: number, olderName: string, older?: number): void {
  if (older !== undefined && older !== value)
    throw invalidArgument(
      `${name} is ${value}, but its older name ${olderName} is ${older}. Pass only ${name}.`,
    )
}
