/**
 * Error codes: the standard message of each, whether it is transient, and which etcd errors map to
 * it.
 */

import type { EtcdErrorName } from './wire/etcd-errors.js'
import type { Status } from './wire/status.js'

/**
 * Standard message for each code: what failed, and what to do next.
 *
 * The table in docs/reference/errors.md shows the first paragraph of an entry's doc comment, or
 * else its message.
 */
export const ADVICE = {
  /**
   * The client or the server has rejected an argument or an option. Correct the one that the
   * message names.
   */
  'invalid-argument': 'The request is not valid. Correct it and send it again.',
  /**
   * A put with `ignoreValue` or `ignoreLease` names a key that does not exist. Put the key with a
   * value first.
   */
  'key-not-found': 'The key does not exist. ignoreValue and ignoreLease need an existing key.',
  /**
   * A stored value cannot be decoded or fails its schema, or a handler's result cannot be stored.
   * For a stored value, find out which program wrote the key.
   */
  'invalid-value': 'The codec cannot decode the stored value. Check which program wrote it.',
  /**
   * Other clients changed the data that the call tried to update. Try again later, or spread the
   * writes over more keys. `stm` throws a `ConflictError`.
   */
  conflict:
    'The key changed on every attempt. Try again later, or spread the writes over more keys.',
  /**
   * The object that the call names, such as a cron job or a queue item, does not exist. Check the
   * name or id.
   */
  'not-found': 'The requested object does not exist.',
  /**
   * The name or id is already in use, for example by another cron handler. Use another one.
   *
   * `queue.run` also fails with this code if the queue still remembers an id whose result has
   * expired.
   */
  'already-exists': 'The object already exists.',
  /**
   * The state of the client, the recipe or the cluster does not allow the call. The message says
   * what is in the way.
   *
   * A server fails with this code if the package `lmdb` cannot be loaded.
   */
  'failed-precondition': 'The current state of the cluster does not allow the request.',
  /**
   * One branch of a transaction puts a key twice, or both puts and deletes it. Write each key once
   * per branch.
   */
  'duplicate-key': 'A transaction may write a key only once per branch.',
  /**
   * A cache or a cron group has too many keys. For a cache, narrow the range or raise `keysMax`.
   * Split a cron group into several.
   */
  'too-many-keys': 'The range has more keys than keysMax. Narrow the range or raise keysMax.',
  /**
   * The transaction has more conditions or operations than the server's `--max-txn-ops`, or the
   * `opsMax` of `stm`, allows. Split it.
   *
   * Nested transactions share the limit with their parents, and have at most 256 levels.
   */
  'too-many-operations': 'The transaction has too many operations. Split it.',
  /**
   * The request exceeds a size limit, such as the server's `--max-request-bytes` or a recipe's
   * limit for one item or message. Send less data at once.
   */
  'request-too-large': "The request exceeds the server's size limit. Split it into smaller ones.",
  /**
   * The write was applied, but its response is too large to return. Do not retry the write. Read
   * the keys instead.
   *
   * To see the values that the write deleted or replaced, read at an earlier `revision`.
   */
  'answer-too-large':
    'The write was applied, but its response is too large. Do not retry the write; read the keys instead.',
  /**
   * The cluster has discarded the history at that revision, or the store was replaced
   * (`StoreResetError`). Read the current state, and continue from its revision.
   */
  compacted:
    'The revision has been compacted. Read the current state and continue from its revision.',
  'future-revision': 'The revision does not exist yet. Wait until the store has reached it.',
  /**
   * The store has no room for the write, or a member has no memory for more watches or streams of
   * this client. Check `outcomeUnknown`, and then free space or raise the limit.
   */
  'no-space':
    'The database has reached its quota, or keys and leases fill the memory of a member. Delete keys or revoke leases, then compact. On etcd, also defragment and disarm the alarm.',
  /**
   * The lease does not exist. If it has expired or was revoked, its keys have been deleted. Grant a
   * new one.
   */
  'lease-not-found': 'The lease does not exist or has expired. Grant a new one.',
  'lease-exists': 'The lease id is in use. Choose another one, or let the server choose.',
  /** The TTL of the lease exceeds 9 billion seconds. Choose a smaller one. */
  'lease-ttl-too-large': 'The TTL of the lease is too large. Choose a smaller one.',
  /**
   * The client could not renew the lease within its TTL. Treat the lease as lost, although its keys
   * may still exist, and grant a new one.
   */
  'lease-expired':
    'The lease was not renewed in time, and its keys will be deleted. Grant a new one.',
  /** A member with this id or peer URL is already part of the cluster. List the members. */
  'member-exists': 'The member is already part of the cluster.',
  'member-not-found': 'The member does not exist. List the members.',
  /**
   * The cluster is not ready for an administrative call, such as a membership change. Wait until
   * all members are healthy and have caught up.
   */
  'member-not-ready':
    'The membership change is not safe at the moment. Wait until all members are healthy.',
  /**
   * A member has rejected a request from a member of another cluster. Check the members' peer URLs.
   */
  'cluster-mismatch': 'The member belongs to another cluster. Check the endpoints.',
  /** Only the cluster's leader can serve the call. Add the leader to the endpoints. */
  'not-leader': 'The member is not the leader. Send the request to the leader.',
  /** The call reached a learner, which is a member without a vote. Use a voting member. */
  learner: 'A learner cannot serve the request. Use a voting member.',
  /**
   * The server, the client or a recipe has too many calls in progress or waiting. Send requests
   * more slowly.
   */
  'too-many-requests': 'Too many requests are in progress. Send requests more slowly.',
  /** The user name, password or token is wrong or missing. Check the option `auth`. */
  unauthenticated:
    'The credentials are missing or wrong. Check auth.username and auth.password, or auth.token.',
  'permission-denied':
    "The user has no permission for the request. Grant it to one of the user's roles.",
  /**
   * The call does not fit the current users, roles or state of authentication. For example, the
   * user to add already exists.
   */
  'auth-state': 'The current state of the users or roles does not allow the request.',
  corrupt: 'The cluster has detected corrupt data. Check its alarms and logs.',
  'no-leader':
    'The cluster has no leader. A majority of its members must be running and connected.',
  tls: 'The TLS handshake failed. Check the scheme of the endpoint, the host name and the certificates.',
  /**
   * The cluster or a registered service could not serve the call within its time limit. Check the
   * endpoints and the health of the cluster or service.
   *
   * A server fails with this code if it cannot reach the cluster that it is to join.
   */
  unavailable: 'No member responded. Check the endpoints and the health of the cluster.',
  /**
   * A time limit has passed, such as `timeoutMs`, `handlerTimeoutMs`, an `AbortSignal.timeout()`,
   * or the `waitMs` for a barrier, a latch, a queue item or a result. Try again, or raise the
   * limit.
   *
   * A coordinator's wait for a held lock reports an `AbortSignal.timeout()` as `busy`.
   */
  'deadline-exceeded': 'No response arrived in time. Try again or raise timeoutMs.',
  'outcome-unknown':
    'The write may or may not have been applied. Read the key before you retry, or retry with a condition.',
  /**
   * The call was aborted, for example by your signal, or a queue item was cancelled. Recipes also
   * abort a handler's signal with this code, for example when they close.
   */
  cancelled: 'The request was cancelled.',
  'snapshot-damaged': 'The snapshot is incomplete or damaged. Discard it and take another one.',
  /** The client could not write a file, such as a snapshot. The error's `cause` has the reason. */
  'file-not-written': 'Could not write the file.',
  /** The client, the recipe or the server has been closed. Create a new one. */
  closed: 'The client is closed. Create a new one.',
  /**
   * The server does not support the call. Check its version.
   *
   * A server fails with this code if its Raft log has a command from a newer release.
   */
  unimplemented: 'The server does not support the request. Check its version.',
  /** The server reported an error that this client does not know. Read its text in `etcd.text`. */
  unknown: 'The server reported an error that this client does not know.',
  internal: 'Unexpected error. Please report it as a bug.',

  // Recipes.
  /**
   * The cluster is available, but a lock, permit, leadership or worker id could not be acquired
   * within `waitMs`. Try again later, or raise `waitMs`.
   */
  busy: 'Other callers hold the lock or the permits. Try again later, or raise waitMs.',
  /**
   * `LostError`: this process has lost a lock, a leadership, a queue item or something else that it
   * held. Stop the work that depends on it. The error's `reason` and `lossCause` say why.
   */
  lost: 'The lock, permit or leadership is lost. Stop the protected work and acquire it again.',
  /**
   * `NotHeldError`: the call needs something that the caller does not hold, such as a lock that it
   * has already released. Acquire it again.
   */
  'not-held': 'The lock, permit or leadership has already been released. Acquire it again.',
  /**
   * `TakenError`: another client or object holds the key of a persistent node or a group member.
   * Wait until the key is free, or set `takeOver`.
   */
  taken: 'Another client holds the key. Wait until it is released.',
  /**
   * `LimitError`: the semaphore has no limit, or the call asks for more permits than the limit.
   * Pass the option `limit`, or ask for fewer permits.
   */
  limit: 'The semaphore has no limit, or too low a limit for the permits. Set or raise its limit.',
  /** `QueueFullError`: the new items would take the queue beyond `lengthMax`. Try again later. */
  'queue-full': 'The queue is full. Try again later.',
  /**
   * `ItemFailedError`: the queue item that `run` or `result` waited for has become a dead letter.
   * It runs again only if you requeue it.
   */
  'item-failed': 'The item whose result was awaited has become a dead letter.',
  /**
   * `UnrecoverableError`: your handler throws this error to skip the remaining retries. A queue
   * item then becomes a dead letter, and a cron run counts as failed. A callback that returns an
   * Observable or a generator fails with the same code.
   */
  unrecoverable: 'Another attempt cannot resolve the failure. Correct the item and requeue it.',
  /**
   * `BarrierFullError`: the double barrier already has all its participants, or those of the last
   * round have not all left. Enter it after they have left.
   */
  'barrier-full': 'The barrier already has all its participants. Enter it after they have left.',
  /**
   * `CounterOverflowError`: the counter would leave the range of safe integers, which ends at
   * ±(2^53 - 1).
   */
  overflow: 'The counter would exceed 2^53 - 1.',

  // Servers.
  /** An option or flag of the server is invalid. Correct the one that the message names. */
  CONFIG_INVALID: 'The configuration is not valid. Correct the option.',
  /**
   * The server's data is incomplete, belongs to another program, or does not match its
   * configuration or its cluster. The message says what to do.
   */
  BOOT_REFUSED: 'The data directory does not match the configuration, or is damaged.',
  /**
   * The stored keys and leases do not fit into the server's heap. Give the server a larger heap.
   */
  HEAP_TOO_SMALL: 'The keys and leases do not fit into the heap.',
  MEMBER_REMOVED: 'The member has been removed from its cluster.',
  WAL_FAILED: 'Could not write the write-ahead log. Repair the disk and restart the member.',
  WAL_DAMAGED:
    'The write-ahead log is damaged. Keep the data, and follow the advice in the message.',
  /** A snapshot that the server reads is damaged. Use another snapshot, or replace the member if the others have a leader. */
  SNAPSHOT_DAMAGED: 'The snapshot is damaged. Take another one.',
  DATABASE_DAMAGED:
    'The database is damaged. Replace the member if the others have a leader, or restore a backup.',
} as const

/** Error code that has a standard message. */
export type AdvisedCode = keyof typeof ADVICE

/**
 * Stable code of an error. A server's disk and socket errors keep the system's code, such as
 * `EACCES`.
 */
export type ErrorCode = AdvisedCode | `E${Uppercase<string>}`

/**
 * Codes of failures that pass without intervention, such as those caused by elections, restarts and
 * overload. See `ConclaveError.transient`.
 */
export const TRANSIENT: ReadonlySet<ErrorCode> = new Set<ErrorCode>([
  'unavailable',
  'no-leader',
  'not-leader',
  'learner',
  'member-not-ready',
  'deadline-exceeded',
  'outcome-unknown',
  'too-many-requests',
  'unknown',
])

/** Error code for each etcd error. */
export const CODE_BY_ETCD_NAME: Readonly<Record<EtcdErrorName, AdvisedCode>> = {
  emptyKey: 'invalid-argument',
  keyNotFound: 'key-not-found',
  valueProvided: 'invalid-argument',
  leaseProvided: 'invalid-argument',
  tooManyOps: 'too-many-operations',
  duplicateKey: 'duplicate-key',
  invalidClientAPIVersion: 'invalid-argument',
  invalidSortOption: 'invalid-argument',
  compacted: 'compacted',
  futureRev: 'future-revision',
  noSpace: 'no-space',
  leaseNotFound: 'lease-not-found',
  leaseExist: 'lease-exists',
  leaseTTLTooLarge: 'lease-ttl-too-large',
  watchCanceled: 'cancelled',
  memberExist: 'member-exists',
  peerURLExist: 'member-exists',
  memberNotEnoughStarted: 'member-not-ready',
  memberBadURLs: 'invalid-argument',
  memberNotFound: 'member-not-found',
  memberNotLearner: 'failed-precondition',
  learnerNotReady: 'member-not-ready',
  tooManyLearners: 'failed-precondition',
  clusterIDMismatch: 'cluster-mismatch',
  requestTooLarge: 'request-too-large',
  requestTooManyRequests: 'too-many-requests',
  rootUserNotExist: 'auth-state',
  rootRoleNotExist: 'auth-state',
  userAlreadyExist: 'auth-state',
  // The response to a call without a token while authentication is enabled.
  userEmpty: 'unauthenticated',
  userNotFound: 'auth-state',
  roleAlreadyExist: 'auth-state',
  roleNotFound: 'auth-state',
  roleEmpty: 'invalid-argument',
  authFailed: 'unauthenticated',
  permissionNotGiven: 'invalid-argument',
  permissionDenied: 'permission-denied',
  roleNotGranted: 'auth-state',
  permissionNotGranted: 'auth-state',
  authNotEnabled: 'auth-state',
  invalidAuthToken: 'unauthenticated',
  invalidAuthMgmt: 'auth-state',
  authOldRevision: 'unauthenticated',
  noLeader: 'no-leader',
  notLeader: 'not-leader',
  leaderChanged: 'unavailable',
  notCapable: 'unimplemented',
  stopped: 'unavailable',
  timeout: 'unavailable',
  timeoutDueToLeaderFail: 'unavailable',
  timeoutDueToConnectionLost: 'unavailable',
  timeoutWaitAppliedIndex: 'unavailable',
  unhealthy: 'member-not-ready',
  corrupt: 'corrupt',
  notSupportedForLearner: 'learner',
  badLeaderTransferee: 'invalid-argument',
  wrongDowngradeVersionFormat: 'invalid-argument',
  invalidDowngradeTargetVersion: 'invalid-argument',
  clusterVersionUnavailable: 'member-not-ready',
  downgradeInProcess: 'failed-precondition',
  noInflightDowngrade: 'failed-precondition',
  canceled: 'cancelled',
  deadlineExceeded: 'deadline-exceeded',
}

/** Error code for each gRPC status, used if the error's text is not that of a known etcd error. */
export const CODE_BY_STATUS: Readonly<Record<Status, AdvisedCode>> = {
  0: 'internal',
  1: 'cancelled',
  2: 'unknown',
  3: 'invalid-argument',
  4: 'deadline-exceeded',
  5: 'not-found',
  6: 'already-exists',
  7: 'permission-denied',
  8: 'too-many-requests',
  9: 'failed-precondition',
  10: 'unavailable',
  11: 'invalid-argument',
  12: 'unimplemented',
  13: 'internal',
  14: 'unavailable',
  15: 'corrupt',
  16: 'unauthenticated',
}
