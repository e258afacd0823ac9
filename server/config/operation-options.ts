/** A member's options for storage, connections, monitoring and maintenance. */

import { BACKEND_COMMIT_WRITES_MAX } from './limits.js'

/** Options for storage, connections, monitoring and maintenance. Each corresponds to a flag. */
export interface MemberOperationOptions {
  /** Directory for the write-ahead log, for example on a faster disk. Default `''`: `dataDir`. */
  readonly walDir?: string
  /** Milliseconds until writes are committed to the database. Default 100; can only be lowered. */
  readonly backendBatchIntervalMs?: number
  /** Number of writes that triggers a commit to the database. Default 4,000; can only be lowered. */
  readonly backendBatchLimit?: number
  /** Maximum number of open calls on a client's connection. Default 10,000; can only be lowered. */
  readonly maxConcurrentStreams?: number
  /** Milliseconds between pings to a silent client; 0 for no pings. Default 20,000. */
  readonly grpcKeepaliveIntervalMs?: number
  /** Milliseconds that a client has to answer a ping; 0 for no pings. Default 20,000. */
  readonly grpcKeepaliveTimeoutMs?: number
  /** URLs on which to serve HTTP. If set, `listenClientUrls` serve only gRPC. Default: none. */
  readonly listenClientHttpUrls?: readonly string[]
  /** Additional URLs that serve only metrics and health checks. Default: none. */
  readonly listenMetricsUrls?: readonly string[]
  /**
   * Whether to serve the API as JSON over HTTP, which also lets web pages call it; see `cors`.
   * Default false. The flag of `conclave server` is on by default, as in etcd.
   */
  readonly enableGrpcGateway?: boolean
  /** Origins from which browsers may send requests. Empty or `['*']` (default) allows all. */
  readonly cors?: readonly string[]
  /** Host names that HTTP requests without TLS may name. Empty or `['*']` (default) allows all. */
  readonly hostWhitelist?: readonly string[]
  /** Whether to serve etcd's v2 API under `/v2/`. Default false. */
  readonly enableV2?: boolean
  /** Whether to serve profiles under `/debug/pprof/`. Default false. */
  readonly enablePprof?: boolean
  /** `extensive` adds histograms of the duration of gRPC calls. Default `basic`. */
  readonly metrics?: 'basic' | 'extensive'
  /** Milliseconds that applying a request may take without a warning. Default 100. */
  readonly warningApplyDurationMs?: number
  /** Milliseconds that a unary call may take without a warning. Default 300. */
  readonly warningUnaryRequestDurationMs?: number
  /** Path of a file that records which user changed what. Default `''`: no audit log. */
  readonly auditLog?: string
  /** Milliseconds between comparisons of the members' data. Default 0: never. */
  readonly corruptCheckTimeMs?: number
  /** Whether to compare the data with that of the other members at the start. Default false. */
  readonly initialCorruptCheck?: boolean
  /** Whether the leader compares the members' hashes of compacted history. Default false. */
  readonly compactHashCheck?: boolean
  /** Milliseconds between the comparisons of `compactHashCheck`. Default 60,000. */
  readonly compactHashCheckTimeMs?: number
  /** MiB of free space in the database at which a start defragments it. Default 0: never. */
  readonly bootstrapDefragThresholdMegabytes?: number
  /** Whether to remove all other members at the start, after a lost majority. Default false. */
  readonly forceNewCluster?: boolean
  /** Whether this member, as leader, promotes learners that have caught up. Default false. */
  readonly autoPromoteLearners?: boolean
}

/** The default of each option. */
export const OPERATION_DEFAULTS: Required<MemberOperationOptions> = {
  walDir: '',
  backendBatchIntervalMs: 100,
  backendBatchLimit: BACKEND_COMMIT_WRITES_MAX,
  maxConcurrentStreams: 10_000,
  grpcKeepaliveIntervalMs: 20_000,
  grpcKeepaliveTimeoutMs: 20_000,
  listenClientHttpUrls: [],
  listenMetricsUrls: [],
  enableGrpcGateway: false,
  cors: ['*'],
  hostWhitelist: ['*'],
  enableV2: false,
  enablePprof: false,
  metrics: 'basic',
  warningApplyDurationMs: 100,
  warningUnaryRequestDurationMs: 300,
  auditLog: '',
  corruptCheckTimeMs: 0,
  initialCorruptCheck: false,
  compactHashCheck: false,
  compactHashCheckTimeMs: 60_000,
  bootstrapDefragThresholdMegabytes: 0,
  forceNewCluster: false,
  autoPromoteLearners: false,
}

/** Options whose default is also a limit, which bounds pauses and memory. Larger values are lowered. */
export const CAPPED_OPTIONS = [
  'backendBatchIntervalMs',
  'backendBatchLimit',
  'maxConcurrentStreams',
] as const
