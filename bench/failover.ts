/**
 * `npm run bench -- failover`: kills the leader again and again, on our server and on etcd, and
 * measures how long clients cannot write.
 *
 * Two clients write one key after another: one is connected to the leader, the other one to a
 * follower. The result is the gap between two acknowledged writes. All clusters run at the same
 * time and take turns, so that interference from other processes affects all of them. The killed
 * member is restarted before the next kill.
 */

import { writeFileSync } from 'node:fs'
import { parseFlags, printUsage, someOf, wholeNumber } from '../test/support/command-line.js'
import {
  ProcessCluster,
  type ProcessMember,
  waitFor,
} from '../test/support/processes/process-cluster.js'
import { type BenchmarkServer, findServers } from './benchmark-cluster.js'
import { type FailoverRow, failoverTable } from './failover-report.js'
import type { FailoverClients, FailoverGaps } from './failover-worker.js'
import { WorkerProcess } from './worker-process.js'

const WAYS = ['conclave', 'conclave-unary', 'etcd'] as const

const USAGE = `npm run bench -- failover [options]

  --kills N       number of kills of each server (50)
  --members N     cluster size (3)
  --ways LIST     servers and clients: ${WAYS.join(',')} (all);
                  conclave-unary uses unary calls, as etcd's clients do
  --json FILE     also write the gaps as JSON`

const FLAGS = {
  kills: { type: 'string' },
  members: { type: 'string' },
  ways: { type: 'string' },
  json: { type: 'string' },
  help: { type: 'boolean', short: 'h', default: false },
} as const

const KILLS = 50
const MEMBERS = 3
const REQUEST_TIMEOUT_MS = 60_000

/** Runs the benchmark. @throws UsageError */
export async function benchFailover(argv: readonly string[]): Promise<void> {
  const values = parseFlags(argv, FLAGS)
  if (values.help) return printUsage(USAGE)
  const kills = wholeNumber('kills', values.kills, KILLS, 1)
  const members = wholeNumber('members', values.members, MEMBERS, 3)
  const ways = someOf('ways', values.ways, WAYS)
  const servers = findServers()
  const trials: Trial[] = []
  try {
    for (const way of ways) {
      const server = servers.find(({ name }) => name.startsWith(way.replace('-unary', '')))
      if (server !== undefined) trials.push(await Trial.start(way, server, members))
    }
    for (let kill = 1; kill <= kills; kill++)
      for (const trial of trials) {
        const { leaderMs, followerMs } = await trial.killLeader()
        process.stderr.write(
          `  ${kill}/${kills} ${trial.way}: ${leaderMs.toFixed(1)} and ${followerMs.toFixed(1)} ms\n`,
        )
      }
  } finally {
    await Promise.all(trials.map((trial) => trial.stop()))
  }
  const rows = trials.map((trial): FailoverRow => ({ way: trial.way, members, kills: trial.kills }))
  process.stdout.write(failoverTable(rows))
  if (values.json !== undefined) writeFileSync(values.json, `${JSON.stringify(rows, null, 2)}\n`)
}

/** One cluster with its clients. */
class Trial {
  readonly way: string
  readonly kills: FailoverGaps[] = []
  readonly #cluster: ProcessCluster
  readonly #worker = new WorkerProcess('./failover-worker.js')

  static async start(way: string, { program }: BenchmarkServer, members: number): Promise<Trial> {
    const flags = ['--log-level=error']
    return new Trial(way, await ProcessCluster.start(members, { server: program, flags }))
  }

  private constructor(way: string, cluster: ProcessCluster) {
    this.way = way
    this.#cluster = cluster
  }

  /** Kills the leader, measures the gaps, and restarts the member. */
  async killLeader(): Promise<FailoverGaps> {
    const { members } = this.#cluster
    const leader = await this.#cluster.leader()
    const follower = members[(members.indexOf(leader) + 1) % members.length]!
    const clients: FailoverClients = {
      leader: leader.endpoint,
      follower: follower.endpoint,
      isUnary: this.way === 'conclave-unary',
    }
    await this.#request('connect', clients)
    await leader.end('SIGKILL')
    const gaps = await this.#request<FailoverGaps>('measure', null)
    this.kills.push(gaps)
    leader.start()
    await this.#waitUntilCaughtUp(leader)
    return gaps
  }

  async stop(): Promise<void> {
    await this.#worker.stop()
    await this.#cluster.stop()
  }

  async #waitUntilCaughtUp(restarted: ProcessMember): Promise<void> {
    await waitFor(`${restarted.name} to catch up`, async () => {
      const statuses = await Promise.all(this.#cluster.members.map((member) => member.status()))
      return new Set(statuses.map((status) => status?.raftAppliedIndex)).size === 1
    })
  }

  #request<T>(name: string, argument: unknown): Promise<T> {
    return this.#worker.request<T>(name, argument, REQUEST_TIMEOUT_MS)
  }
}
