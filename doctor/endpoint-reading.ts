/** Reads the status and the metrics of one endpoint. */

import type { Client, MemberStatus, RequestOptions } from '../client/index.js'
import { type EndpointProbe, messageOf } from '../client/internal.js'

type Sample = Awaited<ReturnType<EndpointProbe['readMetrics']>>[number]
type Alarms = Awaited<ReturnType<EndpointProbe['commitWrite']>>

const METRICS = [
  'conclave_backup_failing',
  'conclave_backup_interval_seconds',
  'conclave_backup_last_success_timestamp_seconds',
  'conclave_certificate_expiry_timestamp_seconds',
  'conclave_certificate_lifetime_seconds',
  'conclave_client_certificate_expiry_timestamp_seconds',
  'conclave_client_certificate_lifetime_seconds',
  'conclave_client_memory_largest_bytes',
  'conclave_client_memory_limit_bytes',
  'conclave_client_memory_used_bytes',
  'conclave_clock_seconds',
  'conclave_disk_free_bytes',
  'conclave_heap_quota_bytes',
  'conclave_heap_quota_used_bytes',
  'conclave_revoked_serials',
  'conclave_version',
  'conclave_wal_recent_slow_syncs',
  'conclave_wal_recent_syncs',
  'etcd_debugging_mvcc_compact_revision',
  'etcd_debugging_mvcc_current_revision',
  'etcd_debugging_mvcc_db_compaction_last',
  'etcd_debugging_mvcc_keys_total',
  'etcd_debugging_server_alarms',
  'etcd_disk_wal_fsync_duration_seconds_bucket',
  'etcd_mvcc_db_total_size_in_bytes',
  'etcd_mvcc_db_total_size_in_use_in_bytes',
  'etcd_mvcc_delete_total',
  'etcd_mvcc_put_total',
  'etcd_mvcc_range_total',
  'etcd_mvcc_txn_total',
  'etcd_network_active_peers',
  'etcd_network_known_peers',
  'etcd_server_has_leader',
  'etcd_server_id',
  'etcd_server_quota_backend_bytes',
  'etcd_server_version',
  'process_resident_memory_bytes',
  'process_start_time_seconds',
] as const

/** The name of a metric that checks may use. */
export type MetricName = (typeof METRICS)[number]

/** A slower scrape, such as a member's first, is repeated to compare clocks more exactly. */
const EXACT_SCRAPE_MS_MAX = 250

/** Older metrics are read again if a status has failed. */
export const FRESH_MS_MAX = 1_000

/** The result of one scrape. */
export class Metrics {
  /**
   * @param sentAtMs this machine's wall clock at the request.
   * @param tookMs time until the response.
   */
  constructor(
    readonly samples: readonly Sample[],
    readonly sentAtMs: number,
    readonly tookMs: number,
  ) {}

  /** The member that has responded. Undefined if the metrics are those of another program. */
  get memberId(): bigint | undefined {
    return parseMemberId(this.list('etcd_server_id')[0]?.labels['server_id'])
  }

  /** Returns all samples of a metric. */
  list(name: MetricName): Sample[] {
    return this.samples.filter((sample) => sample.name === name)
  }

  /** Returns the value of the first sample that has these labels. */
  find(name: MetricName, wanted: Sample['labels'] = {}): number | undefined {
    const pairs = Object.entries(wanted)
    return this.list(name).find(({ labels }) => pairs.every(([key, text]) => labels[key] === text))
      ?.value
  }
}

/** Parses the hexadecimal id in a label. Undefined if the text is not one. */
export function parseMemberId(text = ''): bigint | undefined {
  return /^[\da-f]{1,16}$/.test(text) ? BigInt(`0x${text}`) : undefined
}

/** What an endpoint has responded. */
export interface EndpointReading {
  readonly endpoint: string
  readonly client: Client
  readonly status: MemberStatus | undefined
  /** Why there is no status. */
  readonly error: unknown
  readonly metrics: Metrics | undefined
  /** Why there are no metrics. */
  readonly metricsProblem: string | undefined
  /** The outcome of a write through it, with the alarms if that write was the survey's own. */
  readonly write?: PromiseSettledResult<Alarms | undefined> | undefined
}

/** Whether a write through the endpoint has committed. */
export function hasCommitted(reading: EndpointReading | undefined): boolean {
  return reading?.write?.status === 'fulfilled'
}

/** Reads the metrics of one of the client's endpoints. @throws {ConclaveError} */
export async function scrape(
  { clock, maintenance }: Client,
  endpoint: string,
  request: RequestOptions,
): Promise<Metrics> {
  const read = async () => {
    const [sentAtMs, startMs] = [clock.wall(), clock.now()]
    const samples = await maintenance.probe(endpoint, request).readMetrics(METRICS)
    return new Metrics(samples, sentAtMs, clock.now() - startMs)
  }
  const first = await read()
  return first.tookMs > EXACT_SCRAPE_MS_MAX ? read().catch(() => first) : first
}

/** Asks one of the client's endpoints. Never rejects. */
export async function readEndpoint(
  client: Client,
  endpoint: string,
  request: RequestOptions,
): Promise<EndpointReading> {
  const { clock, maintenance } = client
  const askedAtMs = clock.now()
  const [status, metrics] = await Promise.allSettled([
    maintenance.status(endpoint, request),
    scrape(client, endpoint, request),
  ])
  // While a login waits for a quorum, the member may notice that it has lost its leader.
  const isOld = status.status === 'rejected' && clock.now() - askedAtMs > FRESH_MS_MAX
  const first = metrics.status === 'fulfilled' ? metrics.value : undefined
  return {
    endpoint,
    client,
    status: status.status === 'fulfilled' ? status.value : undefined,
    error: status.status === 'rejected' ? status.reason : undefined,
    metrics: first && isOld ? await scrape(client, endpoint, request).catch(() => first) : first,
    metricsProblem: metrics.status === 'rejected' ? messageOf(metrics.reason) : undefined,
  }
}
