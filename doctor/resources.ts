/** Checks the members' space, disks and versions. */

import { countOf } from '../recipes/inspect/wording.js'
import type { Metrics } from './endpoint-reading.js'
import { listMissing } from './missing-metrics.js'
import type { Outcome } from './report.js'
import type { Survey, SurveyedMember } from './survey.js'

const MiB = 2 ** 20
/** The leader compacts at 75%, so a member stays below this unless live data fills it. */
const USED_SHARE_MAX = 0.85
/** Share of the memory for clients from which the one that holds the most is named. */
const CLIENTS_SHARE_MAX = 0.8
/** The log grows in segments of 64 MiB. */
const FREE_BYTES_MIN = { warning: 512 * MiB, error: 128 * MiB }
/** A busy machine delays some writes. A disk is slow if it delays this many, and this share. */
const SLOW_WRITES = { count: 5, share: 0.25 }

const formatMiB = (bytes: number) => `${Number((bytes / MiB).toFixed(1))} MiB`

/** Checks the database quota, the heap quota, the memory for clients and free disk space. */
export function* checkSpace({ members }: Survey): Iterable<Outcome> {
  const check = 'space'
  yield* listMissing(check, members, 'conclave_clock_seconds', 'free disk space')
  for (const member of members) {
    const { name: subject, metrics } = member
    for (const { name, used = 0, limit = 0, remedy } of listQuotas(member))
      if (limit > 0 && used > USED_SHARE_MAX * limit)
        yield {
          check,
          severity: used >= limit ? 'error' : 'warning',
          subject,
          problem: `${name} ${Math.floor((100 * used) / limit)}% full`,
          detail: `It uses ${formatMiB(used)} of ${formatMiB(limit)}. At the limit, the cluster refuses writes.`,
          remedy: `Find what fills it with 'conclave du'. Delete keys, compact the history, or ${remedy}.`,
        }
    yield* checkClientMemory(member)
    // A snapshot from the leader and a defragmentation each need room for a second database.
    const fileBytes = metrics?.find('etcd_mvcc_db_total_size_in_use_in_bytes') ?? 0
    for (const { labels, value: free } of metrics?.list('conclave_disk_free_bytes') ?? []) {
      const isLog = labels['directory'] === 'wal'
      const needed = Math.max(FREE_BYTES_MIN.warning, isLog ? 0 : fileBytes)
      if (free < needed)
        yield {
          check,
          severity: free < FREE_BYTES_MIN.error ? 'error' : 'warning',
          subject,
          problem: 'disk nearly full',
          detail: `The disk of ${isLog ? '--wal-dir' : '--data-dir'} has ${formatMiB(free)} free. A member stops when it cannot write.`,
          remedy: `Delete other files or enlarge the disk, until ${formatMiB(needed)} are free.`,
        }
    }
  }
}

function* checkClientMemory({ name, metrics }: SurveyedMember): Iterable<Outcome> {
  const used = metrics?.find('conclave_client_memory_used_bytes') ?? 0
  const limit = metrics?.find('conclave_client_memory_limit_bytes') ?? 0
  const [largest] = metrics?.list('conclave_client_memory_largest_bytes') ?? []
  if (largest === undefined || used <= CLIENTS_SHARE_MAX * limit) return
  // A refusal leaves the use just below the limit.
  const percent = Math.round((100 * used) / limit)
  yield {
    check: 'space',
    severity: percent >= 100 ? 'error' : 'warning',
    subject: name,
    problem: `memory for clients ${Math.min(percent, 100)}% full`,
    detail: `The ${largest.labels['client']} holds the most: ${formatMiB(largest.value)} of ${formatMiB(limit)}. At the limit, the member refuses its new watches and streams.`,
    remedy:
      'Restart that program, and look for watches or clients that it never closes. If it needs them all, give the member a larger heap.',
  }
}

function listQuotas({ status, metrics }: SurveyedMember) {
  const heapLimit = metrics?.find('conclave_heap_quota_bytes')
  // etcd applies the quota to the file, and conclave to the part of it that is in use.
  const isEtcd = metrics !== undefined && heapLimit === undefined
  return [
    {
      name: 'database',
      used: isEtcd
        ? metrics.find('etcd_mvcc_db_total_size_in_bytes')
        : (status?.dbSizeInUseBytes ?? metrics?.find('etcd_mvcc_db_total_size_in_use_in_bytes')),
      limit: status?.dbSizeQuotaBytes || metrics?.find('etcd_server_quota_backend_bytes'),
      remedy: `raise --quota-backend-bytes${isEtcd ? ". Then run 'conclave defrag'" : ''}`,
    },
    {
      name: 'heap',
      used: metrics?.find('conclave_heap_quota_used_bytes'),
      limit: heapLimit,
      remedy: 'give the member a larger heap',
    },
  ]
}

/** Checks the durations of log writes. Totals since the start can show a slow disk, but not a fast one. */
export function* checkDisks({ members }: Survey): Iterable<Outcome> {
  const check = 'disk'
  yield* listMissing(check, members, 'conclave_wal_recent_syncs', 'recent writes')
  for (const { name, metrics } of members) {
    if (metrics === undefined) continue
    const { all, slow, isRecent } = countWrites(metrics)
    const detail = `${slow} of ${countOf(all, 'log write')} ${isRecent ? 'in the last 5 minutes' : 'since its start'} took over 64 ms.`
    if (slow < SLOW_WRITES.share * all) continue
    if (slow >= SLOW_WRITES.count)
      yield {
        check,
        severity: 'warning',
        subject: name,
        problem: 'slow disk',
        detail,
        remedy:
          'Move the data directory, or --wal-dir, to a faster or dedicated disk. Also check that the member has enough CPU.',
      }
    else if (isRecent)
      yield { check, reason: `${name}: too few recent log writes to judge (${all}, ${slow} slow).` }
  }
}

function countWrites(metrics: Metrics) {
  const recent = metrics.find('conclave_wal_recent_syncs')
  if (recent !== undefined)
    return {
      all: recent,
      slow: metrics.find('conclave_wal_recent_slow_syncs') ?? 0,
      isRecent: true,
    }
  const upTo = (le: string) => metrics.find('etcd_disk_wal_fsync_duration_seconds_bucket', { le })
  const all = upTo('+Inf') ?? 0
  return { all, slow: all - (upTo('0.064') ?? all), isRecent: false }
}

/** Checks that all members run the same release. */
export function* checkVersions({ members }: Survey): Iterable<Outcome> {
  const check = 'versions'
  yield* listMissing(check, members, 'etcd_server_version')
  const known = members.flatMap(({ name, metrics }) =>
    metrics ? [{ name, version: findVersion(metrics) }] : [],
  )
  if (new Set(known.map(({ version }) => version)).size > 1)
    yield {
      check,
      severity: 'warning',
      subject: 'cluster',
      problem: 'mixed versions',
      detail: `${known.map(({ name, version }) => `${name} runs ${version}`).join(', ')}.`,
      remedy: 'Finish the upgrade or the rollback, one member at a time.',
    }
}

function findVersion(metrics: Metrics): string {
  const own = metrics.list('conclave_version')[0]?.labels['version']
  if (own !== undefined) return `conclave ${own}`
  if (metrics.find('conclave_heap_quota_bytes') !== undefined) return 'an older conclave'
  return `etcd ${metrics.list('etcd_server_version')[0]?.labels['server_version']}`
}
