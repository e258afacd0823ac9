/**
 * Error codes: the standard message of each, whether it is transient, and which etcd errors map to
 * it.
 */

import type { EtcdErrorName } from './wire/etcd-errors.js'
import type { Status } from './wire/status.js'

/** Standard message for each code: what failed, and what to do next. */
export const ADVICE = {
  'invalid-argument': 'The request is not valid. Correct it and send it again.',
  'key-not-found': 'The key does not exist. ignoreValue and ignoreLease need an existing key.',
  'invalid-value': 'The codec cannot decode the stored value. Check which program wrote it.',
  conflict:
    'The key changed on every attempt. Try again later, or spread the writes over more keys.',
  'not-found': 'The requested object does not exist.',
  'already-exists': 'The object already exists.',
  'failed-precondition': 'The current state of the cluster does not allow the request.',
  'duplicate-key': 'A transaction may write a key only once per branch.',
  'too-many-keys': 'The range has more keys than keysMax. Narrow the range or raise keysMax.',
  'too-many-operations': 'The transaction has too many operations. Split it.',
  'request-too-large': "The request exceeds the server's size limit. Split it into smaller ones.",
  'answer-too-large':
    'The write was applied, but its response is too large. Do not retry the write; read the keys instead.',
  compacted:
    'The revision has been compacted. Read the current state and continue from its revision.',
  'future-revision': 'The revision does not exist yet. Wait until the store has reached it.',
  'no-space':
    'The database has reached its quota, or keys and leases fill the memory of a member. Delete keys or revoke leases, then compact. On etcd, also defragment and disarm the alarm.',
  'lease-not-found': 'The lease does not exist or has expired. Grant a new one.',
  'lease-exists': 'The lease id is in use. Choose another one, or let the server choose.',
  'lease-ttl-too-large': 'The TTL of the lease is too large. Choose a smaller one.',
  'lease-expired':
    'The lease was not renewed in time, and its keys will be deleted. Grant a new one.',
  'member-exists': 'The member is already part of the cluster.',
  'member-not-found': 'The member does not exist. List the members.',
  'member-not-ready':
    'The membership change is not safe at the moment. Wait until all members are healthy.',
  'cluster-mismatch': 'The member belongs to another cluster. Check the endpoints.',
  'not-leader': 'The member is not the leader. Send the request to the leader.',
  learner: 'A learner cannot serve the request. Use a voting member.',
  'too-many-requests': 'Too many requests are in progress. Send requests more slowly.',
  unauthenticated:
    'The credentials are missing or wrong. Check auth.username and auth.password, or auth.token.',
  'permission-denied':
    "The user has no permission for the request. Grant it to one of the user's roles.",
  'auth-state': 'The current state of the users or roles does not allow the request.',
  corrupt: 'The cluster has detected corrupt data. Check its alarms and logs.',
  'no-leader':
    'The cluster has no leader. A majority of its members must be running and connected.',
  tls: 'The TLS handshake failed. Check the scheme of the endpoint, the host name and the certificates.',
  unavailable: 'No member responded. Check the endpoints and the health of the cluster.',
  'deadline-exceeded': 'No response arrived in time. Try again or raise timeoutMs.',
  'outcome-unknown':
    'The write may or may not have been applied. Read the key before you retry, or retry with a condition.',
  cancelled: 'The request was cancelled.',
  'snapshot-damaged': 'The snapshot is incomplete or damaged. Discard it and take another one.',
  'file-not-written': 'Could not write the file.',
  closed: 'The client is closed. Create a new one.',
  unimplemented: 'The server does not support the request. Check its version.',
  unknown: 'The server reported an error that this client does not know.',
  internal: 'Unexpected error. Please report it as a bug.',

  // Recipes.
  busy: 'Other callers hold the lock or the permits. Try again later, or raise waitMs.',
  lost: 'The lock, permit or leadership is lost. Stop the protected work and acquire it again.',
  'not-held': 'The lock, permit or leadership has already been released. Acquire it again.',
  taken: 'Another client holds the key. Wait until it is released.',
  upgrade: 'A read lock cannot be upgraded to a write lock. Release it first.',
  limit: 'The semaphore was created with a different limit. Use the same limit in all clients.',
  'queue-full': 'The queue is full. Try again later.',
  'item-failed': 'The item whose result was awaited has become a dead letter.',
  unrecoverable: 'Another attempt cannot resolve the failure. Correct the item and requeue it.',
  'barrier-full': 'The barrier already has all its participants. Enter it after they have left.',
  overflow: 'The counter would exceed 2^53 - 1.',

  // Servers.
  CONFIG_INVALID: 'The configuration is not valid. Correct the option.',
  BOOT_REFUSED: 'The data directory does not match the configuration, or is damaged.',
  HEAP_TOO_SMALL: 'The keys and leases do not fit into the heap.',
  MEMBER_REMOVED: 'The member has been removed from its cluster.',
  WAL_FAILED: 'Could not write the write-ahead log. Repair the disk and restart the member.',
  WAL_DAMAGED: 'The write-ahead log is damaged. Replace the member.',
  SNAPSHOT_DAMAGED: 'The snapshot is damaged. Take another one.',
  DATABASE_DAMAGED: 'The database is damaged. Replace the member or restore a backup.',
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
