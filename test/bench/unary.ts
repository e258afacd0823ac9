/**
 * `npm run bench -- unary`: measures puts and ranges with unary calls, on our server and on etcd.
 *
 * For each number of members and callers, both servers run at the same time and take turns, so that
 * interference from other processes affects both. The load generator uses the same cores, so
 * compare ratios only.
 */

import { writeFileSync } from 'node:fs'
import { parseFlags, positiveNumber, printUsage, wholeNumbers } from '../support/command-line.js'
import { type BenchmarkCluster, type BenchmarkServer, findServers } from './benchmark-cluster.js'
import { Load, type LoadResult, type Operation } from './load.js'
import { readUsage } from './process-usage.js'
import { type Row, table } from './report.js'

const WARM_UP_SECONDS = 1

const USAGE = `npm run bench -- unary [options]

  --seconds N     duration of the load for each row of the table (3)
  --callers LIST  numbers of concurrent callers (1,100,1000)
  --members LIST  cluster sizes (1,3)
  --json FILE     also write the rows as JSON`

const FLAGS = {
  seconds: { type: 'string', default: '3' },
  callers: { type: 'string', default: '1,100,1000' },
  members: { type: 'string', default: '1,3' },
  json: { type: 'string' },
  help: { type: 'boolean', short: 'h', default: false },
} as const

type RunningClusters = readonly (readonly [BenchmarkServer, BenchmarkCluster])[]

/** Runs the benchmark. @throws UsageError */
export async function benchUnary(argv: readonly string[]): Promise<void> {
  const values = parseFlags(argv, FLAGS)
  if (values.help) return printUsage(USAGE)
  const seconds = positiveNumber('seconds', values.seconds)
  const kinds = findServers()
  const rows: Row[] = []
  for (const members of wholeNumbers('members', values.members)) {
    const running = await startAll(kinds, members)
    try {
      for (const callers of wholeNumbers('callers', values.callers))
        for (const operation of ['put', 'range'] as const)
          for (const [kind, cluster] of running)
            rows.push(await measure(kind, cluster, { members, callers, operation, seconds }))
    } finally {
      await Promise.all(running.map(([, cluster]) => cluster.stop()))
    }
  }
  process.stdout.write(table(rows))
  if (values.json !== undefined) writeFileSync(values.json, `${JSON.stringify(rows, null, 2)}\n`)
}

async function startAll(
  kinds: readonly BenchmarkServer[],
  members: number,
): Promise<RunningClusters> {
  const running: (readonly [BenchmarkServer, BenchmarkCluster])[] = []
  for (const kind of kinds) running.push([kind, await kind.start(members)])
  return running
}

interface Measurement {
  readonly members: number
  readonly callers: number
  readonly operation: Operation
  readonly seconds: number
}

async function measure(
  kind: BenchmarkServer,
  cluster: BenchmarkCluster,
  { members, callers, operation, seconds }: Measurement,
): Promise<Row> {
  process.stderr.write(`  ${kind.name}: ${operation}, ${callers} callers, ${members} members\n`)
  const load = new Load(cluster.leader, callers)
  try {
    await load.fill()
    await load.run(operation, WARM_UP_SECONDS)
    const before = readUsage(cluster.pids)
    const result: LoadResult = await load.run(operation, seconds)
    const after = readUsage(cluster.pids)
    const cpuMs = before && after ? after.cpuMs - before.cpuMs : Number.NaN
    return {
      server: kind.name,
      members,
      operation,
      callers,
      perSecond: result.operations / result.seconds,
      p50Ms: result.p50Ms,
      p99Ms: result.p99Ms,
      cpuMicrosPerOperation: (cpuMs * 1000) / result.operations,
      memoryBytes: after?.memoryBytes ?? Number.NaN,
      failures: result.failures,
    }
  } finally {
    load.close()
  }
}
