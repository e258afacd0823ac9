/** Checks the recipes and the lost work of a cluster, page by page. */

import { ClientClock, nodeClock } from '../../../client/host/clock-node.js'
import {
  checkRecipes,
  findClusterOffsetMs,
  hasCommitted,
  isLoginRefusal,
  listReadings,
  type Outcome,
  RECIPE_CHECKS,
  type RecipeCheck,
  type Survey,
} from '../../../doctor/internal.js'
import { Inspector } from '../../../recipes/internal.js'
import { toCliError } from '../../core/cli-error.js'
import type { Connector } from './connector.js'

const PAGE_SIZE = 1_000

/** Runs the checks that are not in `skip`, through the endpoints that have worked in the survey. */
export async function checkAllRecipes(
  connector: Connector,
  survey: Survey,
  prefix: string,
  skip: readonly string[],
): Promise<Outcome[]> {
  const checks = RECIPE_CHECKS.filter((check) => !skip.includes(check))
  const usable = listReadings(survey).filter(hasCommitted)
  if (usable.length === 0)
    return checks.map((check) => ({ check, reason: 'It needs a quorum and a login.' }))
  const offsetMs = findClusterOffsetMs(survey)
  // By this machine's clock, every job could seem late.
  const clock = Object.assign(new ClientClock(), { wall: () => nodeClock.wall() + offsetMs })
  const endpoints = [...new Set(usable.map(({ endpoint }) => endpoint))]
  const inspector = new Inspector(connector.connect(endpoints, { clock }), { prefix })
  return (await Promise.all(checks.map((check) => checkPages(inspector, check)))).flat()
}

async function checkPages(inspector: Inspector, check: RecipeCheck): Promise<Outcome[]> {
  const outcomes: Outcome[] = []
  const reasons = new Set<string>()
  let after: string | undefined
  try {
    do {
      const nowMs = inspector.client.clock.wall()
      const page = await checkRecipes(inspector, check, { limit: PAGE_SIZE, after }, nowMs)
      outcomes.push(...page.findings)
      if (page.isPartial)
        reasons.add('Some keys were not read: the user may not, or there are too many.')
      after = page.next
    } while (after !== undefined)
  } catch (error) {
    reasons.add(
      isLoginRefusal(error)
        ? 'It needs a login: pass --user.'
        : `Could not read the keys: ${toCliError(error).message}.`,
    )
  }
  return [...outcomes, ...[...reasons].map((reason) => ({ check, reason }))]
}
