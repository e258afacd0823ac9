/** Works with the `ScheduleModule` that an application has kept, without importing its package. */

import type { ModulesContainer } from '@nestjs/core'
import { listProviders } from './providers.js'
import type { ScheduledJob } from './scheduled-job.js'

/** Whether a `ScheduleModule` has the option `cronJobs: false`. */
export function hasScheduleModuleWithoutJobs(modules: ModulesContainer): boolean {
  return findProvided(modules, 'SCHEDULE_MODULE_OPTIONS').some((options) => !options?.cronJobs)
}

/** Lets code that injects the registry of `@nestjs/schedule` find the jobs. */
export function addToScheduleModule(
  modules: ModulesContainer,
  jobs: ReadonlyMap<string, ScheduledJob>,
): void {
  // A test may have replaced the registry.
  for (const registry of findProvided(modules, 'SchedulerRegistry'))
    for (const [name, job] of jobs)
      if (registry.doesExist?.('cron', name) === false) registry.addCronJob?.(name, job)
}

function findProvided(modules: ModulesContainer, name: string) {
  return listProviders(modules)
    .filter((provider) => provider.host?.name === 'ScheduleModule' && provider.name === name)
    .map(({ instance }) => instance)
}
