/** A member's options for HTTP, monitoring, maintenance and recovery. Each corresponds to a flag. */

/** Options for HTTP, monitoring, maintenance and recovery. */
export interface MemberOperationOptions {
  /** URLs on which to serve HTTP. If set, `listenClientUrls` serve only gRPC. Default: none. */
  readonly listenClientHttpUrls?: readonly string[]
  /** Additional URLs that serve only metrics and health checks. Default: none. */
  readonly listenMetricsUrls?: readonly string[]
  /** Whether to serve the API as JSON over HTTP. Default true. */
  readonly enableGrpcGateway?: boolean
  /** Origins from which browsers may send requests. Empty or `['*']` (default) allows all. */
  readonly cors?: readonly string[]
  /** Host names that HTTP requests without TLS may name. Empty or `['*']` (default) allows all. */
  readonly hostWhitelist?: readonly string[]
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
  /** Milliseconds between checks whether a downgrade has finished; 0 for never. Default 5,000. */
  readonly downgradeCheckTimeMs?: number
  /** Whether to remove all other members at the start, after a lost majority. Default false. */
  readonly forceNewCluster?: boolean
  /** Whether this member, as leader, promotes learners that have caught up. Default false. */
  readonly autoPromoteLearners?: boolean
}

/** The default of each option. */
export const OPERATION_DEFAULTS: Required<MemberOperationOptions> = {
  listenClientHttpUrls: [],
  listenMetricsUrls: [],
  enableGrpcGateway: true,
  cors: ['*'],
  hostWhitelist: ['*'],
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
  downgradeCheckTimeMs: 5_000,
  forceNewCluster: false,
  autoPromoteLearners: false,
}
