/**
 * etcd's feature gates, and those of its server flags that have no effect here.
 *
 * Command lines written for etcd must work. A flag is rejected only if ignoring it would be unsafe,
 * or would leave clients without an API that they expect.
 */

import type { FlagKind } from '../../../server/config/option-kinds.js'
import { OPTION_LIST } from '../../../server/config/options.js'

/** Type of the value, and what the server does regardless of the flag. */
export type FlagWithoutEffect = readonly [kind: FlagKind, reason: string]

const NO_TRACES = 'the server exports no traces'
const NO_V2 = 'there is no separate v2 store and no v2 proxy'
const SLICED_COMPACTION = 'compaction runs in short slices between requests'
const PEER_PINGS = 'members detect broken connections with HTTP/2 pings'

/** Flags of etcd 3.7 that have no effect, by name. */
export const FLAGS_WITHOUT_EFFECT: Readonly<Record<string, FlagWithoutEffect>> = {
  'backend-bbolt-freelist-type': ['text', 'the database is LMDB, which has one type of free list'],
  'compaction-batch-limit': ['int', SLICED_COMPACTION],
  'compaction-sleep-interval': ['duration', SLICED_COMPACTION],
  'discovery-fallback': [['exit', 'proxy'], 'the server exits if discovery fails'],
  'downgrade-check-time': ['duration', 'a downgrade lasts until it is cancelled'],
  'enable-distributed-tracing': ['bool', NO_TRACES],
  'distributed-tracing-address': ['text', NO_TRACES],
  'distributed-tracing-instance-id': ['text', NO_TRACES],
  'distributed-tracing-sampling-rate': ['int', NO_TRACES],
  'distributed-tracing-service-name': ['text', NO_TRACES],
  'grpc-keepalive-min-time': ['duration', 'clients may ping at any interval, short of a flood'],
  'initial-election-tick-advance': ['bool', 'the time until the first election is not adjustable'],
  'max-snapshots': ['uint', 'the database serves as the snapshot, so no snapshot files are kept'],
  'max-wals': ['uint', 'log segments are removed as soon as the log has been compacted'],
  'memory-mlock': ['bool', 'the operating system decides which database pages stay in memory'],
  'raft-read-timeout': ['duration', PEER_PINGS],
  'raft-write-timeout': ['duration', PEER_PINGS],
  'socket-reuse-address': ['bool', 'listeners always set SO_REUSEADDR'],
  'unsafe-no-fsync': ['bool', 'data on disk is always synced; for tests, use --storage=memory'],
  'v2-deprecation': ['list', NO_V2],
}

/** Switches that etcd accepts and ignores. */
const IGNORED_BY_ETCD = [
  'cluster-active-size',
  'cluster-remove-delay',
  'cluster-sync-interval',
  'config',
  'force',
  'max-result-buffer',
  'max-retry-attempts',
  'peer-heartbeat-interval',
  'peer-election-timeout',
  'retry-interval',
  'snapshot',
  'v',
  'vv',
]

/** Flags of older versions of etcd that have no effect, by name. */
export const OLD_FLAGS: Readonly<Record<string, FlagWithoutEffect>> = {
  ...Object.fromEntries(IGNORED_BY_ETCD.map((name) => [name, ['bool', 'etcd ignores it too']])),
  'discovery-proxy': ['text', NO_V2],
  proxy: [['off'], NO_V2],
  'proxy-dial-timeout': ['uint', NO_V2],
  'proxy-failure-wait': ['uint', NO_V2],
  'proxy-read-timeout': ['uint', NO_V2],
  'proxy-refresh-interval': ['uint', NO_V2],
  'proxy-write-timeout': ['uint', NO_V2],
}

/** Flags of older versions of etcd that are accepted only if they are false or empty, by name. */
export const REJECTED_FLAGS: Readonly<Record<string, readonly [kind: FlagKind, remedy: string]>> = {
  discovery: ['text', 'instead of v2 discovery, use --discovery-endpoints or --initial-cluster'],
  'experimental-enable-v2v3': [
    'text',
    'use --enable-v2, which stores v2 keys as v3 keys without a prefix',
  ],
}

const GATES = OPTION_LIST.flatMap(([, { gate, help }]) => (gate ? [[gate, help!] as const] : []))

/** Help texts of the feature gates that have an effect, by name. All are off by default. */
export const FEATURE_GATES: Readonly<Record<string, string>> = {
  ...Object.fromEntries(GATES),
  AllAlpha: `Default for ${GATES.map(([gate]) => gate).join(' and ')}`,
}

/** What the server does regardless of a feature gate, by name. */
export const GATES_WITHOUT_EFFECT: Readonly<Record<string, string>> = {
  AllBeta: 'none of the beta gates has an effect',
  FastLeaseKeepAlive: 'the server has only one way to renew a lease',
  LeaseCheckpoint: 'the remaining time of long leases is always replicated',
  LeaseCheckpointPersist: 'the remaining time of long leases is always stored',
  PriorityRequest: 'the priority of requests is not adjustable',
  SetMemberLocalAddr: 'the operating system chooses the local address of connections to peers',
  StopGRPCServiceOnDefrag: 'a member keeps serving while it defragments',
  TxnModeWriteWithSharedBuffer: "it tunes a buffer of etcd's database",
}

/**
 * Flags from etcd 3.5 and 3.6 that have become feature gates. Other experimental flags have only
 * lost the prefix `experimental-`.
 */
export const FORMER_GATE_FLAGS: Readonly<Record<string, string>> = {
  'experimental-compact-hash-check-enabled': 'CompactHashCheck',
  'experimental-enable-lease-checkpoint': 'LeaseCheckpoint',
  'experimental-enable-lease-checkpoint-persist': 'LeaseCheckpointPersist',
  'experimental-initial-corrupt-check': 'InitialCorruptCheck',
  'experimental-stop-grpc-service-on-defrag': 'StopGRPCServiceOnDefrag',
  'experimental-txn-mode-write-with-shared-buffer': 'TxnModeWriteWithSharedBuffer',
}
