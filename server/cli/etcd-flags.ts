/**
 * etcd's server flags that this server does not implement.
 *
 * Command lines written for etcd must work unless they need a missing feature. Flags that only tune
 * etcd are accepted and have no effect. Flags that enable a missing feature are accepted only with
 * the value that disables it. Names and defaults are those of etcd v3.7.1
 * (`server/embed/config.go`).
 */

import type { FlagKind } from './flag-kinds.js'

/** How the server treats one of etcd's flags. */
export interface EtcdFlag {
  readonly kind: FlagKind
  /** The only accepted value. Default: any value of the right type. */
  readonly acceptedValue?: string
  /** The feature that other values enable, for the error message. */
  readonly feature?: string
}

const TUNING = (kind: FlagKind): EtcdFlag => ({ kind })
const UNSUPPORTED = (kind: FlagKind, acceptedValue: string, feature: string): EtcdFlag => ({
  kind,
  acceptedValue,
  feature,
})
const DISCOVERY = (kind: FlagKind): EtcdFlag => UNSUPPORTED(kind, '', 'discovery')

/** Flags by name. */
export const ETCD_FLAGS: Readonly<Record<string, EtcdFlag>> = {
  'backend-batch-interval': TUNING('duration'),
  'backend-batch-limit': TUNING('int'),
  'backend-bbolt-freelist-type': TUNING('text'),
  'compaction-batch-limit': TUNING('int'),
  'compaction-sleep-interval': TUNING('duration'),
  'grpc-keepalive-interval': TUNING('duration'),
  'grpc-keepalive-min-time': TUNING('duration'),
  'grpc-keepalive-timeout': TUNING('duration'),
  'initial-election-tick-advance': TUNING('bool'),
  'log-rotation-config-json': TUNING('text'),
  'max-concurrent-streams': TUNING('uint'),
  'max-snapshots': TUNING('uint'),
  'max-wals': TUNING('uint'),
  'raft-read-timeout': TUNING('duration'),
  'raft-write-timeout': TUNING('duration'),
  // Data is always synced.
  'unsafe-no-fsync': TUNING('bool'),
  'v2-deprecation': TUNING('list'),

  'config-file': UNSUPPORTED('text', '', 'a configuration file'),
  'enable-log-rotation': UNSUPPORTED('bool', 'false', 'log rotation'),
  'memory-mlock': UNSUPPORTED('bool', 'false', 'locking memory'),
  'wal-dir': UNSUPPORTED('text', '', 'a separate log directory'),

  'discovery-endpoints': DISCOVERY('list'),
  'discovery-srv': DISCOVERY('text'),
  'discovery-srv-name': DISCOVERY('text'),
  'discovery-token': DISCOVERY('text'),
  // These configure requests to a discovery service, which this version does not send.
  'discovery-cacert': TUNING('text'),
  'discovery-cert': TUNING('text'),
  'discovery-dial-timeout': TUNING('duration'),
  'discovery-fallback': TUNING(['exit']),
  'discovery-insecure-skip-tls-verify': TUNING('bool'),
  'discovery-insecure-transport': TUNING('bool'),
  'discovery-keepalive-time': TUNING('duration'),
  'discovery-keepalive-timeout': TUNING('duration'),
  'discovery-key': TUNING('text'),
  'discovery-password': TUNING('text'),
  'discovery-request-timeout': TUNING('duration'),
  'discovery-user': TUNING('text'),

  'enable-distributed-tracing': UNSUPPORTED('bool', 'false', 'tracing'),
  'distributed-tracing-address': TUNING('text'),
  'distributed-tracing-instance-id': TUNING('text'),
  'distributed-tracing-sampling-rate': TUNING('int'),
  'distributed-tracing-service-name': TUNING('text'),

  // Flags from etcd 3.5 and 3.6.
  discovery: DISCOVERY('text'),
  'discovery-proxy': TUNING('text'),
  'enable-v2': UNSUPPORTED('bool', 'false', 'the v2 API'),
  'experimental-enable-v2v3': UNSUPPORTED('text', '', 'the v2 API'),
  proxy: TUNING(['off']),
  'proxy-dial-timeout': TUNING('uint'),
  'proxy-failure-wait': TUNING('uint'),
  'proxy-read-timeout': TUNING('uint'),
  'proxy-refresh-interval': TUNING('uint'),
  'proxy-write-timeout': TUNING('uint'),
}

/** Flags that etcd accepts and ignores. */
export const IGNORED_FLAGS: readonly string[] = [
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

/** How the server treats an enabled feature gate. */
export type FeatureGate =
  | 'has no effect'
  | 'is always on'
  | 'sets an option'
  /** Rejected: it enables this missing feature. */
  | { readonly lacks: string }
  /** Accepted, with this warning in the log. */
  | { readonly warning: string }

/** etcd's feature gates, set by `--feature-gates`. */
export const FEATURE_GATES: Readonly<Record<string, FeatureGate>> = {
  AllAlpha: { lacks: 'every alpha feature at once' },
  AllBeta: 'has no effect',
  CompactHashCheck: 'sets an option',
  FastLeaseKeepAlive: 'has no effect',
  InitialCorruptCheck: 'sets an option',
  LeaseCheckpoint: 'is always on',
  LeaseCheckpointPersist: 'is always on',
  PriorityRequest: 'has no effect',
  SetMemberLocalAddr: { lacks: 'a local address for peer connections' },
  StopGRPCServiceOnDefrag: 'has no effect',
  TxnModeWriteWithSharedBuffer: 'has no effect',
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
