/** Queries for the overview: which jobs, queues, locks and members need attention. */

import { checkRecipes, type RecipeCheck } from '../../doctor/recipe-checks.js'
import type { Finding, Report } from '../../doctor/report.js'
import { readClusterReport } from './cluster-report.js'
import { type Context, toPage } from './context.js'
import type { Params } from './params.js'

/** The page repeats the first check of each kind, and makes the later ones less often. */
const CHECKED = { first: 100, later: 1_000 }

function toCheckedPage(context: Context, params: Params) {
  return { ...toPage(context, params), limit: params.has('after') ? CHECKED.later : CHECKED.first }
}

const checkPage = (check: RecipeCheck) => (context: Context, params: Params) =>
  checkRecipes(context.inspector, check, toCheckedPage(context, params), context.nowMs)

export const queries = {
  checkJobs: checkPage('jobs'),
  checkQueues: checkPage('queues'),
  checkLocks: checkPage('locks'),
  checkLeaders: checkPage('leaders'),
  checkShards: checkPage('shards'),
  checkServices: checkPage('services'),
  checkLosses: checkPage('losses'),

  /** Finds the services with an instance that is not up. */
  async checkInstances(context: Context, params: Params) {
    const { items, next, isPartial } = await context.inspector.services(
      toCheckedPage(context, params),
    )
    const findings = items
      .filter(({ up, instances }) => up < instances)
      .map(
        ({ name, path, up, instances }): Finding => ({
          check: 'services',
          subject: name === path ? `./${path}` : name,
          severity: up === 0 ? 'error' : 'warning',
          problem: `${up} of ${instances} up`,
          detail: 'Instances are starting, draining or down.',
          remedy: 'Read the logs of the instances that stay down.',
        }),
      )
    // The services that have ended come last, and have no instances.
    return {
      findings,
      checked: items.length,
      next: items.at(-1)?.ended ? undefined : next,
      isPartial,
    }
  },

  /** Leaves out notes. Members have no history, so there is no finding while the visitor looks back. */
  async checkCluster({ client, read }: Context): Promise<Omit<Report, 'passed'>> {
    if (read.revision !== undefined) return { findings: [], notChecked: [] }
    const { findings, notChecked } = await readClusterReport(client)
    return { findings: findings.filter(({ severity }) => severity !== 'note'), notChecked }
  },
}
