/**
 * `npm run bench -- recipes`: measures the recipes on our server and on etcd, and compares them
 * with the package etcd3 where it has the same recipe.
 *
 * Each row has a new cluster of one member and a new client process. CPU time includes the
 * preparation of the scenario. All processes share the same cores, so compare ratios only.
 */

import { writeFileSync } from 'node:fs'
import { parseFlags, positiveNumber, printUsage, someOf } from '../test/support/command-line.js'
import { type BenchmarkServer, findServers } from './benchmark-cluster.js'
import { readUsage } from './process-usage.js'
import { SCENARIOS } from './recipes/scenarios.js'
import { type RecipeRow, recipesTable } from './recipes-report.js'
import type { RecipeReport, RecipeTask } from './recipes-worker.js'
import { WorkerProcess } from './worker-process.js'

const NAMES = Object.keys(SCENARIOS)
const WAYS = ['etcd3-on-etcd', 'conclave-on-etcd', 'conclave'] as const
/** A client library and the server that it uses. */
type Way = (typeof WAYS)[number]

const USAGE = `npm run bench -- recipes [options]

  --scenarios LIST  ${NAMES.join(',')} (all)
  --ways LIST       clients and servers: ${WAYS.join(',')} (all)
  --seconds N       duration of each row (3)
  --json FILE       also write the rows as JSON`

const FLAGS = {
  scenarios: { type: 'string' },
  ways: { type: 'string' },
  seconds: { type: 'string', default: '3' },
  json: { type: 'string' },
  help: { type: 'boolean', short: 'h', default: false },
} as const

const RUN_TIMEOUT_MS = 120_000

/** Runs the benchmark. @throws UsageError */
export async function benchRecipes(argv: readonly string[]): Promise<void> {
  const values = parseFlags(argv, FLAGS)
  if (values.help) return printUsage(USAGE)
  const seconds = positiveNumber('seconds', values.seconds)
  const ways = someOf('ways', values.ways, WAYS)
  const kinds = findServers()
  const rows: RecipeRow[] = []
  for (const scenario of someOf('scenarios', values.scenarios, NAMES))
    for (const way of ways) {
      const kind = kinds.find(({ name }) => (name === 'conclave') === (way === 'conclave'))
      const isMissing = way === 'etcd3-on-etcd' && SCENARIOS[scenario]!.etcd3 === undefined
      if (kind === undefined || isMissing) continue
      process.stderr.write(`  ${scenario}, ${way}\n`)
      rows.push({ scenario, way, ...(await measure(kind, way, scenario, seconds)) })
    }
  process.stdout.write(recipesTable(rows))
  if (values.json !== undefined) writeFileSync(values.json, `${JSON.stringify(rows, null, 2)}\n`)
}

async function measure(
  kind: BenchmarkServer,
  way: Way,
  scenario: string,
  seconds: number,
): Promise<Omit<RecipeRow, 'scenario' | 'way'>> {
  const server = await kind.start(1)
  const worker = new WorkerProcess('./recipes-worker.js')
  try {
    const { endpoints, pids } = server
    const library = way === 'etcd3-on-etcd' ? 'etcd3' : 'conclave'
    const task: RecipeTask = { scenario, library, endpoints, seconds }
    const before = readUsage(pids)?.cpuMs ?? Number.NaN
    const report = await worker.request<RecipeReport>('run', task, RUN_TIMEOUT_MS)
    const after = readUsage(pids)?.cpuMs ?? Number.NaN
    return { report, serverMicros: (after - before) * 1000 }
  } catch (error) {
    return { failed: (error as Error).message }
  } finally {
    await worker.stop()
    await server.stop()
  }
}
