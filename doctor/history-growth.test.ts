/** Only a large etcd whose history keeps growing is a finding. */

import { expect, test } from '@jest/globals'
import { Metrics } from './endpoint-reading.js'
import { checkHistoryGrowth } from './history-growth.js'
import type { SurveyedMember } from './survey.js'

const DAY_SECONDS = 86_400
const USED = 'etcd_mvcc_db_total_size_in_use_in_bytes'
const COMPACTED = 'etcd_debugging_mvcc_compact_revision'
const LAST = 'etcd_debugging_mvcc_db_compaction_last'
const GROWING = {
  etcd_server_quota_backend_bytes: 100,
  etcd_debugging_mvcc_current_revision: 1_000_000,
  etcd_debugging_mvcc_keys_total: 10,
  process_start_time_seconds: DAY_SECONDS,
  [USED]: 60,
  [COMPACTED]: -1,
  [LAST]: 0,
}

// The metrics are read on day 100.
test.each<[string, Record<string, number | undefined>, string[]]>([
  ['has never compacted', {}, ['warning']],
  ['has most of its room left', { [USED]: 20 }, ['note']],
  ['may be full of large values', { [USED]: 6e9, etcd_server_quota_backend_bytes: 1e10 }, ['note']],
  ['is small', { [USED]: 9 }, []],
  ['is full of current data', { etcd_debugging_mvcc_keys_total: 900_000 }, []],
  ['compacted yesterday', { [COMPACTED]: 5, [LAST]: 99 * DAY_SECONDS }, []],
  ['compacted a month ago', { [COMPACTED]: 5, [LAST]: 70 * DAY_SECONDS }, ['warning']],
  ['compacted before a start long ago', { [COMPACTED]: 5 }, ['warning']],
  ['has just restarted', { [COMPACTED]: 5, process_start_time_seconds: 99 * DAY_SECONDS }, []],
  ['does not say when it compacted', { [COMPACTED]: 5, [LAST]: undefined }, []],
  ['is conclave', { conclave_heap_quota_bytes: 1 }, []],
])('a store that %s', (_what, changes, severities) => {
  const samples = Object.entries({ ...GROWING, ...changes }).flatMap(([name, value]) =>
    value === undefined ? [] : [{ name, labels: {}, value }],
  )
  const member = { metrics: new Metrics(samples, 100_000 * DAY_SECONDS, 0) } as SurveyedMember
  expect(checkHistoryGrowth({ members: [member, member] })).toMatchObject(
    severities.map((severity) => ({ severity })),
  )
})
