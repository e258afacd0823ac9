/**
 * `npm run bench -- large`: measures the latency of small puts and gets during large requests, on
 * our server and on etcd.
 *
 * The servers take turns. A separate process makes the small calls. Responses to large requests are
 * not decoded, so that the client needs little CPU time.
 */

import type { Channel } from '../../client/host/transport.js'
import { GrpcTransport } from '../../client/host/transport-grpc.js'
import type { Codec } from '../../client/wire/codec.js'
import { SortOrder, SortTarget } from '../../client/wire/generated/rpc.js'
import type { Method } from '../../client/wire/method.js'
import { KV, Lease, Maintenance } from '../../client/wire/methods.js'
import { parseFlags, printUsage, UsageError, wholeNumbers } from '../support/command-line.js'
import { type BenchmarkCluster, findServers } from './benchmark-cluster.js'
import { fillStore } from './fill-store.js'
import type { ProbeResult } from './large-probe.js'
import { formatQuantile, markdown } from './report.js'
import { WorkerProcess } from './worker-process.js'

const VALUE = Buffer.alloc(100, 'v')
const TIMEOUT_MS = 120_000
const LEASE_ID = 4711n
/** The small calls continue for this time after the large request, which may leave work behind. */
const SETTLE_MS = 500
const ALL = { key: Buffer.from('key/'), rangeEnd: Buffer.from('key0') }

/** Sends large requests and waits for their responses. */
type LargeRequest = (channels: readonly Channel[]) => Promise<unknown>

/** Requests by name. They run in this order, because the later ones delete and replace the keys. */
const REQUESTS: Readonly<Record<string, LargeRequest>> = {
  range: ([channel]) => call(channel!, KV.range, ALL),
  '4 ranges': (channels) => Promise.all(channels.map((channel) => call(channel, KV.range, ALL))),
  'sorted range': ([channel]) =>
    call(channel!, KV.range, {
      ...{ ...ALL, limit: 10 },
      ...{ sortTarget: SortTarget.VALUE, sortOrder: SortOrder.DESCEND },
    }),
  'old count': async ([channel]) => {
    const { header } = await channel!.call(KV.range, { key: ALL.key })
    await channel!.call(KV.put, { key: ALL.key, value: VALUE })
    return call(channel!, KV.range, { ...ALL, revision: header!.revision, countOnly: true })
  },
  txn: ([channel]) => {
    const success = [{ requestRange: ALL }, { requestPut: { key: ALL.key, value: VALUE } }]
    return call(channel!, KV.txn, { success })
  },
  hash: ([channel]) => call(channel!, Maintenance.hashKV, {}),
  delete: ([channel]) => call(channel!, KV.deleteRange, ALL),
  compact: async ([channel]) => {
    const { header } = await channel!.call(KV.range, { key: ALL.key })
    return call(channel!, KV.compact, { revision: header!.revision, physical: true })
  },
  revoke: ([channel]) => call(channel!, Lease.leaseRevoke, { ID: LEASE_ID }),
}

const NAMES = Object.keys(REQUESTS)

const USAGE = `npm run bench -- large [options]

  --keys LIST     numbers of keys in the store (200000)
  --members LIST  cluster sizes (1)
  --only LIST     ${NAMES.join(',')} (all)`

const FLAGS = {
  keys: { type: 'string', default: '200000' },
  members: { type: 'string', default: '1' },
  only: { type: 'string', default: NAMES.join(',') },
  help: { type: 'boolean', short: 'h', default: false },
} as const

/** Runs the benchmark. @throws UsageError */
export async function benchLarge(argv: readonly string[]): Promise<void> {
  const values = parseFlags(argv, FLAGS)
  if (values.help) return printUsage(USAGE)
  const names = values.only.split(',')
  for (const name of names)
    if (!(name in REQUESTS))
      throw new UsageError(`No request is named "${name}"; use one of ${NAMES.join(', ')}`)
  const lines: string[][] = []
  const kinds = findServers()
  for (const members of wholeNumbers('members', values.members)) {
    for (const keys of wholeNumbers('keys', values.keys)) {
      for (const kind of kinds) {
        const cluster = await kind.start(members)
        try {
          for (const cells of await measure(cluster, keys, names))
            lines.push([String(members), String(keys), kind.name, ...cells])
        } finally {
          await cluster.stop()
        }
      }
    }
  }
  process.stdout.write(markdown(HEADER, lines))
}

const HEADER = [
  'members',
  'keys',
  'server',
  'request',
  'took ms',
  'put p99',
  'put max',
  'get p99',
  'get max',
  'terms',
]

async function measure(
  { leader: endpoint }: BenchmarkCluster,
  keys: number,
  names: readonly string[],
): Promise<string[][]> {
  const transport = new GrpcTransport()
  const channels = Array.from({ length: 4 }, () => transport.connect(endpoint))
  const probe = new WorkerProcess('large-probe.js')
  const lines: string[][] = []
  try {
    await fillStore(channels, { keys, value: VALUE })
    for (const name of names) {
      process.stderr.write(`  ${name}, ${keys} keys\n`)
      if (name === 'revoke') {
        await channels[0]!.call(Lease.leaseGrant, { ID: LEASE_ID, TTL: 3600 })
        await fillStore(channels, { keys, value: VALUE, lease: LEASE_ID })
      }
      const term = await readTerm(channels[0]!)
      await probe.request('start', { endpoint }, TIMEOUT_MS)
      const startedMs = performance.now()
      const failure = await REQUESTS[name]!(channels).then(
        () => '',
        (error: Error) => ` (${error.message})`,
      )
      const tookMs = performance.now() - startedMs
      await new Promise((resolve) => setTimeout(resolve, SETTLE_MS))
      const { putMs, getMs, failures } = await probe.request<ProbeResult>('stop', {}, TIMEOUT_MS)
      const lost = failures.length > 0 ? `, ${failures.length} small calls failed` : ''
      lines.push([
        name + failure + lost,
        tookMs.toFixed(0),
        ...[putMs, getMs].flatMap((each) => [formatQuantile(each, 0.99), formatQuantile(each, 1)]),
        String((await readTerm(channels[0]!)) - term),
      ])
    }
  } finally {
    for (const channel of channels) channel.close()
    await probe.stop()
  }
  return lines
}

/** Makes a call without decoding its response. */
function call<Request, Response>(
  channel: Channel,
  method: Method<Request, Response, 'unary'>,
  request: Parameters<Codec<Request>['create']>[0],
): Promise<unknown> {
  const response = { ...method.response, decode: () => ({}) as Response }
  return channel.call({ ...method, response }, request ?? {}, { timeoutMs: TIMEOUT_MS })
}

async function readTerm(channel: Channel): Promise<number> {
  return (await channel.call(Maintenance.status, {}, { timeoutMs: TIMEOUT_MS })).raftTerm
}
