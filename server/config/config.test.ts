/** Tests the defaults and the validation of options. */

import { expect, test } from '@jest/globals'
import { ConfigError, type MemberOptions, resolveConfig } from './config.js'

test('defaults are valid', () => {
  expect(resolveConfig()).toMatchObject({ name: 'default', dataDir: 'default.conclave' })
})

test.each<[string, MemberOptions]>([
  [
    '`snapshotCatchupEntries` must be a whole number of 0 or more, not -1',
    { snapshotCatchupEntries: -1 },
  ],
  ['`snapshotCatchupEntries`', { snapshotCatchupEntries: 0.5 }],
  ['`snapshotCount` must be a whole number above 0, not 0', { snapshotCount: 0 }],
  ['`maxRequestBytes`', { maxRequestBytes: -1 }],
  ['`maxRequestBytes`', { maxRequestBytes: 128 * 2 ** 20 + 1 }],
  ['`maxTxnOps`', { maxTxnOps: 1.5 }],
  ['`quotaBackendBytes` must be a whole number, not NaN', { quotaBackendBytes: Number.NaN }],
  ['`electionTimeoutMs`', { electionTimeoutMs: 499 }],
  ['`electionTimeoutMs`', { electionTimeoutMs: 50_001 }],
  ['`initialClusterState`', { initialClusterState: 'NEW' as 'new' }],
])('throws "%s" for %j', (message, options) => {
  expect(() => resolveConfig(options)).toThrow(ConfigError)
  expect(() => resolveConfig(options)).toThrow(message)
})

test.each<[MemberOptions, number, number]>([
  [{}, 0, 0],
  [{ autoCompactionRetention: '5m' }, 300_000, 0],
  [{ autoCompactionRetention: '1h30m' }, 5_400_000, 0],
  [{ autoCompactionRetention: '5' }, 18_000_000, 0],
  [{ autoCompactionRetention: 1 }, 3_600_000, 0],
  [{ autoCompactionRetention: '0' }, 0, 0],
  [{ autoCompactionRetention: '' }, 0, 0],
  [{ autoCompactionRetention: '0h' }, 0, 0],
  [{ autoCompactionMode: 'revision', autoCompactionRetention: '1000' }, 0, 1000],
  [{ autoCompactionMode: 'revision', autoCompactionRetention: '5000000' }, 0, 5_000_000],
  [{ autoCompactionMode: 'revision' }, 0, 0],
  [{ autoCompactionMode: 'revision', autoCompactionRetention: '0h' }, 0, 0],
])('with %j, automatic compaction keeps %d ms or %d revisions', (options, ms, revisions) => {
  expect(resolveConfig(options)).toMatchObject({
    autoCompactionMode: options.autoCompactionMode ?? 'periodic',
    autoCompactionRetentionMs: ms,
    autoCompactionRetentionRevisions: revisions,
  })
})

test.each(['x', '-1', '-5m', '5 m', '0x10', '1_000', '99999999999'])(
  'an automatic compaction retention of %j is rejected',
  (autoCompactionRetention) => {
    expect(() => resolveConfig({ autoCompactionRetention })).toThrow(
      '`autoCompactionRetention` must be a duration such as 5m, or a number of hours, not ',
    )
  },
)

test('rejects a duration as the number of revisions to keep', () => {
  const options = { autoCompactionMode: 'revision', autoCompactionRetention: '5m' } as const
  expect(() => resolveConfig(options)).toThrow(
    "`autoCompactionRetention` must be a number of revisions, not '5m'",
  )
})
