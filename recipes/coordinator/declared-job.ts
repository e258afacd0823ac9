/** Converts the arguments of `Coordinator.schedule` to a job. */

import { types } from 'node:util'
import { checkString, describeValue, invalidArgument } from '../../client/internal.js'
import type { CronJob } from '../cron/store/job.js'
import type { JobOptions } from './options.js'

/** Leaves out `firstRun`, which only the declaring node needs. @throws {ConclaveError} */
export function createJob(name: string, when: string | Date, options: JobOptions): CronJob {
  const { shared: _, firstRun = 'scheduled', ...rest } = options
  if (firstRun !== 'now' && firstRun !== 'scheduled')
    throw invalidArgument(`firstRun must be 'now' or 'scheduled', not ${describeValue(firstRun)}.`)
  if (firstRun === 'now' && (types.isDate(when) || (rest.nodes ?? 1) !== 1))
    throw invalidArgument(
      `firstRun: 'now' needs a repeating schedule and one node. Remove it from the job '${name}'.`,
    )
  if (types.isDate(when)) return { name, runAtMs: when.getTime(), ...rest }
  checkString(when, 'The schedule')
  return { name, schedule: when, ...rest }
}
