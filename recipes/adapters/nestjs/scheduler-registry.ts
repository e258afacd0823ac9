/** Looks the jobs of `@Cron()` up by name. */

import { ConclaveError } from '../../../client/index.js'
import type { ScheduledJob } from './scheduled-job.js'

/**
 * The jobs of `@Cron()` in this application, from `onApplicationBootstrap` on. `ConclaveModule`
 * provides it, and also adds the jobs to the class of this name in `@nestjs/schedule`.
 */
export class SchedulerRegistry {
  readonly #jobs = new Map<string, ScheduledJob>()

  /** Returns a job, also a disabled one. @throws {ConclaveError} `not-found`. */
  getCronJob(name: string): ScheduledJob {
    const job = this.#jobs.get(name)
    if (job !== undefined) return job
    throw new ConclaveError(
      'not-found',
      `No @Cron() has the name '${name}'. getCronJobs() lists the names, from onApplicationBootstrap on.`,
    )
  }

  /** Returns all jobs by name. */
  getCronJobs(): Map<string, ScheduledJob> {
    return new Map(this.#jobs)
  }

  /** Whether there is a job with this name. */
  doesExist(type: 'cron', name: string): boolean {
    return type === 'cron' && this.#jobs.has(name)
  }

  /** Stops a job on this replica, and forgets its name. @throws {ConclaveError} `not-found`. */
  deleteCronJob(name: string): void {
    this.getCronJob(name).stop()
    this.#jobs.delete(name)
  }

  /** @internal */
  add(job: ScheduledJob): void {
    // A disabled job may have the name of another one.
    if (!this.#jobs.get(job.name)?.isActive) this.#jobs.set(job.name, job)
  }
}
