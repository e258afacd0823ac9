/**
 * `npm run bench -- idle`: the CPU time of three members without clients, beside etcd's. Both
 * clusters run at the same time, so that other processes affect both.
 */

import { setTimeout as sleep } from 'node:timers/promises'
import { parseFlags, printUsage, wholeNumber } from '../test/support/command-line.js'
import { type BenchmarkCluster, findServers } from './benchmark-cluster.js'
import { readUsage } from './process-usage.js'
import { markdown } from './report.js'

const USAGE = `npm run bench -- idle [options]

  --seconds N     duration of a round (30)
  --rounds N      number of rounds; V8 still compiles code during the first ones (6)
  --scrape        first read /metrics, after which a member samples its event loop`

const FLAGS = {
  seconds: { type: 'string' },
  rounds: { type: 'string' },
  scrape: { type: 'boolean', default: false },
  help: { type: 'boolean', short: 'h', default: false },
} as const

/** Runs the benchmark. Linux only. @throws UsageError */
export async function benchIdle(argv: readonly string[]): Promise<void> {
  const values = parseFlags(argv, FLAGS)
  if (values.help) return printUsage(USAGE)
  const seconds = wholeNumber('seconds', values.seconds, 30, 1)
  const rounds = wholeNumber('rounds', values.rounds, 6, 1)
  const servers = findServers()
  const clusters: BenchmarkCluster[] = []
  const lines: string[][] = []
  try {
    for (const server of servers) clusters.push(await server.start(3))
    if (values.scrape)
      for (const endpoint of clusters.flatMap(({ endpoints }) => endpoints))
        await (await fetch(`${endpoint}/metrics`)).text()
    for (let round = 0; round < rounds; round++) {
      const before = clusters.map(readCpuMs)
      await sleep(seconds * 1000)
      const rates = clusters.map((cluster, i) => (readCpuMs(cluster) - before[i]!) / seconds)
      lines.push([
        `${round * seconds} to ${(round + 1) * seconds}`,
        ...rates.map((rate) => rate.toFixed(1)),
        rates[1] ? (rates[0]! / rates[1]).toFixed(2) : '',
      ])
    }
  } finally {
    await Promise.all(clusters.map((cluster) => cluster.stop()))
  }
  const header = ['seconds', ...servers.map(({ name }) => `${name}, CPU ms/s`), 'of etcd']
  process.stdout.write(markdown(header, lines))
}

function readCpuMs({ pids }: BenchmarkCluster): number {
  const usage = readUsage(pids)
  if (usage !== undefined) return usage.cpuMs
  throw new Error(`Could not read processes ${pids.join(', ')} in /proc. They must run, on Linux.`)
}
