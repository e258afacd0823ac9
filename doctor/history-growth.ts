/** Finds an etcd that does not compact, which is its default. A conclave leader compacts by itself. */

import { countOf, formatSpan } from '../recipes/inspect/wording.js'
import type { Metrics } from './endpoint-reading.js'
import type { Outcome } from './report.js'
import type { Survey } from './survey.js'

/** Shares of the quota in use. Below half, a store may still be waiting for its first compaction. */
const USED_SHARE_MIN = { note: 0.1, warning: 0.5 }
/** With fewer revisions than these, current data explains the size. */
const REVISIONS_MIN = { all: 1_000, perKey: 2 }
/** With more bytes in use for each revision, large values may explain the size, which etcd does not tell. */
const REVISION_BYTES_MAX = 2_048
/** A store that has been compacted counts as compacting for this long. */
const COMPACTING_MS = 7 * 86_400_000

/** Reports at most one finding, because all members have the same history. */
export function checkHistoryGrowth({ members }: Pick<Survey, 'members'>): Outcome[] {
  const histories = members.flatMap(({ metrics }) => (metrics && readHistory(metrics)) ?? [])
  const [fullest] = histories.sort((a, b) => b.share - a.share)
  if (fullest === undefined || histories.some(({ isCompacting }) => isCompacting)) return []
  const { share, usedBytes, revisions, keys, idleMs } = fullest
  const isLong = revisions >= Math.max(REVISIONS_MIN.all, REVISIONS_MIN.perKey * keys)
  if (!isLong || share < USED_SHARE_MIN.note) return []
  const isUrgent = share >= USED_SHARE_MIN.warning && usedBytes <= REVISION_BYTES_MAX * revisions
  const since =
    idleMs === undefined ? 'has never compacted' : `has not compacted for ${formatSpan(idleMs)}`
  return [
    {
      check: 'space',
      severity: isUrgent ? 'warning' : 'note',
      subject: 'cluster',
      problem: 'history only grows',
      detail: `etcd ${since}. It keeps ${countOf(revisions, 'revision')} for ${countOf(keys, 'key')}, and uses ${Math.floor(100 * share)}% of its quota. Every lock and tick adds history, until etcd refuses writes.`,
      remedy:
        "Start the members with --auto-compaction-retention=1h. To free the history now, run 'conclave compaction <revision>' with the revision from 'conclave endpoint status -w json'.",
    },
  ]
}

/** Returns undefined for a conclave member, and if the metrics lack the revisions or the quota. */
function readHistory(metrics: Metrics) {
  const compacted = metrics.find('etcd_debugging_mvcc_compact_revision')
  const quota = metrics.find('etcd_server_quota_backend_bytes')
  const isEtcd = metrics.find('conclave_heap_quota_bytes') === undefined
  if (!isEtcd || compacted === undefined || !quota) return undefined
  const idleMs = compacted > 0 ? measureIdleMs(metrics) : undefined
  const usedBytes = metrics.find('etcd_mvcc_db_total_size_in_use_in_bytes') ?? 0
  return {
    usedBytes,
    share: usedBytes / quota,
    revisions: (metrics.find('etcd_debugging_mvcc_current_revision') ?? 0) - Math.max(0, compacted),
    keys: metrics.find('etcd_debugging_mvcc_keys_total') ?? 0,
    idleMs,
    isCompacting: idleMs !== undefined && idleMs < COMPACTING_MS,
  }
}

/** Returns a lower bound on the time since the last compaction. etcd 3.4 does not report that time. */
function measureIdleMs(metrics: Metrics): number {
  const lastSeconds = metrics.find('etcd_debugging_mvcc_db_compaction_last')
  // A restart resets the time of the last compaction to 0.
  const sinceSeconds = lastSeconds === 0 ? metrics.find('process_start_time_seconds') : lastSeconds
  return sinceSeconds === undefined ? 0 : metrics.sentAtMs - 1_000 * sinceSeconds
}
