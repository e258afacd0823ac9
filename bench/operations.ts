/**
 * `npm run bench -- operations`: measures how long maintenance takes with a large store, and the
 * latency of small puts meanwhile, on our server and on etcd. The servers take turns.
 */

import { GrpcTransport } from '../client/host/transport-grpc.js'
import { parseFlags, printUsage, someOf, wholeNumber } from '../test/support/command-line.js'
import { ProcessCluster } from '../test/support/processes/process-cluster.js'
import { type BenchmarkServer, findServers } from './benchmark-cluster.js'
import type { ProbeResult } from './latency-probe.js'
import { OPERATIONS, type Operation, type OperationTarget, TIMEOUT_MS } from './operations-list.js'
import { formatQuantile, markdown } from './report.js'
import { WorkerProcess } from './worker-process.js'

const KEYS = 1_000_000
const VALUE_BYTES = 256
const NAMES = OPERATIONS.map(({ name }) => name)

const USAGE = `npm run bench -- operations [options]

  --keys N         number of keys (${KEYS})
  --value-bytes N  size of each value (${VALUE_BYTES})
  --only LIST      ${NAMES.join(',')} (all); load always runs`

const FLAGS = {
  keys: { type: 'string' },
  'value-bytes': { type: 'string' },
  only: { type: 'string' },
  help: { type: 'boolean', short: 'h', default: false },
} as const

/** Members compact their log early, so that a new member needs a snapshot. */
const SERVER_FLAGS = ['--snapshot-count=1000', `--quota-backend-bytes=${8 * 2 ** 30}`]

const HEADER = ['operation', 'server', 'seconds', 'put p99 ms', 'put max ms', 'failed calls']

/** Runs the benchmark. @throws {UsageError} */
export async function benchOperations(argv: readonly string[]): Promise<void> {
  const values = parseFlags(argv, FLAGS)
  if (values.help) return printUsage(USAGE)
  const contents = {
    keys: wholeNumber('keys', values.keys, KEYS, 1),
    value: Buffer.alloc(wholeNumber('value-bytes', values['value-bytes'], VALUE_BYTES, 1), 'v'),
  }
  const names = ['load', ...someOf('only', values.only, NAMES)]
  const operations = OPERATIONS.filter(({ name }) => names.includes(name))
  const tables: string[][][] = []
  for (const server of findServers()) tables.push(await measureServer(server, operations, contents))
  const lines = operations.flatMap((_, row) => tables.map((table) => table[row]!))
  process.stdout.write(markdown(HEADER, lines))
}

async function measureServer(
  server: BenchmarkServer,
  operations: readonly Operation[],
  contents: OperationTarget['contents'],
): Promise<string[][]> {
  const cluster = await ProcessCluster.start(1, { server: server.program, flags: SERVER_FLAGS })
  const member = cluster.members[0]!
  const probe = new WorkerProcess('latency-probe.js')
  const lines: string[][] = []
  try {
    for (const operation of operations) {
      const channel = new GrpcTransport().connect(member.endpoint)
      const target = { cluster, member, channel, contents }
      const cells = await measure(operation, target, probe).finally(() => channel.close())
      process.stderr.write(`  ${server.name}, ${operation.name}: ${cells[0]} s\n`)
      lines.push([operation.name, server.name, ...cells])
    }
  } finally {
    await probe.stop()
    await cluster.stop()
  }
  return lines
}

async function measure(
  { prepare, run, isOffline }: Operation,
  target: OperationTarget,
  probe: WorkerProcess,
): Promise<string[]> {
  await prepare?.(target)
  if (!isOffline) await probe.request('start', { endpoint: target.member.endpoint }, TIMEOUT_MS)
  const startedMs = performance.now()
  await run(target)
  const seconds = ((performance.now() - startedMs) / 1000).toFixed(1)
  if (isOffline) return [seconds, '', '', '']
  const { putMs, failures } = await probe.request<ProbeResult>('stop', {}, TIMEOUT_MS)
  return [seconds, formatQuantile(putMs, 0.99), formatQuantile(putMs, 1), String(failures.length)]
}
