/** Asks one endpoint for its status and metrics, and finds the member that it belongs to. */

import type { Member } from '../../client/index.js'
import { messageOf } from '../../client/internal.js'
import { hasCode } from '../../recipes/core/errors.js'
import { isAmong } from '../../recipes/inspect/checks/addresses.js'
import type { Context } from './context.js'

/** A member that takes longer counts as unreachable. */
export const PROBE_TIMEOUT_MS = 1_000

const METRICS = [
  'conclave_heap_quota_bytes',
  'conclave_heap_quota_used_bytes',
  'process_resident_memory_bytes',
  'etcd_server_quota_backend_bytes',
  'etcd_mvcc_range_total',
  'etcd_mvcc_put_total',
  'etcd_mvcc_delete_total',
  'etcd_mvcc_txn_total',
] as const

/** What an endpoint has responded. */
export type Probe = Awaited<ReturnType<typeof probeEndpoint>>

/** Never rejects: the result has the reason for a part that is missing. */
export async function probeEndpoint(
  { client: { maintenance }, request }: Context,
  endpoint: string,
) {
  const options = { ...request, timeoutMs: PROBE_TIMEOUT_MS }
  const [status, metrics, version] = await Promise.allSettled([
    maintenance.status(endpoint, options),
    maintenance.memberMetrics(endpoint, METRICS, options),
    maintenance.conclaveVersion(endpoint, options),
  ])
  return {
    endpoint,
    status: status.status === 'fulfilled' ? status.value : undefined,
    problem: status.status === 'rejected' ? messageOf(status.reason) : undefined,
    /** The metrics need no login. */
    responds: status.status === 'fulfilled' || metrics.status === 'fulfilled',
    isDenied: status.status === 'rejected' && hasCode(status.reason, 'permission-denied'),
    conclaveVersion: version.status === 'fulfilled' ? version.value : undefined,
    metrics: metrics.status === 'fulfilled' ? metrics.value : undefined,
    metricsProblem: metrics.status === 'rejected' ? messageOf(metrics.reason) : undefined,
  }
}

/** Finds a member's endpoint by the id in its response, or else by the advertised URLs. */
export function findProbe({ id, clientUrls }: Member, probes: readonly Probe[]): Probe | undefined {
  return (
    probes.find(({ status }) => status?.header.memberId === id) ??
    probes.find(({ status, endpoint }) => !status && isAmong(endpoint, clientUrls))
  )
}
