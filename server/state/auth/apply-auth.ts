/** Applies changes to users, roles and permissions, and logins. */

import { ConclaveError } from '../../../client/errors.js'
import { etcdErrors } from '../../../client/wire/etcd-errors.js'
import type { AuthCommand, Login } from '../../../client/wire/generated/command.js'
import type { AuthenticateResponse } from '../../../client/wire/generated/rpc.js'
import type { Store } from '../../mvcc/store.js'
import type { AppliedLogin, ApplyResult, AuthCommandResponse } from '../applied.js'
import type { AuthStore } from './auth-store.js'

/**
 * Applies a command of the Auth service.
 *
 * @param index index of the log entry, which makes the token of a login unique.
 * @throws the errors of {@link AuthStore}; for a login, those of {@link checkLogin}
 */
export function applyAuth(
  { auth, store }: { readonly auth: AuthStore; readonly store: Store },
  command: AuthCommand,
  index: number,
): AuthCommandResponse {
  const header = { revision: store.revision }
  if (command.login) {
    checkLogin(auth, command.login)
    return { header, token: formatToken(command.login, index) }
  }
  if (command.enable) auth.enable()
  else if (command.disable) auth.disable()
  else if (command.userAdd) auth.addUser(command.userAdd)
  else if (command.userDelete) auth.deleteUser(command.userDelete.name)
  else if (command.userChangePassword) auth.changePassword(command.userChangePassword)
  else if (command.userGrantRole) auth.grantRole(command.userGrantRole)
  else if (command.userRevokeRole) auth.revokeRole(command.userRevokeRole)
  else if (command.roleAdd) auth.addRole(command.roleAdd.name)
  else if (command.roleDelete) auth.deleteRole(command.roleDelete.role)
  else if (command.roleGrantPermission) auth.grantPermission(command.roleGrantPermission)
  else if (command.roleRevokePermission) auth.revokePermission(command.roleRevokePermission)
  else
    throw new ConclaveError(
      'unimplemented',
      'Unknown auth command in the log: was it written by a newer version?',
    )
  return { header }
}

/** Returns the login of an applied command; undefined if it was rejected. */
export function toAppliedLogin(
  login: Login,
  result: ApplyResult,
  auth: AuthStore,
): AppliedLogin | undefined {
  if (!result.ok) return undefined
  const { token } = result.response as AuthenticateResponse
  return { username: login.name, token, revision: auth.revision }
}

/** Formats a simple token like etcd: a prefix and the index of the log entry. */
export function formatToken({ tokenPrefix }: Login, index: number): string {
  return `${tokenPrefix}.${index}`
}

/**
 * Checks that the password that a member has verified is still the user's password.
 *
 * @throws authNotEnabled, authFailed (the user has been deleted), authOldRevision (the password has
 *   changed: it must be verified again)
 */
export function checkLogin(
  auth: AuthStore,
  { name, revision }: Pick<Login, 'name' | 'revision'>,
): void {
  if (!auth.isEnabled) throw etcdErrors.authNotEnabled.error()
  const user = auth.findUser(name)
  if (user === undefined || user.hasNoPassword) throw etcdErrors.authFailed.error()
  if (revision < user.revision) throw etcdErrors.authOldRevision.error()
}
