/**
 * `npm run bench -- client`: compares the package etcd3 on etcd, our client on etcd, and our client
 * on our server, both with unary calls and with the pipeline.
 *
 * For each number of members, both clusters run at the same time. For each operation and number of
 * callers, the clients take turns in short slices, so that interference from other processes
 * affects all of them. Each client has its own process, so that its CPU time can be measured. All
 * processes share the same cores, so compare ratios only.
 */

import { writeFileSync } from 'node:fs'
import { cpus } from 'node:os'
import {
  parseFlags,
  positiveNumber,
  printUsage,
  someOf,
  wholeNumber,
  wholeNumbers,
} from '../support/command-line.js'
import { type BenchmarkCluster, type BenchmarkServer, findServers } from './benchmark-cluster.js'
import { type ClientRow, clientTable, compareWithEtcd } from './client-report.js'
import type { Preparation, Slice, WorkerReport } from './client-worker.js'
import { type DriverName, OPERATIONS, type Operation } from './driver.js'
import { readUsage } from './process-usage.js'
import { WorkerProcess } from './worker-process.js'

const USAGE = `npm run bench -- client [options]

  --seconds N     duration of the load for each row of the table (3)
  --slices N      number of slices into which it is divided (3)
  --ops LIST      operations: ${OPERATIONS.join(',')} (all)
  --callers LIST  numbers of concurrent callers (1,100,1000,5000)
  --members LIST  cluster sizes (1,3)
  --ways LIST     clients and servers: ${wayNames().join(',')} (all)
  --target T      all or leader: the members that the clients connect to (all)
  --json FILE     also write the rows as JSON`

const FLAGS = {
  seconds: { type: 'string', default: '3' },
  slices: { type: 'string', default: '3' },
  ops: { type: 'string' },
  callers: { type: 'string', default: '1,100,1000,5000' },
  members: { type: 'string', default: '1,3' },
  ways: { type: 'string' },
  target: { type: 'string', default: 'all' },
  json: { type: 'string' },
  help: { type: 'boolean', short: 'h', default: false },
} as const

const WARM_UP_SECONDS = 1
/** Timeout for the preparation of a client, and for pending calls at the end of a slice. */
const REQUEST_TIMEOUT_MS = 60_000

/** A client library and the server that it uses. */
interface Way {
  readonly name: string
  readonly driver: DriverName
  readonly server: 'etcd' | 'conclave'
}

function ways(): readonly Way[] {
  return [
    { name: 'etcd3-on-etcd', driver: 'etcd3', server: 'etcd' },
    { name: 'conclave-on-etcd', driver: 'conclave', server: 'etcd' },
    { name: 'conclave-unary', driver: 'conclave-unary', server: 'conclave' },
    { name: 'conclave', driver: 'conclave', server: 'conclave' },
  ]
}

function wayNames(): string[] {
  return ways().map(({ name }) => name)
}

interface Measurement {
  readonly members: number
  readonly operation: Operation
  readonly callers: number
  readonly seconds: number
  readonly slices: number
}

/** Runs the benchmark. @throws UsageError */
export async function benchClient(argv: readonly string[]): Promise<void> {
  const values = parseFlags(argv, FLAGS)
  if (values.help) return printUsage(USAGE)
  const seconds = positiveNumber('seconds', values.seconds)
  const slices = wholeNumber('slices', values.slices, 3, 1)
  const chosen = new Set(someOf('ways', values.ways, wayNames()))
  const [target] = someOf('target', values.target, ['all', 'leader'])
  const kinds = findServers()
  const rows: ClientRow[] = []
  for (const members of wholeNumbers('members', values.members)) {
    const clusters = await startAll(kinds, members)
    try {
      for (const operation of someOf('ops', values.ops, OPERATIONS))
        for (const callers of wholeNumbers('callers', values.callers)) {
          const parts = ways()
            .filter(({ name, server }) => chosen.has(name) && clusters.has(server))
            .map((way) => new BenchmarkedWay(way, clusters.get(way.server)!, target === 'leader'))
          rows.push(...(await measure(parts, { members, operation, callers, seconds, slices })))
        }
    } finally {
      await Promise.all([...clusters.values()].map((cluster) => cluster.stop()))
    }
  }
  process.stdout.write(clientTable(rows) + compareWithEtcd(rows))
  if (values.json !== undefined) {
    const machine = { cores: cpus().length, cpu: cpus()[0]?.model, node: process.version }
    const report = { machine, servers: kinds.map(({ name }) => name), rows }
    writeFileSync(values.json, `${JSON.stringify(report, null, 2)}\n`)
  }
}

async function startAll(
  kinds: readonly BenchmarkServer[],
  members: number,
): Promise<Map<Way['server'], BenchmarkCluster>> {
  const clusters = new Map<Way['server'], BenchmarkCluster>()
  for (const kind of kinds)
    clusters.set(kind.name === 'conclave' ? 'conclave' : 'etcd', await kind.start(members))
  return clusters
}

/** A client in one measurement, with its process and its totals so far. */
class BenchmarkedWay {
  readonly way: Way
  readonly #cluster: BenchmarkCluster
  readonly #endpoints: readonly string[]
  readonly #worker = new WorkerProcess('./client-worker.js')
  #clientMicros = 0
  #serverMicros = 0
  #failure: string | undefined

  constructor(way: Way, cluster: BenchmarkCluster, leaderOnly: boolean) {
    this.way = way
    this.#cluster = cluster
    this.#endpoints = leaderOnly ? [cluster.leader] : cluster.endpoints
  }

  async prepare({ operation, callers, members }: Measurement): Promise<void> {
    const preparation: Preparation = {
      ...{ driver: this.way.driver, endpoints: this.#endpoints, operation, callers },
      scope: `${this.way.name}/${operation}/${members}/${callers}/`,
    }
    await this.#try(async () => {
      await this.#worker.request('prepare', preparation, REQUEST_TIMEOUT_MS)
      await this.#run(WARM_UP_SECONDS)
      await this.#worker.request('begin', null, REQUEST_TIMEOUT_MS)
    })
  }

  async runSlice(seconds: number): Promise<void> {
    await this.#try(async () => {
      const before = readUsage(this.#cluster.pids)?.cpuMs ?? Number.NaN
      const { cpuMicros } = await this.#run(seconds)
      const after = readUsage(this.#cluster.pids)?.cpuMs ?? Number.NaN
      this.#clientMicros += cpuMicros
      this.#serverMicros += (after - before) * 1000
    })
  }

  async createRow({ members, operation, callers }: Measurement): Promise<ClientRow> {
    const place = { way: this.way.name, members, operation, callers }
    const report = await this.#try(() =>
      this.#worker.request<WorkerReport>('report', null, REQUEST_TIMEOUT_MS),
    )
    await this.#worker.stop()
    if (report === undefined) return { ...place, failed: this.#failure ?? 'failed' }
    return {
      ...place,
      transport: report.transport,
      perSecond: report.operations / report.seconds,
      p50Ms: report.p50Ms,
      p99Ms: report.p99Ms,
      clientMicrosPerOperation: this.#clientMicros / report.operations,
      serverMicrosPerOperation: this.#serverMicros / report.operations,
      clientMemoryBytes: report.memoryBytes,
      serverMemoryBytes: readUsage(this.#cluster.pids)?.memoryBytes ?? Number.NaN,
      failures: report.failures,
      firstFailure: report.firstFailure,
    }
  }

  #run(seconds: number): Promise<Slice> {
    return this.#worker.request<Slice>('run', { seconds }, seconds * 1000 + REQUEST_TIMEOUT_MS)
  }

  /**
   * Runs a step of the measurement. An error, such as an unsupported operation, is reported in the
   * client's row, and the other clients continue.
   */
  async #try<T>(step: () => Promise<T>): Promise<T | undefined> {
    if (this.#failure !== undefined) return undefined
    try {
      return await step()
    } catch (error) {
      this.#failure = (error as Error).message
      return undefined
    }
  }
}

async function measure(
  parts: readonly BenchmarkedWay[],
  measurement: Measurement,
): Promise<ClientRow[]> {
  const { members, operation, callers, seconds, slices } = measurement
  process.stderr.write(`  ${operation}, ${callers} callers, ${members} members\n`)
  for (const part of parts) await part.prepare(measurement)
  for (let i = 0; i < slices; i++) for (const part of parts) await part.runSlice(seconds / slices)
  const rows: ClientRow[] = []
  for (const part of parts) rows.push(await part.createRow(measurement))
  return rows
}
