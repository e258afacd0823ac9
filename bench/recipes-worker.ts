/**
 * A worker process of `recipes-bench.ts`: runs one scenario, so that its CPU time can be measured
 * separately.
 */

import { createScenarioContext, type ScenarioResult } from './recipes/scenario.js'
import { SCENARIOS } from './recipes/scenarios.js'
import { serveParent } from './worker-process.js'

/** The scenario and its cluster. */
export interface RecipeTask {
  readonly scenario: string
  readonly library: 'etcd3' | 'conclave'
  readonly endpoints: readonly string[]
  readonly seconds: number
}

/** Result of the scenario. */
export interface RecipeReport extends ScenarioResult {
  readonly cpuMicros: number
}

serveParent({
  async run({ scenario, library, endpoints, seconds }: RecipeTask): Promise<RecipeReport> {
    const { ours, etcd3 } = SCENARIOS[scenario]!
    const run = library === 'etcd3' ? etcd3! : ours
    const { context, close } = createScenarioContext(endpoints, `${scenario}/${library}/`, seconds)
    const before = process.cpuUsage()
    try {
      const result = await run(context)
      const { user, system } = process.cpuUsage(before)
      return { ...result, cpuMicros: user + system }
    } finally {
      close()
    }
  },
})
