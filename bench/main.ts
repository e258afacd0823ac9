/** `npm run bench -- NAME [options]`: runs a benchmark. The default is `peers`. */

import { orUsage, printUsage, UsageError } from '../test/support/command-line.js'
import { useOwnTemporaryDirectory } from '../test/support/processes/end-with-parent.js'
import { benchAbuse } from './abuse/bench.js'
import { benchAuthorize } from './authorize.js'
import { benchBreadth } from './breadth/bench.js'
import { benchDashboard } from './dashboard/bench.js'
import { benchFailover } from './failover.js'
import { benchGo } from './go.js'
import { benchHandover } from './handover/bench.js'
import { benchIdle } from './idle.js'
import { benchIsolation } from './isolation.js'
import { benchOperations } from './operations.js'
import { benchPeers } from './peers/bench.js'
import { benchRecipes } from './recipes-bench.js'
import { benchShards } from './shards/bench.js'
import { benchStalls } from './stalls/bench.js'

const BENCHMARKS = {
  go: benchGo,
  recipes: benchRecipes,
  peers: benchPeers,
  breadth: benchBreadth,
  handover: benchHandover,
  shards: benchShards,
  stalls: benchStalls,
  operations: benchOperations,
  failover: benchFailover,
  idle: benchIdle,
  abuse: benchAbuse,
  dashboard: benchDashboard,
  authorize: benchAuthorize,
  isolation: benchIsolation,
}

const NAMES = Object.keys(BENCHMARKS)

const USAGE = `npm run bench -- ${NAMES.join('|')} [options]

To list the options of a benchmark: npm run bench -- NAME --help`

useOwnTemporaryDirectory()
process.exitCode = await orUsage(async () => {
  const [name, ...rest] = process.argv.slice(2)
  if (name === '--help' || name === '-h') printUsage(USAGE)
  else if (name === undefined || name.startsWith('-')) await benchPeers(process.argv.slice(2))
  else if (name in BENCHMARKS) await BENCHMARKS[name as keyof typeof BENCHMARKS](rest)
  else throw new UsageError(`No benchmark is named "${name}"; use one of ${NAMES.join(', ')}`)
  return 0
})
