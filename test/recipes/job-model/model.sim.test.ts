/** Random calls on a job, between deploys, rollbacks, crashes and downtime, behave like the model. */

import { test } from '@jest/globals'
import { listSeeds } from '../../support/depth.js'
import fc from '../../support/fast-check.js'
import { type Plan, plans, type Settings } from './plans.js'
import { runPlan } from './run-plan.js'

test.each(listSeeds(6, 200))('the plan of seed %d', (seed) =>
  fc.assert(fc.property(plans, runPlan), { seed, numRuns: 1, plugins: [fc.unbiased()] }),
)

test.each<[string, Partial<Settings>, Plan['steps']]>([
  [
    'an older instance does not get ahead of a reschedule',
    {},
    [
      { kind: 'change', count: 0, version: { when: '0 */2 * * *' } },
      { kind: 'deploy', count: 0, version: { when: '0 */3 * * *' } },
      { kind: 'change', count: 1, version: 2 },
    ],
  ],
  [
    'doctor does not blame the cluster while a job catches up',
    { version: { when: '0 * * * *', options: { catchUp: 'all' } } },
    [
      { kind: 'downtime', count: 3 },
      { kind: 'start', count: 0 },
      { kind: 'pause', count: 0 },
      { kind: 'resume', count: 0 },
      { kind: 'nextHour', count: 0 },
      { kind: 'nextHour', count: 0 },
    ],
  ],
  [
    'a time that is missed again does not replace the row of many',
    { form: 'put', version: { when: 1, options: { catchUp: 'skip' } } },
    [
      { kind: 'change', count: 0, version: { when: '0 * * * *' } },
      { kind: 'downtime', count: 3 },
      { kind: 'start', count: 0 },
      { kind: 'trigger', count: 0 },
      { kind: 'change', count: 0, version: 1 },
    ],
  ],
  [
    'a time that runs again after a skipped tick keeps its first row',
    { version: { when: '0 * * * *' } },
    [
      { kind: 'change', count: 1, version: { when: 1 } },
      { kind: 'deploy', count: 1, version: { when: '0 * * * *' } },
      { kind: 'nextHour', count: 1 },
      { kind: 'downtime', count: 1 },
      { kind: 'deploy', count: 1, version: 1 },
      { kind: 'succeed', count: 1 },
    ],
  ],
  [
    'runs start at once after the clocks of two instances have jumped together',
    { nodes: 2, form: 'put' },
    [
      { kind: 'stop', count: 0 },
      { kind: 'start', count: 0 },
      { kind: 'nextHour', count: 0 },
      { kind: 'trigger', count: 0 },
    ],
  ],
  [
    'a change skips the due tick of a part that has never had a node',
    { nodes: 2, form: 'put', version: { when: '0 * * * *' } },
    [
      { kind: 'stop', count: 0 },
      { kind: 'nextHour', count: 0 },
      { kind: 'change', count: 0, version: { when: '@manually' } },
    ],
  ],
  [
    'a due time that new bounds have excluded stays skipped after a rollback',
    { form: 'put', version: { when: 1 } },
    [
      { kind: 'downtime', count: 1 },
      { kind: 'change', count: 0, version: { bounds: [2, undefined] } },
      { kind: 'change', count: 0, version: 1 },
      { kind: 'start', count: 0 },
    ],
  ],
  [
    'a repaired part stays repaired after a time without a node',
    { nodes: 2, version: { when: '0 * * * *' } },
    [
      { kind: 'nextHour', count: 0 },
      { kind: 'succeed', count: 0 },
      { kind: 'fail', count: 0 },
      { kind: 'rerun', count: 0 },
      { kind: 'succeed', count: 0 },
      { kind: 'stop', count: 0 },
      { kind: 'trigger', count: 0 },
      { kind: 'succeed', count: 0 },
      { kind: 'stop', count: 0 },
      { kind: 'start', count: 0 },
      { kind: 'start', count: 0 },
    ],
  ],
])('%s', (_, settings, steps) =>
  runPlan({
    settings: {
      form: 'declared',
      nodes: 1,
      historyMax: 1_000,
      version: { when: '@manually' },
      ...settings,
    },
    steps,
  }),
)
