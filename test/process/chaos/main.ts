/** `npm run chaos`: runs all workloads and checkers on a real cluster while faults are injected. */

import { command } from '../../support/command-line.js'
import { formatCounts, ROUND_FLAGS, roundUsage, runRounds } from '../fault-rounds.js'
import { type Progress, runChaosRound } from './chaos-round.js'

const USAGE = roundUsage(
  'chaos',
  '\nIn rounds with an odd seed, the members connect to each other with TLS.',
)

process.exitCode = await command(USAGE, ROUND_FLAGS, (values) =>
  runRounds(values, [
    async (options) => {
      const peerTls = options.seed % 2 === 1
      const result = await runChaosRound({ ...options, peerTls, onProgress })
      const { outcomes, longestGapMs, leasesExpired, revisions } = result
      const lines = [
        `peers: ${peerTls ? 'TLS' : 'plain text'}`,
        `operations: ${formatCounts(outcomes)}`,
        `revisions: ${revisions}, expired leases: ${leasesExpired}`,
        `longest time without an acknowledged write: ${Math.round(longestGapMs)} ms`,
      ]
      return { result, lines }
    },
  ]),
)

function onProgress({ operations, faults, sinceWriteMs }: Progress): void {
  const written = `last write ${Math.round(sinceWriteMs)} ms ago`
  console.log(`${operations} operations, ${faults} faults, ${written}`)
}
