/**
 * The limits of a member, with their units.
 *
 * Those that users can set are in `options.ts`. Limits that only one component needs are constants
 * in that component's file.
 */

const KiB = 1024
const MiB = 1024 * KiB

/**
 * Upper bound for `--max-request-bytes`: 128 MiB. Each member stores, replays and sends entries
 * that other members have accepted, so logs, snapshots and peer connections handle entries of this
 * size regardless of the flag.
 */
export const REQUEST_BYTES_LIMIT = 128 * MiB

/**
 * Bytes by which a gRPC message may exceed the largest request: framing and the log command around
 * it.
 */
export const REQUEST_OVERHEAD_BYTES = 512 * KiB

/** Default for `--quota-backend-bytes`, as in etcd: 2 GiB. */
export const QUOTA_BYTES_DEFAULT = 2048 * MiB

/** Maximum size in bytes of the cache of recently read values. */
export const VALUE_CACHE_BYTES_MAX = 32 * MiB

/** History younger than this, in milliseconds, is kept even if the database needs space. */
export const HISTORY_KEPT_MS = 300_000

/**
 * Maximum number of keep-alives on one stream that wait for the leader. Beyond this, the stream is
 * paused.
 */
export const KEEP_ALIVES_WAITING_MAX = 1_000

/** Maximum size in bytes of the entries kept in memory. Beyond this, the log is compacted early. */
export const LOG_BYTES_MAX = 128 * MiB

/** Maximum number of entries by which a leader postpones a log compaction for a lagging member. */
export const LOG_POSTPONED_ENTRIES_MAX = 100_000

/** Maximum size in bytes of the entries in one append message. */
export const APPEND_BYTES_MAX = 1 * MiB

/** Maximum number of append messages in flight to one follower. */
export const INFLIGHT_MESSAGES_MAX = 256

/** Maximum size in bytes of the entries in flight to one follower. */
export const INFLIGHT_BYTES_MAX = 16 * MiB

/**
 * Size in bytes of the uncommitted entries beyond which the leader rejects proposals, except its
 * own revocations and checkpoints of leases.
 */
export const UNCOMMITTED_BYTES_MAX = 64 * MiB

/** Maximum size in bytes of the committed entries applied in one batch. */
export const APPLY_BYTES_MAX = 4 * MiB

/** Maximum time in milliseconds for which applying entries blocks the event loop. */
export const APPLY_SLICE_MS = 5

/**
 * Maximum size of a range response, which is also the limit in Go clients. Larger ranges have to be
 * read in pages or with `RangeStream`.
 */
export const RANGE_RESPONSE_BYTES_MAX = 2 ** 31 - 1

/**
 * Interval in milliseconds at which a member checks whether it can resume applying entries, which
 * it pauses while its backend has too many uncommitted bytes.
 */
export const APPLY_RETRY_MS = 10

/** Size in bytes of the backend's uncommitted writes beyond which no more entries are applied. */
export const BACKEND_UNCOMMITTED_BYTES_MAX = 256 * MiB

/**
 * Number of writes that triggers a backend commit. A commit of this size blocks the event loop for
 * a few milliseconds.
 */
export const BACKEND_COMMIT_WRITES_MAX = 4_000

/**
 * Maximum number of committed entries that wait to be applied. Beyond this, new requests are
 * rejected, as in etcd.
 */
export const APPLY_LAG_ENTRIES_MAX = 5_000

/** Maximum number of requests on one member that wait for their proposals to be applied. */
export const PROPOSALS_WAITING_MAX = 50_000

/**
 * Maximum total size in bytes of the proposals that a member keeps: those that wait for a leader, and
 * those that it may have to repeat after the leader has failed.
 */
export const PARKED_BYTES_MAX = 64 * MiB

/** Maximum number of reads on one member that wait for a read index. */
export const READS_WAITING_MAX = 100_000

/**
 * Time in milliseconds without a response after which a read-index request is retried with a new
 * context.
 */
export const READ_RETRY_MS = 500

/**
 * Time limit for a request in milliseconds, in addition to two election timeouts (etcd's
 * `ReqTimeout`).
 */
export const REQUEST_TIMEOUT_BASE_MS = 5_000

/**
 * Maximum size in bytes of the Raft messages queued for one peer. Further messages are dropped,
 * which raft tolerates.
 */
export const PEER_QUEUE_BYTES_MAX = 64 * MiB

/**
 * Maximum size in bytes of the Raft messages in one batch to a peer. A larger message is sent
 * alone.
 */
export const PEER_BATCH_BYTES = 4 * MiB

/** Maximum size of a message from a peer: one entry with the largest request of any member. */
export const PEER_MESSAGE_BYTES_MAX = REQUEST_BYTES_LIMIT + REQUEST_OVERHEAD_BYTES

/** Timeout in milliseconds for unary calls to a peer. */
export const PEER_CALL_TIMEOUT_MS = 2_000

/** Initial and maximum delay in milliseconds before reconnecting to a peer. */
export const PEER_RETRY_MS = 100
export const PEER_RETRY_MS_MAX = 2_000

/** Interval and timeout in milliseconds for keep-alive pings on an idle connection to a peer. */
export const PEER_KEEP_ALIVE_INTERVAL_MS = 1_000
export const PEER_KEEP_ALIVE_TIMEOUT_MS = 4_000

/** Timeout in milliseconds for connecting to a peer, once its address is known. */
export const PEER_CONNECT_TIMEOUT_MS = 2_000

/** Interval in milliseconds at which members announce themselves to each other. */
export const PEER_ANNOUNCE_INTERVAL_MS = 500

/** Time in milliseconds without a message after which a peer counts as disconnected. */
export const PEER_CONTACT_TIMEOUT_MS = 2_000

/**
 * Time in milliseconds that the connection to a removed member stays open for messages in flight.
 */
export const REMOVED_PEER_GRACE_PERIOD_MS = 1_000

/** Interval in milliseconds between warnings about the same peer from another cluster. */
export const CLUSTER_MISMATCH_WARNING_INTERVAL_MS = 600_000

/** Maximum number of peers from other clusters that get their own warning in an interval. */
export const CLUSTER_MISMATCH_PEERS_MAX = 64

/** Interval in milliseconds between warnings that a member has no leader. */
export const LEADER_ABSENCE_WARNING_INTERVAL_MS = 60_000

/** Maximum number of connections to peers that are not in this member's list yet. */
export const UNKNOWN_PEERS_MAX = 16

/**
 * Time in milliseconds that a peer must be connected before the membership may change (etcd's
 * `HealthInterval`).
 */
export const PEER_HEALTHY_AFTER_MS = 5_000

/** Maximum number of membership changes that wait for the one in progress. */
export const MEMBERSHIP_CHANGES_WAITING_MAX = 64

/** Time in milliseconds for which a removed member keeps responding before it stops, as in etcd. */
export const REMOVED_STOP_DELAY_MS = 1_000

/** Maximum number of snapshots that one member sends at the same time. */
export const SNAPSHOTS_SENDING_MAX = 2

/** Interval in milliseconds at which the leader checks for expired leases, as in etcd. */
export const LEASE_EXPIRY_INTERVAL_MS = 500

/** Time in milliseconds without a completed check, after which the leader counts as stalled. */
export const LEASE_STALL_MS = LEASE_EXPIRY_INTERVAL_MS + 250

/**
 * Upper bound on the time in milliseconds that clients get to renew after a stall. They wait up to
 * about 2 s before they reconnect, and as long before they open a stream again.
 */
export const LEASE_GRACE_MS_MAX = 5_000

/**
 * Maximum number of leases revoked per check, so that a mass expiry leaves room for client
 * requests.
 */
export const LEASE_REVOKES_MAX = 500

/** Maximum number of leases that are bound to one lifeline. Further ones only expire. */
export const LIFELINE_LEASES_MAX = 10_000

/** Maximum number of revocations after hang-ups that wait for {@link LEASE_REVOKES_MAX}. */
export const LIFELINE_REVOKES_WAITING_MAX = 100_000

/** The hang-ups on a pair of lifelines count only if at most this many milliseconds lie between. */
export const LIFELINE_PAIR_WINDOW_MS = 1_000

/** Interval in milliseconds at which the leader checks for due lease checkpoints. */
export const LEASE_CHECKPOINT_CHECK_INTERVAL_MS = 1_000

/**
 * Maximum number of responses that a pipeline session keeps until the client acknowledges them.
 * Beyond this, writes are rejected.
 */
export const SESSION_ANSWERS_MAX = 16_384

/**
 * Maximum number of errors that a pipeline session keeps for rejected writes, in addition to
 * {@link SESSION_ANSWERS_MAX}. Beyond this, the session's writes wait for an acknowledgement.
 */
export const SESSION_REFUSALS_MAX = 1_024

/**
 * Size in bytes of kept responses beyond which the session's writes wait. Also the maximum size of
 * a kept response.
 */
export const SESSION_ANSWERS_BYTES_MAX = 16 * MiB

/**
 * Maximum number of calls in progress on one pipeline stream. Beyond this, the member stops reading
 * from the stream. Half of {@link SESSION_ANSWERS_MAX}.
 */
export const PIPELINE_CALLS_MAX = 8_192

/** Maximum size in bytes of the calls in progress on one pipeline stream. */
export const PIPELINE_BYTES_MAX = 8 * MiB

/**
 * Maximum number of a pipeline's writes in one proposal. Applying that many puts takes
 * a few milliseconds.
 */
export const PIPELINE_BATCH_CALLS_MAX = 512

/**
 * Maximum size in bytes of the responses in one message on a pipeline stream. A larger response is
 * sent alone.
 */
export const PIPELINE_RESPONSE_BYTES = 1 * MiB

/**
 * Size in bytes of a pipeline's unsent responses beyond which reads wait and no more calls are
 * accepted.
 */
export const PIPELINE_UNSENT_BYTES = 4 * MiB

/** Maximum time in milliseconds for which the reads of one pipeline block the event loop. */
export const PIPELINE_SLICE_MS = 5

/** Election timeouts without progress after which a follower proposes a pipeline's writes again. */
export const PIPELINE_RETRY_ELECTION_TIMEOUTS = 2

/** Maximum number of logins on one member that wait until their password is verified. */
export const PASSWORDS_WAITING_MAX = 1_000

/** Maximum number of simple tokens that a member accepts. */
export const SIMPLE_TOKENS_MAX = 100_000

/** Maximum number of lease checkpoints in one log entry. */
export const LEASE_CHECKPOINTS_MAX = 1_000

/** Interval in milliseconds at which a joining member checks whether it has received its state. */
export const STATE_POLL_INTERVAL_MS = 10

/**
 * Interval in milliseconds at which a stopping leader checks whether its successor has taken over.
 */
export const LEADER_TRANSFER_POLL_INTERVAL_MS = 10

/** Time in milliseconds that open calls have to finish when a server stops. */
export const STOP_GRACE_MS = 2_000

/**
 * File descriptors reserved for files and peers: client connections are refused when fewer are
 * free, as in etcd.
 */
export const FILE_DESCRIPTORS_KEPT_FROM_CLIENTS = 150

/** File descriptors reserved for files: peer connections are refused when fewer are free. */
export const FILE_DESCRIPTORS_KEPT_FROM_PEERS = 50
