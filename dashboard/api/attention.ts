/** Queries for the overview: which jobs, queues, locks and members need attention. */

import { checkRecipes, type RecipeCheck } from '../../recipes/inspect/checks/recipe-checks.js'
import type { Report } from '../../recipes/inspect/checks/report.js'
import { readClusterReport } from './cluster-report.js'
import { type Context, toPage } from './context.js'
import type { Params } from './params.js'

/** The page repeats the first check of each kind, and makes the later ones less often. */
const CHECKED = { first: 100, later: 1_000 }

const checkPage = (check: RecipeCheck) => (context: Context, params: Params) => {
  const limit = params.has('after') ? CHECKED.later : CHECKED.first
  return checkRecipes(
    context.inspector,
    check,
    { ...toPage(context, params), limit },
    context.nowMs,
  )
}

export const queries = {
  checkJobs: checkPage('jobs'),
  checkQueues: checkPage('queues'),
  checkLocks: checkPage('locks'),
  checkLeaders: checkPage('leaders'),
  checkServices: checkPage('services'),
  checkLosses: checkPage('losses'),

  /** Leaves out notes. Members have no history, so there is no finding while the visitor looks back. */
  async checkCluster({ client, read }: Context): Promise<Omit<Report, 'passed'>> {
    if (read.revision !== undefined) return { findings: [], notChecked: [] }
    const { findings, notChecked } = await readClusterReport(client)
    return { findings: findings.filter(({ severity }) => severity !== 'note'), notChecked }
  },
}
