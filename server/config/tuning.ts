/** Internal sizes and intervals. They affect speed and memory use, never results. */

import * as limits from './limits.js'

const MiB = 1024 * 1024

/**
 * Internal limits of a member. Servers use {@link DEFAULT_TUNING}. Simulations use small values, so
 * that rare branches (a full window, a split batch, a new log segment) run often.
 */
export interface Tuning {
  /** Maximum size in bytes of the entries in one append message. */
  readonly appendBytesMax: number
  /** Maximum number of append messages in flight to one follower. */
  readonly inflightMessagesMax: number
  /** Maximum size in bytes of the entries in flight to one follower. */
  readonly inflightBytesMax: number
  /** Size in bytes of the uncommitted entries beyond which the leader rejects proposals. */
  readonly uncommittedBytesMax: number
  /** Maximum size in bytes of the committed entries applied in one batch. */
  readonly applyBytesMax: number
  /** Maximum time in milliseconds for which applying entries blocks the event loop. */
  readonly applySliceMs: number
  /** Number of writes that triggers a backend commit. */
  readonly backendCommitWritesMax: number
  /** Size in bytes of the backend's uncommitted writes beyond which no more entries are applied. */
  readonly backendUncommittedBytesMax: number
  /** Size limit in bytes for a batch of Raft messages to a peer. A larger message is sent alone. */
  readonly peerBatchBytes: number
  /** Maximum size in bytes of the Raft messages queued for one peer. Others are dropped. */
  readonly peerQueueBytesMax: number
  /** Size in bytes at which a new log segment is started. */
  readonly walSegmentBytes: number
  /** Size in bytes of the preallocated zeros after the log's last record. */
  readonly walReserveBytes: number
  /** Number of records that compaction, hashing and loading process in one slice. */
  readonly sliceRecords: number
  /** Number of events that a watcher reads in one slice while it catches up. */
  readonly watchSliceEvents: number
  /**
   * Maximum number of responses queued on one watch stream. Beyond this, a watcher has to catch up.
   */
  readonly watchQueueResponses: number
  /** Maximum number of expired leases that the leader revokes per check. */
  readonly leaseRevokesMax: number
  /** Longest interval in milliseconds at which the remaining time of a lease is replicated. */
  readonly leaseCheckpointIntervalMs: number
  /** Maximum total size in bytes of the proposals that are kept until they are applied. */
  readonly parkedBytesMax: number
  /** Maximum size in bytes of the entries in memory. Beyond this, the log is compacted early. */
  readonly logBytesMax: number
  /** Maximum number of calls in progress on one pipeline stream. */
  readonly pipelineCallsMax: number
  /** Maximum size in bytes of the calls in progress on one pipeline stream. */
  readonly pipelineBytesMax: number
  /** Maximum size in bytes of the responses in one message on a pipeline stream. */
  readonly pipelineResponseBytes: number
  /** Size in bytes of a pipeline's unsent responses beyond which reads wait. */
  readonly pipelineUnsentBytes: number
  /** History younger than this, in milliseconds, is kept even if the database needs space. */
  readonly historyKeptMs: number
}

/** The values that servers use. */
export const DEFAULT_TUNING: Tuning = {
  appendBytesMax: limits.APPEND_BYTES_MAX,
  inflightMessagesMax: limits.INFLIGHT_MESSAGES_MAX,
  inflightBytesMax: limits.INFLIGHT_BYTES_MAX,
  uncommittedBytesMax: limits.UNCOMMITTED_BYTES_MAX,
  applyBytesMax: limits.APPLY_BYTES_MAX,
  applySliceMs: limits.APPLY_SLICE_MS,
  backendCommitWritesMax: limits.BACKEND_COMMIT_WRITES_MAX,
  backendUncommittedBytesMax: limits.BACKEND_UNCOMMITTED_BYTES_MAX,
  peerBatchBytes: limits.PEER_BATCH_BYTES,
  peerQueueBytesMax: limits.PEER_QUEUE_BYTES_MAX,
  walSegmentBytes: 64 * MiB,
  walReserveBytes: 1 * MiB,
  sliceRecords: 1_000,
  watchSliceEvents: 1_000,
  watchQueueResponses: 1_024,
  leaseRevokesMax: limits.LEASE_REVOKES_MAX,
  leaseCheckpointIntervalMs: 300_000,
  parkedBytesMax: limits.PARKED_BYTES_MAX,
  logBytesMax: limits.LOG_BYTES_MAX,
  pipelineCallsMax: limits.PIPELINE_CALLS_MAX,
  pipelineBytesMax: limits.PIPELINE_BYTES_MAX,
  pipelineResponseBytes: limits.PIPELINE_RESPONSE_BYTES,
  pipelineUnsentBytes: limits.PIPELINE_UNSENT_BYTES,
  historyKeptMs: limits.HISTORY_KEPT_MS,
}
