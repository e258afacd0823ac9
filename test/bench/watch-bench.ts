/**
 * `npm run bench -- watch`: measures many watchers and many leases, on our server and on etcd.
 *
 * | scenario | load |
 * | --- | --- |
 * | `one-client` | one client with 10,000 watchers, each on its own key; a put causes one event |
 * | `many-clients` | 100 clients with 1,000 watchers, all on one key; a put causes 1,000 events |
 * | `leases` | one client that keeps 10,000 leases alive; every renewal counts as an event |
 *
 * Each row has a new server and a new client process. A third process writes at a constant rate.
 * Each value contains the time at which it was written, so its age on delivery is the delay of the
 * event. Memory is the growth of resident memory while watchers or leases are created. The server's
 * CPU time includes the puts.
 */

import { writeFileSync } from 'node:fs'
import {
  parseFlags,
  positiveNumber,
  printUsage,
  someOf,
  wholeNumber,
} from '../support/command-line.js'
import { type BenchmarkCluster, type BenchmarkServer, findServers } from './benchmark-cluster.js'
import { readUsage } from './process-usage.js'
import { type WatchRow, watchTable } from './watch-report.js'
import type { WatchReport, WatchSetting } from './watch-worker.js'
import { WorkerProcess } from './worker-process.js'

const SCENARIOS = ['one-client', 'many-clients', 'leases'] as const

const WAYS = ['etcd3-on-etcd', 'conclave-on-etcd', 'conclave'] as const

const USAGE = `npm run bench -- watch [options]

  --scenarios LIST  ${SCENARIOS.join(',')} (all)
  --ways LIST       clients and servers: ${WAYS.join(',')} (all)
  --seconds N       duration of each row (10)
  --watchers N      number of watchers in one-client (10000)
  --clients N       number of clients in many-clients (100)
  --shared N        total number of watchers in many-clients (1000)
  --leases N        number of leases (10000)
  --ttl N           TTL of the leases in seconds; each is renewed three times per TTL (9)
  --rate N          puts per second in one-client (1000); many-clients uses a twentieth of this
  --json FILE       also write the rows as JSON`

const FLAGS = {
  scenarios: { type: 'string' },
  ways: { type: 'string' },
  seconds: { type: 'string', default: '10' },
  watchers: { type: 'string' },
  clients: { type: 'string' },
  shared: { type: 'string' },
  leases: { type: 'string' },
  ttl: { type: 'string' },
  rate: { type: 'string' },
  json: { type: 'string' },
  help: { type: 'boolean', short: 'h', default: false },
} as const

const REQUEST_TIMEOUT_MS = 120_000

/** Size of the load. */
interface Load {
  readonly seconds: number
  readonly clients: number
  /** Number of watchers or leases. */
  readonly count: number
  /** Puts per second. */
  readonly rate: number
  readonly ttl: number
}

/** Runs the benchmark. @throws UsageError */
export async function benchWatch(argv: readonly string[]): Promise<void> {
  const values = parseFlags(argv, FLAGS)
  if (values.help) return printUsage(USAGE)
  const number = (
    flag: 'watchers' | 'clients' | 'shared' | 'leases' | 'ttl' | 'rate',
    defaultValue: number,
  ) => wholeNumber(flag, values[flag], defaultValue, 1)
  const rate = number('rate', 1000)
  const all = { seconds: positiveNumber('seconds', values.seconds), ttl: number('ttl', 9) }
  const loads: Readonly<Record<(typeof SCENARIOS)[number], Load>> = {
    'one-client': { ...all, clients: 1, count: number('watchers', 10_000), rate },
    'many-clients': {
      ...{ ...all, clients: number('clients', 100), count: number('shared', 1_000) },
      rate: rate / 20,
    },
    leases: { ...all, clients: 1, count: number('leases', 10_000), rate: 0 },
  }
  const kinds = findServers()
  const rows: WatchRow[] = []
  for (const scenario of someOf('scenarios', values.scenarios, SCENARIOS))
    for (const way of someOf('ways', values.ways, WAYS)) {
      const kind = kinds.find(({ name }) => (name === 'conclave') === (way === 'conclave'))
      if (kind === undefined) continue
      process.stderr.write(`  ${scenario}, ${way}\n`)
      rows.push({ scenario, way, ...(await measure(kind, way, scenario, loads[scenario])) })
    }
  process.stdout.write(watchTable(rows))
  if (values.json !== undefined) writeFileSync(values.json, `${JSON.stringify(rows, null, 2)}\n`)
}

type Result = Omit<WatchRow, 'scenario' | 'way'>

async function measure(
  kind: BenchmarkServer,
  way: (typeof WAYS)[number],
  scenario: (typeof SCENARIOS)[number],
  load: Load,
): Promise<Result> {
  const server = await kind.start(1)
  const watcher = new WorkerProcess('./watch-worker.js')
  const writer = new WorkerProcess('./watch-worker.js')
  const { endpoints } = server
  const library = way === 'etcd3-on-etcd' ? 'etcd3' : 'conclave'
  const setting: WatchSetting = { library, endpoints, clients: load.clients }
  try {
    if (scenario === 'leases') return await keepAlive(server, watcher, setting, load)
    const keys = scenario === 'one-client' ? ownKeys(load.count) : ['watched']
    const watched = Array.from({ length: load.count }, (_, i) => keys[i % keys.length]!)
    const memory = await measureMemory(server, watcher, load.count, () =>
      watcher.request('watch', { ...setting, keys: watched }, REQUEST_TIMEOUT_MS),
    )
    const puts = { endpoints, keys, perSecond: load.rate }
    await writer.request('write', { ...puts, seconds: 1 }, REQUEST_TIMEOUT_MS)
    return {
      ...memory,
      ...(await measureEvents(server, watcher, () =>
        writer.request('write', { ...puts, seconds: load.seconds }, REQUEST_TIMEOUT_MS),
      )),
    }
  } catch (error) {
    return { failed: (error as Error).message }
  } finally {
    await Promise.all([watcher.stop(), writer.stop()])
    await server.stop()
  }
}

async function keepAlive(
  server: BenchmarkCluster,
  watcher: WorkerProcess,
  setting: WatchSetting,
  load: Load,
): Promise<Result> {
  const { count, ttl, seconds } = load
  const memory = await measureMemory(server, watcher, count, () =>
    watcher.request('leases', { ...setting, count, ttl }, REQUEST_TIMEOUT_MS),
  )
  const wait = () => new Promise((resolve) => setTimeout(resolve, seconds * 1000))
  const events = await measureEvents(server, watcher, wait)
  return {
    ...memory,
    ...events,
    p50Ms: undefined,
    p99Ms: undefined,
    duePerSecond: (count * 3) / ttl,
  }
}

function ownKeys(count: number): string[] {
  return Array.from({ length: count }, (_, i) => `watched/${String(i).padStart(8, '0')}`)
}

/**
 * Creates `count` watchers or leases, and returns by how much the resident memory of the client and
 * the server grows for each.
 */
async function measureMemory(
  server: BenchmarkCluster,
  watcher: WorkerProcess,
  count: number,
  create: () => Promise<unknown>,
) {
  const resident = async () => ({
    client: await watcher.request<number>('memory', null, REQUEST_TIMEOUT_MS),
    server: readUsage(server.pids)?.memoryBytes ?? Number.NaN,
  })
  const before = await resident()
  await create()
  const after = await resident()
  return {
    clientBytesEach: (after.client - before.client) / count,
    serverBytesEach: (after.server - before.server) / count,
  }
}

/** Returns the rate and delay of events during `load`, and the CPU time that they cost. */
async function measureEvents(
  server: BenchmarkCluster,
  watcher: WorkerProcess,
  load: () => Promise<unknown>,
) {
  await watcher.request('begin', null, REQUEST_TIMEOUT_MS)
  const before = readUsage(server.pids)?.cpuMs ?? Number.NaN
  await load()
  const report = await watcher.request<WatchReport>('report', null, REQUEST_TIMEOUT_MS)
  const after = readUsage(server.pids)?.cpuMs ?? Number.NaN
  return {
    eventsPerSecond: report.events / report.seconds,
    lost: report.lost,
    p50Ms: report.p50Ms,
    p99Ms: report.p99Ms,
    clientMicrosPerEvent: report.cpuMicros / report.events,
    serverMicrosPerEvent: ((after - before) * 1000) / report.events,
  }
}
