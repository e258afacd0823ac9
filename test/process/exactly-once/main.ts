/**
 * `npm run exactly-once`: checks that no write is lost or applied twice on a real cluster while
 * faults are injected.
 */

import { command, someOf } from '../../support/command-line.js'
import { formatCounts, ROUND_FLAGS, roundUsage, runRounds } from '../fault-rounds.js'
import { runMarkerRound } from './run-marker-round.js'

const USAGE = roundUsage(
  'exactly-once',
  '  --pipeline LIST  require, off, or both in turn, each for the whole time (require,off)\n',
)

process.exitCode = await command(
  USAGE,
  { ...ROUND_FLAGS, pipeline: { type: 'string' } },
  (values) =>
    runRounds(
      values,
      someOf('pipeline', values.pipeline, ['require', 'off']).map((pipeline) => async (options) => {
        const result = await runMarkerRound({ ...options, pipeline })
        const { operations, outcomes, applied, duplicates, streams, resent } = result
        const lines = [
          `pipeline: ${pipeline}`,
          `operations: ${operations}; writes: ${formatCounts(outcomes)}`,
          `applied: ${applied}, duplicates: ${duplicates}`,
          `pipeline streams: ${streams}, resent calls: ${resent}`,
          `longest time without a response: ${Math.round(result.longestSilenceMs)} ms`,
        ]
        return { result, lines }
      }),
    ),
)
