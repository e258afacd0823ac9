/** Metrics of the heap that clients make a member hold. */

import type { Member } from '../../member/member.js'
import { counter, gauge, type MetricFamily } from '../../metrics/family.js'

/** A scrape needs no login, so it names a client only from this share of the limit. */
const SHARE_MIN = 0.5

/** Returns the current values. */
export function collectClientMemoryMetrics({ clientMemory }: Member): MetricFamily[] {
  const { clients, limitBytes, refusedCount } = clientMemory
  const largest = clients.bytes >= SHARE_MIN * limitBytes ? clientMemory.findLargest() : undefined
  return [
    gauge(
      'conclave_client_memory_used_bytes',
      "Estimate of the memory for all clients' connections, streams, watches, waiting calls and tokens.",
      clients.bytes,
    ),
    gauge(
      'conclave_client_memory_limit_bytes',
      'Memory of all clients at which the one that holds the most is refused.',
      limitBytes,
    ),
    gauge(
      'conclave_client_memory_largest_bytes',
      'Memory of the user or address that holds the most, reported while half of the limit is in use.',
      largest ? [[{ client: largest.name }, largest.bytes]] : [],
    ),
    counter(
      'conclave_client_memory_refusals_total',
      'Times that a client was refused, or lost something that it held, for lack of memory.',
      refusedCount,
    ),
  ]
}
