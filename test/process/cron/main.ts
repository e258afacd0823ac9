/**
 * `npm run cron-fleet`: checks that no tick runs twice and that jobs keep running, while cron
 * workers are killed and paused.
 */

import { command } from '../../support/command-line.js'
import { formatCounts, ROUND_FLAGS, roundUsage, runRounds } from '../fault-rounds.js'
import { runFleet } from './fleet.js'

process.exitCode = await command(roundUsage('cron-fleet'), ROUND_FLAGS, (values) =>
  runRounds(values, [
    async (options) => {
      const result = await runFleet(options)
      const { runs, longestGapMs } = result
      const lines = [
        `runs: ${formatCounts(runs)}`,
        `longest time between two runs of a job: ${Math.round(longestGapMs)} ms`,
      ]
      return { result, lines }
    },
  ]),
)
