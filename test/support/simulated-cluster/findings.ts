/** Reads what `conclave doctor` says about the recipes of a cluster. */

import type { Keyspace } from '../../../client/index.js'
import { checkRecipes, type Finding, RECIPE_CHECKS } from '../../../doctor/internal.js'
import { Inspector } from '../../../recipes/internal.js'

/** Returns the findings of all checks of recipes. */
export async function readFindings(client: Keyspace): Promise<Finding[]> {
  const pages = RECIPE_CHECKS.map((check) =>
    checkRecipes(new Inspector(client), check, {}, client.clock.wall()),
  )
  return (await Promise.all(pages)).flatMap(({ findings }) => findings)
}

/** Returns each finding as one line: `subject: problem. detail remedy`. */
export async function readFindingLines(client: Keyspace): Promise<string[]> {
  return (await readFindings(client)).map(
    ({ subject, problem, detail, remedy }) => `${subject}: ${problem}. ${detail} ${remedy}`,
  )
}
