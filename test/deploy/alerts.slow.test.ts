/** Checks the alert rules with promtool: each fires for a bad series, and not for a good one. */

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test } from '@jest/globals'
import { stringify } from 'yaml'
import {
  RECIPE_RULES,
  RECIPE_RULES_PATH,
  RULES,
  RULES_PATH,
} from '../support/deploy/monitoring-files.js'
import { describeWithTools } from '../support/skip.js'
import { run } from '../support/tools/command-run.js'
import { findCommand } from '../support/tools/find-tool.js'

const promtool = findCommand('promtool', 'PROMTOOL_BIN')

/** A series with one value per minute, in promtool's notation. */
type Input = [series: string, good: string, bad: string]

/** A histogram whose values are just below one bound in the good case, and above the next if bad. */
const histogram = (name: string, below: number, above: number): Input[] => [
  [`${name}_seconds_bucket{le="${below}"}`, '0+60x20', '0x20'],
  [`${name}_seconds_bucket{le="${above}"}`, '0+60x20', '0x20'],
  [`${name}_seconds_bucket{le="+Inf"}`, '0+60x20', '0+60x20'],
]

const DAY = 86_400

/** The rules are evaluated 20 minutes after the time 0. */
const certificate = (kind: string, lifetimeDays: number, good: number, bad: number): Input[] => [
  [
    `conclave_certificate_expiry_timestamp_seconds{kind="${kind}"}`,
    `${good * DAY}x20`,
    `${bad * DAY}x20`,
  ],
  [
    `conclave_certificate_lifetime_seconds{kind="${kind}"}`,
    `${lifetimeDays * DAY}x20`,
    `${lifetimeDays * DAY}x20`,
  ],
]

const INPUTS: Record<string, Input[]> = {
  ConclaveNotScraped: [['up{}', '0x20', '1 stale']],
  ConclaveClusterDown: [
    ['up{instance="a"}', '0x20', '0x20'],
    ['up{instance="b"}', '1x20', '0x20'],
  ],
  ConclaveNoLeader: [['etcd_server_has_leader{}', '1x19 0', '1x18 0 0']],
  ConclaveAlarm: [['etcd_debugging_server_alarms{}', '1x17 stale', '1x20']],
  ConclaveMemberDown: [['up{}', '1x18 0 0', '1x15 0x4']],
  ConclavePeerUnreachable: [
    ['etcd_network_active_peers{Local="a",Remote="c"}', '1x20', '1x20'],
    ['etcd_network_active_peers{Local="b",Remote="c"}', '1x18 0 0', '0x20'],
  ],
  // A rolling update can change the leader three times.
  ConclaveFrequentElections: [
    ['etcd_server_leader_changes_seen_total{}', '1x10 2 3 4x7', '0+1x20'],
  ],
  ConclaveRequestsFailing: [
    ['grpc_server_handled_total{grpc_type="unary",grpc_code="NotFound"}', '0+99x20', '0+97x20'],
    ['grpc_server_handled_total{grpc_type="unary",grpc_code="Unavailable"}', '0+1x20', '0+3x20'],
    [
      'grpc_server_handled_total{grpc_type="bidi_stream",grpc_code="Unavailable"}',
      '0+9x20',
      '0x20',
    ],
  ],
  ConclaveProposalsFailing: [['etcd_server_proposals_failed_total{}', '0x16 900x3', '0+7x20']],
  ConclaveApplyLagging: [
    ['etcd_server_proposals_committed_total{}', '900+500x20', '1100+500x20'],
    ['etcd_server_proposals_applied_total{}', '0+500x20', '0+500x20'],
  ],
  ConclaveSlowLog: histogram('etcd_disk_wal_fsync_duration', 0.064, 0.128),
  ConclaveSlowDatabase: histogram('etcd_disk_backend_commit_duration', 0.256, 0.512),
  ConclaveSlowPeer: histogram('etcd_network_peer_round_trip_time', 0.0512, 0.1024),
  // One stall of 5 s.
  ConclaveEventLoopBlocked: [['nodejs_eventloop_lag_max_seconds{}', '0.3x20', '0.02x16 5 0.02x3']],
  ConclaveEventLoopSlow: [['nodejs_eventloop_lag_p99_seconds{}', '0.05x19 1', '0.2x20']],
  ConclaveQuotaNearlyFull: [
    ['etcd_mvcc_db_total_size_in_use_in_bytes{}', '80x20', '86x20'],
    ['etcd_server_quota_backend_bytes{}', '100x20', '100x20'],
  ],
  ConclaveHeapNearlyFull: [
    ['conclave_heap_quota_used_bytes{}', '80x20', '86x20'],
    ['conclave_heap_quota_bytes{}', '100x20', '100x20'],
  ],
  ConclaveClientMemoryNearlyFull: [
    ['conclave_client_memory_largest_bytes{client="user a"}', '70x20', '70x20'],
    ['conclave_client_memory_used_bytes{}', '79x20', '81x20'],
    ['conclave_client_memory_limit_bytes{}', '100x20', '100x20'],
  ],
  ConclaveUserNearLimit: [['conclave_user_limit_used_ratio{user="a"}', '0.79x20', '0.81x20']],
  ConclaveFileDescriptorsLow: [
    ['process_open_fds{}', '79x20', '81x20'],
    ['process_max_fds{}', '100x20', '100x20'],
  ],
  ConclaveDiskNearlyFull: [['conclave_disk_free_bytes{}', '600000000x20', '500000000x20']],
  // A short-lived certificate with a quarter of its lifetime left is good.
  ConclaveCertificateExpiring: [
    ...certificate('client', 365, 31, 29),
    ...certificate('peer', 4, 1, 1),
  ],
  ConclaveCertificateLastDays: [
    ...certificate('client', 365, 8, 6),
    ...certificate('peer', 4, 1, 1),
  ],
  ConclaveNoBackups: [
    ['conclave_clock_seconds{instance="a"}', '0+60x20', '0+60x20'],
    ['conclave_backup_interval_seconds{instance="b"}', '3600x20', '3600 stale'],
  ],
  ConclaveBackupFailing: [['conclave_backup_failing{}', '0x15 1x4', '0x5 1x14']],
  // One member with recent backups is enough.
  ConclaveBackupOverdue: [
    ['conclave_backup_last_success_timestamp_seconds{instance="a"}', '0x20', '0x20'],
    ['conclave_backup_last_success_timestamp_seconds{instance="b"}', '0+60x20', '0+60x5 300x14'],
    ['conclave_backup_interval_seconds{instance="a"}', '120x20', '120x20'],
    ['conclave_backup_interval_seconds{instance="b"}', '120x20', '120x20'],
  ],
}

const runs = (instance: string, handler: string, outcome: string) =>
  `conclave_job_run_duration_seconds_count{instance="${instance}",conclave_job_handler="${handler}",conclave_outcome="${outcome}"}`

const RECIPE_INPUTS: Record<string, Input[]> = {
  ConclaveJobLate: [['conclave_job_overdue_seconds{}', '0x16 60+60x3', '0x10 60+60x9']],
  // A long queue that shrinks is good.
  ConclaveQueueGrowing: [['conclave_queue_depth{}', '9000-10x30', '200+10x30']],
  ConclaveQueueStalled: [['conclave_queue_age_seconds{}', '60x20', '0+60x20']],
  ConclaveLockHeldTooLong: [['conclave_lock_held_age_seconds{}', '0+60x9 0+60x10', '0+60x20']],
  ConclaveJobFailing: [
    // A rare job fails for the first time. In the good case, its retry succeeds on another instance.
    [runs('a', 'rare', 'failure'), '_x10 1x10', '_x10 1x10'],
    [runs('b', 'rare', 'success'), '1x11 2x8', '1x20'],
    // A frequent job has one timeout among its successes.
    [runs('a', 'frequent', 'timeout'), '3x10 4x9', '3x20'],
    [runs('a', 'frequent', 'success'), '1+1x20', '1+1x20'],
  ],
  ConclaveJobNotSucceeding: [['conclave_job_success_overdue_seconds{}', '0+60x20', '3000+60x20']],
  ConclaveNoWorkingLeader: [
    ['conclave_leader_candidate{instance="a"}', '1x20', '1x20'],
    // In the bad case, terms begin and fail. In the good one, the leader b follows a.
    ['conclave_leader_working{instance="a"}', '1x9 0x10', '0x20'],
    ['conclave_leader_working{instance="b"}', '_x10 1x10', '0x20'],
  ],
  ConclaveShardsWithoutOwner: [['conclave_shards_unowned{}', '0x18 3 0', '0x10 3x9']],
  ConclaveDeadLetters: [['conclave_queue_dead{}', '2x10 0x9', '0x10 1x9']],
}

/** @param unit the suffix of times, which the Prometheus exporter for Node does not add. */
function createRuleTest(alert: string, isBad: boolean, unit = '_seconds') {
  return {
    interval: '1m',
    input_series: (INPUTS[alert] ?? RECIPE_INPUTS[alert]!).map(([series, good, bad]) => ({
      series: series
        .replace(/_seconds(?=(_count)?\{)/, unit)
        .replace('{', '{job="conclave-staging",'),
      values: isBad ? bad : good,
    })),
    promql_expr_test: [
      {
        expr: `count(ALERTS{alertname="${alert}",alertstate="firing"})`,
        eval_time: alert === 'ConclaveQueueGrowing' ? '30m' : '20m',
        exp_samples: isBad ? [{ labels: '{}', value: 1 }] : [],
      },
    ],
  }
}

test('every alert has inputs here', () => {
  expect(Object.keys(INPUTS)).toEqual(RULES.map(({ alert }) => alert))
})

describeWithTools({ promtool: promtool.program }, 'promtool', () => {
  test.each([
    ['rules', [RULES_PATH, RECIPE_RULES_PATH]],
    // The files of its TLS settings exist only in prometheus.slow.test.ts.
    ['config', ['--syntax-only', 'deploy/prometheus/prometheus.yaml']],
  ])('check %s passes', async (kind, args) => {
    expect(await run(promtool, ['check', kind, ...args])).toMatchObject({ code: 0, stderr: '' })
  })

  test('test rules passes', async () => {
    const tests = [...RULES, ...RECIPE_RULES].flatMap(({ alert }) => [
      createRuleTest(alert, false),
      createRuleTest(alert, true),
    ])
    for (const { alert } of RECIPE_RULES)
      tests.push(createRuleTest(alert, false, ''), createRuleTest(alert, true, ''))
    const directory = mkdtempSync(join(tmpdir(), 'conclave-alerts-'))
    try {
      const path = join(directory, 'tests.yaml')
      writeFileSync(path, stringify({ rule_files: [RULES_PATH, RECIPE_RULES_PATH], tests }))
      const result = await run(promtool, ['test', 'rules', path])
      expect(result).toEqual({ code: 0, stdout: expect.stringContaining('SUCCESS'), stderr: '' })
    } finally {
      rmSync(directory, { recursive: true })
    }
  })
})
