/**
 * `npm run bench -- go`: runs etcd's own benchmark, which is written in Go, on our server and on
 * etcd.
 *
 * The servers take turns, in alternating order. The table shows the median of all rounds. The tool
 * `benchmark` from etcd's repository must be on the PATH, or BENCHMARK_BIN must contain its path.
 */

import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import {
  parseFlags,
  positiveNumber,
  printUsage,
  UsageError,
  wholeNumbers,
} from '../test/support/command-line.js'
import { findTool } from '../test/support/tools/find-tool.js'
import { type BenchmarkCluster, findServers } from './benchmark-cluster.js'
import { readUsage } from './process-usage.js'
import { markdown, median } from './report.js'

const KEYS = '--key-size=8 --val-size=256 --key-space-size=100000'

/** Arguments and number of requests for each workload. Its name ends with the number of clients. */
const WORKLOADS: Readonly<Record<string, readonly [args: string, total: number]>> = {
  range1000: ['range AAAAAAAA --clients=1000 --conns=100', 60_000],
  range1: ['range AAAAAAAA --clients=1 --conns=1', 8_000],
  put1000: [`put --clients=1000 --conns=100 ${KEYS}`, 60_000],
  put1: [`put --clients=1 --conns=1 ${KEYS}`, 3_000],
  txn1000: ['txn-put --clients=1000 --conns=100 --val-size=256 --key-space-size=100000', 40_000],
  stm20: ['stm --clients=20 --conns=20 --keys=1000', 10_000],
  keepalive100: ['lease-keepalive --clients=100 --conns=100', 30_000],
}

const NAMES = Object.keys(WORKLOADS)

const USAGE = `npm run bench -- go [options]

  --rounds N      number of rounds (3)
  --members LIST  cluster sizes (1)
  --only LIST     ${NAMES.join(',')} (all)`

const FLAGS = {
  rounds: { type: 'string', default: '3' },
  members: { type: 'string', default: '1' },
  only: { type: 'string', default: NAMES.join(',') },
  help: { type: 'boolean', short: 'h', default: false },
} as const

interface Sample {
  readonly perSecond: number
  readonly cpuMicros: number
}

/** Runs the benchmark. @throws {UsageError} */
export async function benchGo(argv: readonly string[]): Promise<void> {
  const values = parseFlags(argv, FLAGS)
  if (values.help) return printUsage(USAGE)
  const rounds = positiveNumber('rounds', values.rounds)
  const names = values.only.split(',')
  for (const name of names)
    if (!(name in WORKLOADS))
      throw new UsageError(`No workload is named "${name}"; use one of ${NAMES.join(', ')}`)
  const tool = findTool('benchmark', 'BENCHMARK_BIN')
  if (tool === undefined)
    throw new UsageError("Put etcd's `benchmark` tool on the PATH, or set BENCHMARK_BIN")
  const servers = findServers()
  for (const members of wholeNumbers('members', values.members)) {
    const running: [string, BenchmarkCluster][] = []
    try {
      for (const server of servers) running.push([server.name, await server.start(members)])
      const samples = await runRounds(tool, running, names, rounds)
      process.stdout.write(`Members: ${members}\n\n${formatTable(names, running, samples)}\n`)
    } finally {
      await Promise.all(running.map(([, cluster]) => cluster.stop()))
    }
  }
}

/** Returns the samples by workload and server. */
async function runRounds(
  tool: string,
  running: readonly [string, BenchmarkCluster][],
  names: readonly string[],
  rounds: number,
): Promise<ReadonlyMap<string, Sample[]>> {
  const samples = new Map<string, Sample[]>()
  for (let round = 0; round < rounds; round++)
    for (const name of names)
      for (const [server, cluster] of round % 2 === 0 ? running : [...running].reverse()) {
        process.stderr.write(`  round ${round + 1}: ${name}, ${server}\n`)
        const key = `${name} ${server}`
        samples.set(key, [...(samples.get(key) ?? []), await runOnce(tool, cluster, name)])
      }
  return samples
}

async function runOnce(tool: string, cluster: BenchmarkCluster, name: string): Promise<Sample> {
  const [args, total] = WORKLOADS[name]!
  const endpoints = cluster.endpoints.map((url) => new URL(url).host).join(',')
  const before = readUsage(cluster.pids)
  const { stdout } = await promisify(execFile)(
    tool,
    ['--endpoints', endpoints, ...args.split(' '), `--total=${total}`],
    { maxBuffer: 2 ** 26, timeout: 300_000 },
  )
  const after = readUsage(cluster.pids)
  const perSecond = Number(/Requests\/sec:\s*([\d.]+)/.exec(stdout)?.[1])
  if (!(perSecond > 0) || stdout.includes('Error distribution'))
    throw new Error(`benchmark ${name} failed: ${stdout.slice(-500)}`)
  const cpuMs = before && after ? after.cpuMs - before.cpuMs : Number.NaN
  return { perSecond, cpuMicros: (cpuMs * 1000) / total }
}

function formatTable(
  names: readonly string[],
  running: readonly [string, BenchmarkCluster][],
  samples: ReadonlyMap<string, Sample[]>,
): string {
  const servers = running.map(([server]) => server)
  const lines = names.map((name) => {
    const results = servers.map((server) => samples.get(`${name} ${server}`)!)
    const rates = results.map((each) => median(each.map(({ perSecond }) => perSecond)))
    const ratio = rates.length > 1 ? (rates[0]! / rates[1]!).toFixed(2) : ''
    return [
      name,
      ...rates.map((rate) => rate.toFixed(0)),
      ratio,
      ...results.map((each) => median(each.map(({ cpuMicros }) => cpuMicros)).toFixed(0)),
    ]
  })
  const header = [
    'workload',
    ...servers.map((server) => `${server}, requests/s`),
    'ratio',
    ...servers.map((server) => `${server}, CPU µs/request`),
  ]
  return markdown(header, lines)
}
