/** The settings that all workloads of a run share. */

/** The part of a `WorkPlan` that does not depend on the table of workloads. */
export interface WorkSettings {
  /** Number of client processes. */
  readonly clients: number
  /** Probability that a client uses the pipeline instead of unary requests. */
  readonly pipelineShare: number
  /** TTL of pipeline sessions in seconds. */
  readonly sessionTtlSeconds: number
  /** Mean number of steps that the clients together start per second. */
  readonly stepsPerSecond: number
  /**
   * Maximum number of concurrent steps per client. Watches, leases and locks continue after their
   * step.
   */
  readonly stepsUnderWayMax: number
  /** Number of recorded operations after which no step starts. */
  readonly operationsMax: number
  /** Number of registers; an upper bound for the keys of other workloads. */
  readonly keys: number
  /** Length to which values are padded, in bytes; 0 for short values. */
  readonly valueBytes: number
  /** Bounds for the clients' request timeouts, in milliseconds. */
  readonly timeoutMsMin: number
  readonly timeoutMsMax: number
  /** Maximum pause of slow readers between batches, in milliseconds; 0 for no slow readers. */
  readonly slowReaderMs: number
  /** Minimum time between two compactions in the cluster, in milliseconds. */
  readonly compactionIntervalMs: number
  /** Maximum number of open watchers per client. */
  readonly watchersMax: number
  /** Bounds for the TTL of leases, in seconds. The server may grant a longer one. */
  readonly leaseTtlSecondsMin: number
  readonly leaseTtlSecondsMax: number
  /** Number of mutexes, and also of elections, queues, cron jobs and so on. */
  readonly locks: number
}
