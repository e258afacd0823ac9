/**
 * All errors in the etcd v3 API, with their gRPC codes and exact texts, which clients match on.
 *
 * Source: etcd `api/v3rpc/rpctypes/error.go` (v3.7.1).
 */

import { RpcError, Status } from './status.js'

/** gRPC code and text of an etcd error. */
export class EtcdStatus {
  constructor(
    readonly code: Status,
    readonly text: string,
  ) {}

  /** Creates an error to throw. */
  error(): RpcError {
    return new RpcError(this.code, this.text)
  }
}

/** Errors by their Go names in etcd, without the prefix `ErrGRPC`. */
export const etcdErrors = {
  emptyKey: new EtcdStatus(Status.INVALID_ARGUMENT, 'etcdserver: key is not provided'),
  keyNotFound: new EtcdStatus(Status.INVALID_ARGUMENT, 'etcdserver: key not found'),
  valueProvided: new EtcdStatus(Status.INVALID_ARGUMENT, 'etcdserver: value is provided'),
  leaseProvided: new EtcdStatus(Status.INVALID_ARGUMENT, 'etcdserver: lease is provided'),
  tooManyOps: new EtcdStatus(
    Status.INVALID_ARGUMENT,
    'etcdserver: too many operations in txn request',
  ),
  duplicateKey: new EtcdStatus(
    Status.INVALID_ARGUMENT,
    'etcdserver: duplicate key given in txn request',
  ),
  invalidClientAPIVersion: new EtcdStatus(
    Status.INVALID_ARGUMENT,
    'etcdserver: invalid client api version',
  ),
  invalidSortOption: new EtcdStatus(Status.INVALID_ARGUMENT, 'etcdserver: invalid sort option'),
  compacted: new EtcdStatus(
    Status.OUT_OF_RANGE,
    'etcdserver: mvcc: required revision has been compacted',
  ),
  futureRev: new EtcdStatus(
    Status.OUT_OF_RANGE,
    'etcdserver: mvcc: required revision is a future revision',
  ),
  noSpace: new EtcdStatus(Status.RESOURCE_EXHAUSTED, 'etcdserver: mvcc: database space exceeded'),
  leaseNotFound: new EtcdStatus(Status.NOT_FOUND, 'etcdserver: requested lease not found'),
  leaseExist: new EtcdStatus(Status.FAILED_PRECONDITION, 'etcdserver: lease already exists'),
  leaseTTLTooLarge: new EtcdStatus(Status.OUT_OF_RANGE, 'etcdserver: too large lease TTL'),
  watchCanceled: new EtcdStatus(Status.CANCELLED, 'etcdserver: watch canceled'),
  memberExist: new EtcdStatus(Status.FAILED_PRECONDITION, 'etcdserver: member ID already exist'),
  peerURLExist: new EtcdStatus(Status.FAILED_PRECONDITION, 'etcdserver: Peer URLs already exists'),
  // etcd's source has FAILED_PRECONDITION, but its server sends UNKNOWN.
  memberNotEnoughStarted: new EtcdStatus(
    Status.UNKNOWN,
    'etcdserver: re-configuration failed due to not enough started members',
  ),
  memberBadURLs: new EtcdStatus(
    Status.INVALID_ARGUMENT,
    'etcdserver: given member URLs are invalid',
  ),
  memberNotFound: new EtcdStatus(Status.NOT_FOUND, 'etcdserver: member not found'),
  memberNotLearner: new EtcdStatus(
    Status.FAILED_PRECONDITION,
    'etcdserver: can only promote a learner member',
  ),
  learnerNotReady: new EtcdStatus(
    Status.FAILED_PRECONDITION,
    'etcdserver: can only promote a learner member which is in sync with leader',
  ),
  tooManyLearners: new EtcdStatus(
    Status.FAILED_PRECONDITION,
    'etcdserver: too many learner members in cluster',
  ),
  clusterIDMismatch: new EtcdStatus(Status.FAILED_PRECONDITION, 'etcdserver: cluster ID mismatch'),
  requestTooLarge: new EtcdStatus(Status.INVALID_ARGUMENT, 'etcdserver: request is too large'),
  // etcd's server also sends this error as UNKNOWN.
  requestTooManyRequests: new EtcdStatus(Status.UNKNOWN, 'etcdserver: too many requests'),
  rootUserNotExist: new EtcdStatus(
    Status.FAILED_PRECONDITION,
    'etcdserver: root user does not exist',
  ),
  rootRoleNotExist: new EtcdStatus(
    Status.FAILED_PRECONDITION,
    'etcdserver: root user does not have root role',
  ),
  userAlreadyExist: new EtcdStatus(
    Status.FAILED_PRECONDITION,
    'etcdserver: user name already exists',
  ),
  userEmpty: new EtcdStatus(Status.INVALID_ARGUMENT, 'etcdserver: user name is empty'),
  userNotFound: new EtcdStatus(Status.FAILED_PRECONDITION, 'etcdserver: user name not found'),
  roleAlreadyExist: new EtcdStatus(
    Status.FAILED_PRECONDITION,
    'etcdserver: role name already exists',
  ),
  roleNotFound: new EtcdStatus(Status.FAILED_PRECONDITION, 'etcdserver: role name not found'),
  roleEmpty: new EtcdStatus(Status.INVALID_ARGUMENT, 'etcdserver: role name is empty'),
  authFailed: new EtcdStatus(
    Status.INVALID_ARGUMENT,
    'etcdserver: authentication failed, invalid user ID or password',
  ),
  permissionNotGiven: new EtcdStatus(Status.INVALID_ARGUMENT, 'etcdserver: permission not given'),
  permissionDenied: new EtcdStatus(Status.PERMISSION_DENIED, 'etcdserver: permission denied'),
  roleNotGranted: new EtcdStatus(
    Status.FAILED_PRECONDITION,
    'etcdserver: role is not granted to the user',
  ),
  permissionNotGranted: new EtcdStatus(
    Status.FAILED_PRECONDITION,
    'etcdserver: permission is not granted to the role',
  ),
  authNotEnabled: new EtcdStatus(
    Status.FAILED_PRECONDITION,
    'etcdserver: authentication is not enabled',
  ),
  invalidAuthToken: new EtcdStatus(Status.UNAUTHENTICATED, 'etcdserver: invalid auth token'),
  invalidAuthMgmt: new EtcdStatus(Status.INVALID_ARGUMENT, 'etcdserver: invalid auth management'),
  authOldRevision: new EtcdStatus(
    Status.INVALID_ARGUMENT,
    'etcdserver: revision of auth store is old',
  ),
  noLeader: new EtcdStatus(Status.UNAVAILABLE, 'etcdserver: no leader'),
  notLeader: new EtcdStatus(Status.FAILED_PRECONDITION, 'etcdserver: not leader'),
  leaderChanged: new EtcdStatus(Status.UNAVAILABLE, 'etcdserver: leader changed'),
  notCapable: new EtcdStatus(Status.FAILED_PRECONDITION, 'etcdserver: not capable'),
  stopped: new EtcdStatus(Status.UNAVAILABLE, 'etcdserver: server stopped'),
  timeout: new EtcdStatus(Status.UNAVAILABLE, 'etcdserver: request timed out'),
  timeoutDueToLeaderFail: new EtcdStatus(
    Status.UNAVAILABLE,
    'etcdserver: request timed out, possibly due to previous leader failure',
  ),
  timeoutDueToConnectionLost: new EtcdStatus(
    Status.UNAVAILABLE,
    'etcdserver: request timed out, possibly due to connection lost',
  ),
  timeoutWaitAppliedIndex: new EtcdStatus(
    Status.UNAVAILABLE,
    'etcdserver: request timed out, waiting for the applied index took too long',
  ),
  unhealthy: new EtcdStatus(Status.UNAVAILABLE, 'etcdserver: unhealthy cluster'),
  corrupt: new EtcdStatus(Status.DATA_LOSS, 'etcdserver: corrupt cluster'),
  notSupportedForLearner: new EtcdStatus(
    Status.FAILED_PRECONDITION,
    'etcdserver: rpc not supported for learner',
  ),
  badLeaderTransferee: new EtcdStatus(
    Status.FAILED_PRECONDITION,
    'etcdserver: bad leader transferee',
  ),
  wrongDowngradeVersionFormat: new EtcdStatus(
    Status.INVALID_ARGUMENT,
    'etcdserver: wrong downgrade target version format',
  ),
  invalidDowngradeTargetVersion: new EtcdStatus(
    Status.INVALID_ARGUMENT,
    'etcdserver: invalid downgrade target version',
  ),
  clusterVersionUnavailable: new EtcdStatus(
    Status.FAILED_PRECONDITION,
    'etcdserver: cluster version not found during downgrade',
  ),
  downgradeInProcess: new EtcdStatus(
    Status.FAILED_PRECONDITION,
    'etcdserver: cluster has a downgrade job in progress',
  ),
  noInflightDowngrade: new EtcdStatus(
    Status.FAILED_PRECONDITION,
    'etcdserver: no inflight downgrade job',
  ),
  canceled: new EtcdStatus(Status.CANCELLED, 'etcdserver: request canceled'),
  deadlineExceeded: new EtcdStatus(
    Status.DEADLINE_EXCEEDED,
    'etcdserver: context deadline exceeded',
  ),
} as const

/** Name of an error in {@link etcdErrors}. */
export type EtcdErrorName = keyof typeof etcdErrors

const nameByText = new Map<string, EtcdErrorName>()
for (const [name, { text }] of Object.entries(etcdErrors))
  nameByText.set(text, name as EtcdErrorName)

/** etcd up to 3.4 sends some auth errors with this prefix instead of `etcdserver: `. */
const INNER_AUTH = /^auth: /

/**
 * Returns the name of the error with this text, or undefined. Ignores the code, since etcd sends
 * some errors as UNKNOWN.
 */
export function findEtcdErrorName(text: string): EtcdErrorName | undefined {
  return nameByText.get(text.replace(INNER_AUTH, 'etcdserver: '))
}

/**
 * Returns the status of an error. etcd's grpc-proxy forwards errors with status UNKNOWN, so if the
 * text is that of an etcd error, its status is looked up.
 */
export function resolveStatus({ code, details }: RpcError): Status {
  const name = code === Status.UNKNOWN ? findEtcdErrorName(details) : undefined
  return name === undefined ? code : etcdErrors[name].code
}

/**
 * An error of conclave's pipeline: the write has been applied, but its response is too large to
 * store for the case that the write is sent again. Any other error means that the write had no effect.
 */
export const answerTooLarge = new EtcdStatus(
  Status.RESOURCE_EXHAUSTED,
  'conclave: the write was carried out, but its answer is too large to be kept',
)

/** An error of conclave: a removal is committed, but the remaining members may still forget it. */
export const removalUnconfirmed = new EtcdStatus(
  Status.UNAVAILABLE,
  'conclave: No remaining member has confirmed that the removal is on its disk. Keep the data of the removed member, check the disks of the others, and repeat the removal until the member is not found.',
)

/** etcd's response to a login as a user without a password. It is not among the errors of its API. */
export const noPasswordUser = new EtcdStatus(
  Status.UNKNOWN,
  'auth: authentication failed, password was given for no password user',
)

/** Whether a login was rejected because the password is wrong, or the user has none. */
export function isPasswordRefusal({ details }: RpcError): boolean {
  return details === noPasswordUser.text || findEtcdErrorName(details) === 'authFailed'
}

/**
 * Errors for a missing or outdated token. `userEmpty` is the response to a call without a token.
 */
const TOKEN_REFUSAL_NAMES = new Set<EtcdErrorName>([
  'invalidAuthToken',
  'authOldRevision',
  'userEmpty',
])

/** Whether a call or stream was rejected because of its token, and so had no effect. */
export function isTokenRefusal(error: RpcError): boolean {
  if (error.code === Status.UNAUTHENTICATED) return true
  const name = findEtcdErrorName(error.details)
  return name !== undefined && TOKEN_REFUSAL_NAMES.has(name)
}
