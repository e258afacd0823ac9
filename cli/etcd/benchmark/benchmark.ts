/** `conclave benchmark`: connects the clients and runs a workload. */

import { Cluster, Lease, Maintenance } from '../../../client/wire/methods.js'
import type { CliContext } from '../../core/cli-context.js'
import { ExitCode } from '../../core/cli-error.js'
import { createInterruptSignal } from '../../core/interruption.js'
import { createLoadClients } from './load.js'
import { range } from './range.js'
import {
  type BenchmarkFlags,
  BenchmarkRun,
  benchmarkError,
  type LoadFlags,
  type Workload,
} from './run.js'
import { transactions } from './stm.js'
import { watch, watchGet, watchLatency } from './watch.js'
import { put, txnMixed, txnPut } from './writes.js'

const TTL_SECONDS = 100

/** Measures renewals, with one lease for each client. */
const leaseKeepAlive: Workload<LoadFlags> = async (run, flags) => {
  const leases = await Promise.all(
    run.clients.map((client) => client.rpc(Lease.leaseGrant, { TTL: TTL_SECONDS })),
  )
  const measurements = await run.measure(flags, (client, _, worker) =>
    client.lease.keepAliveOnce(leases[worker]!.ID),
  )
  run.report('lease-keepalive', measurements)
  await Promise.allSettled(run.clients.map((client, i) => client.lease.revoke(leases[i]!.ID)))
}

const WORKLOADS = {
  put,
  range,
  'txn-put': txnPut,
  'txn-mixed': txnMixed,
  stm: transactions,
  'lease-keepalive': leaseKeepAlive,
  watch,
  'watch-get': watchGet,
  'watch-latency': watchLatency,
}

/** Name of a subcommand. */
export type WorkloadName = keyof typeof WORKLOADS

/** Runs a workload. An interrupted run reports the requests so far. Returns the exit code. */
export async function benchmark(
  context: CliContext,
  name: WorkloadName,
  args: readonly string[],
  flags: BenchmarkFlags,
): Promise<number> {
  const { conns, clients: length, targetLeader, autoSyncInterval: syncIntervalMs } = flags
  if (targetLeader && syncIntervalMs > 0)
    throw benchmarkError('--target-leader and --auto-sync-interval are mutually exclusive')
  const endpoints = targetLeader ? await findLeaderUrls(context) : context.options.endpoints
  const sync = syncIntervalMs > 0 ? { syncIntervalMs } : {}
  const connections = createLoadClients(context, Math.min(conns, length), endpoints, sync)
  const finished = new AbortController()
  try {
    // Connecting and logging in must not count as the latency of the first requests.
    for (const client of connections) await client.rpc(Cluster.memberList, {}, { intent: 'read' })
    const clients = Array.from({ length }, (_, i) => connections[i % connections.length]!)
    const signal = createInterruptSignal(finished.signal)
    await WORKLOADS[name](new BenchmarkRun(context, flags, clients, signal), flags as never, args)
    return signal.aborted ? ExitCode.INTERRUPTED : ExitCode.SUCCESS
  } finally {
    finished.abort()
    for (const client of connections) client.close()
  }
}

async function findLeaderUrls({ client }: CliContext): Promise<readonly string[]> {
  const { leader } = await client.rpc(Maintenance.status, {}, { intent: 'read' })
  const { members } = await client.rpc(Cluster.memberList, {}, { intent: 'read' })
  const urls = members.find(({ ID }) => ID === leader)?.clientURLs ?? []
  if (urls.length > 0) return urls
  throw benchmarkError('failed to find a leader endpoint: check `conclave endpoint status`')
}
