/**
 * The authorizer: decides whether a caller may cause the effects of a request.
 *
 * The member that receives a request uses it for reads, and all members use it when they apply a
 * write. It depends only on replicated state, so all members decide alike.
 */

import { type EtcdStatus, etcdErrors } from '../../../client/wire/etcd-errors.js'
import type { Command, UserRecord } from '../../../client/wire/generated/command.js'
import { toPointInterval } from '../../mvcc/interval.js'
import { runAtOnce, type Steps } from '../../mvcc/steps.js'
import type { Lessor } from '../leases/lessor.js'
import { type AuthStore, hasRootRole } from './auth-store.js'
import type { Effect } from './effects.js'

/** The user on whose behalf a request is made. */
export interface Caller {
  /** Empty without a token. */
  readonly username: string
  /** An auth revision for which the caller's token was valid; 0 without a token. */
  readonly revision: number
}

/** The caller of a request without a token. */
export const ANONYMOUS: Caller = { username: '', revision: 0 }

/** Returns the caller that a command was proposed for. */
export function toCaller({ username, authRevision }: Command): Caller {
  return { username, revision: authRevision }
}

/** State that determines who may do what. */
export interface AuthorizationState {
  readonly auth: AuthStore
  readonly lessor: Lessor
}

/** Number of attached keys that are checked in one step. */
const STEP_KEYS = 1_000

/**
 * Returns why a caller may not cause these effects; undefined if it may: `userEmpty` (no token),
 * `authOldRevision`, `permissionDenied`, or `userNotFound` (the user has been deleted).
 */
export function findRejection(
  state: AuthorizationState,
  caller: Caller,
  effects: readonly Effect[],
): EtcdStatus | undefined {
  return runAtOnce(findRejectionSteps(state, caller, effects))
}

/** Like {@link findRejection}, in steps, because a lease can have any number of keys. */
export function* findRejectionSteps(
  { auth, lessor }: AuthorizationState,
  caller: Caller,
  effects: readonly Effect[],
): Steps<EtcdStatus | undefined> {
  if (!auth.isEnabled || effects.length === 0) return undefined
  if (caller.revision === 0) return etcdErrors.userEmpty
  const user = auth.findUser(caller.username)
  const isRoot = user !== undefined && hasRootRole(user) && caller.revision >= user.revision
  for (const effect of effects) {
    if (effect.access === 'user') continue
    let rejection: EtcdStatus | undefined
    if (effect.access === 'admin')
      rejection = isRoot || isException(effect, user) ? undefined : explainNoRoot(caller, user)
    else if ('keys' in effect) rejection = checkKeys(auth, caller, isRoot, effect)
    else if (!isRoot) rejection = yield* checkLeaseKeys(auth, lessor, caller, effect)
    if (rejection !== undefined) return rejection
  }
  return undefined
}

/**
 * Whether a caller may use a lease as the session of a pipeline. A session keeps the responses to
 * its writes, which other users must not see.
 */
export function mayUseSession(
  { auth, lessor }: AuthorizationState,
  { username, revision }: Caller,
  lease: bigint,
): boolean {
  return !auth.isEnabled || (revision > 0 && lessor.findGranter(lease) === username)
}

/**
 * Returns the caller with the current auth revision, if its token is still valid. A pipeline uses
 * one token for many calls, so it must continue when other users or roles change.
 */
export function renewCaller(auth: AuthStore, caller: Caller): Caller {
  const { username, revision } = caller
  const user = auth.findUser(username)
  const isOutdated = user !== undefined && revision < user.revision
  return revision === 0 || isOutdated ? caller : { username, revision: auth.revision }
}

/** Whether the caller's user has been deleted, created or given a new password since its revision. */
export function isRevoked(auth: AuthStore, { username, revision }: Caller): boolean {
  return revision > 0 && revision < (auth.findUser(username) ?? auth).revision
}

/**
 * Checks a write before it is applied.
 *
 * @throws the errors of {@link findRejection}
 */
export function* authorizeWrite(
  state: AuthorizationState,
  caller: Caller,
  effects: readonly Effect[],
): Steps<void> {
  const { auth, lessor } = state
  if (!auth.isEnabled) return
  const rejection = yield* findRejectionSteps(state, caller, effects)
  if (rejection !== undefined) throw rejection.error()
  const { username } = caller
  const user = auth.findUser(username)
  const isRoot = user !== undefined && hasRootRole(user)
  const writer = isRoot ? undefined : { username, revision: auth.revision }
  for (const effect of effects) if ('lease' in effect) lessor.setWriter(effect.lease, writer)
}

/**
 * As in etcd, a token remains valid for administration when other users or roles change, because
 * every administrative request changes the auth revision.
 */
function explainNoRoot(caller: Caller, user: UserRecord | undefined): EtcdStatus {
  if (user === undefined) return etcdErrors.userNotFound
  return caller.revision < user.revision ? etcdErrors.authOldRevision : etcdErrors.permissionDenied
}

/** Whether an administrative request is about the caller or one of its roles. */
function isException(
  { exceptUser, exceptRole }: Extract<Effect, { access: 'admin' }>,
  user: UserRecord | undefined,
): boolean {
  if (user === undefined) return false
  return user.name === exceptUser || (exceptRole !== undefined && user.roles.includes(exceptRole))
}

function checkKeys(
  auth: AuthStore,
  { username, revision }: Caller,
  isRoot: boolean,
  { access, keys }: Extract<Effect, { keys: unknown }>,
): EtcdStatus | undefined {
  if (revision < auth.revision) return etcdErrors.authOldRevision
  if (isRoot || auth.permissionsOf(username)[access].covers(keys)) return undefined
  return etcdErrors.permissionDenied
}

function* checkLeaseKeys(
  auth: AuthStore,
  lessor: Lessor,
  caller: Caller,
  { access, lease }: Extract<Effect, { lease: unknown }>,
): Steps<EtcdStatus | undefined> {
  const { username, revision } = caller
  const writer = access === 'write' ? lessor.findWriter(lease) : undefined
  const isKnown = writer?.username === username && writer.revision === auth.revision
  if (isKnown && revision >= auth.revision) return undefined
  let count = 0
  for (const key of lessor.iterateKeys(lease)) {
    const rejection = checkKeys(auth, caller, false, { access, keys: toPointInterval(key) })
    if (rejection !== undefined) return rejection
    if (++count % STEP_KEYS === 0) yield
  }
  return undefined
}
