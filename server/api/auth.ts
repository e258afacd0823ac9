/** The Auth service: users, roles, permissions and logins. */

import type { CallContext, ServiceTable } from '../../client/host/calls/service.js'
import type { Init } from '../../client/wire/codec.js'
import { etcdErrors } from '../../client/wire/etcd-errors.js'
import { type Permission, Type } from '../../client/wire/generated/auth.js'
import type { AuthCommand } from '../../client/wire/generated/command.js'
import type {
  AuthUserAddRequest,
  AuthUserChangePasswordRequest,
  ResponseHeader,
} from '../../client/wire/generated/rpc.js'
import { Auth } from '../../client/wire/methods.js'
import type { Member } from '../member/member.js'
import { type AuthStore, ROOT } from '../state/auth/auth-store.js'
import { ADMIN } from '../state/auth/effects.js'
import { authorizeRead } from './authorize-read.js'
import { createCheckedUnaryRoute } from './checked-routes.js'
import { proposeCommand } from './propose-command.js'

/** The permission that etcd shows for the role root. */
const ROOT_PERMISSION: Init<Permission> = { permType: Type.READWRITE, rangeEnd: Uint8Array.of(0) }

/** Creates the routes for the Auth service. */
export function createAuthService(member: Member): ServiceTable {
  const change = (auth: Init<AuthCommand>, context: CallContext) =>
    proposeCommand<{ header: ResponseHeader | undefined }>(member, { auth }, context)
  /** Reads the users and roles after all changes that were acknowledged before the call. */
  const read = async <T>(get: (auth: AuthStore) => T) => {
    await member.readBarrier()
    member.assertReadable()
    return { header: member.header(), ...get(member.machine.auth) }
  }
  return [
    createCheckedUnaryRoute(member, Auth.authStatus, () =>
      read(({ isEnabled, revision }) => ({ enabled: isEnabled, authRevision: revision })),
    ),
    createCheckedUnaryRoute(member, Auth.authenticate, async (request, { signal }) => {
      const token = await member.authentication.login(request, signal)
      return { header: member.header(), token }
    }),
    createCheckedUnaryRoute(member, Auth.authEnable, (enable, context) =>
      change({ enable }, context),
    ),
    createCheckedUnaryRoute(member, Auth.authDisable, (disable, context) =>
      change({ disable }, context),
    ),
    createCheckedUnaryRoute(member, Auth.userAdd, async (request, context) =>
      change({ userAdd: await hashNewPassword(member, request, context) }, context),
    ),
    createCheckedUnaryRoute(member, Auth.userChangePassword, async (request, context) =>
      change({ userChangePassword: await hashChangedPassword(member, request, context) }, context),
    ),
    createCheckedUnaryRoute(member, Auth.userDelete, (userDelete, context) =>
      change({ userDelete }, context),
    ),
    createCheckedUnaryRoute(member, Auth.userGrantRole, (userGrantRole, context) =>
      change({ userGrantRole }, context),
    ),
    createCheckedUnaryRoute(member, Auth.userRevokeRole, (userRevokeRole, context) =>
      change({ userRevokeRole }, context),
    ),
    createCheckedUnaryRoute(member, Auth.userGet, ({ name }) =>
      read((auth) => {
        const user = auth.findUser(name)
        if (user === undefined) throw etcdErrors.userNotFound.error()
        return { roles: user.roles }
      }),
    ),
    createCheckedUnaryRoute(member, Auth.userList, () =>
      read((auth) => ({ users: auth.users().map(({ name }) => name) })),
    ),
    createCheckedUnaryRoute(member, Auth.roleAdd, (roleAdd, context) =>
      change({ roleAdd }, context),
    ),
    createCheckedUnaryRoute(member, Auth.roleDelete, (roleDelete, context) =>
      change({ roleDelete }, context),
    ),
    createCheckedUnaryRoute(member, Auth.roleGrantPermission, (roleGrantPermission, context) =>
      change({ roleGrantPermission }, context),
    ),
    createCheckedUnaryRoute(member, Auth.roleRevokePermission, (roleRevokePermission, context) =>
      change({ roleRevokePermission }, context),
    ),
    createCheckedUnaryRoute(member, Auth.roleGet, ({ role: name }) =>
      read((auth) => {
        const role = auth.findRole(name)
        if (role === undefined) throw etcdErrors.roleNotFound.error()
        return { perm: name === ROOT ? [ROOT_PERMISSION] : role.permissions }
      }),
    ),
    createCheckedUnaryRoute(member, Auth.roleList, () =>
      read((auth) => ({ roles: auth.roles().map(({ name }) => name) })),
    ),
  ]
}

/** Replaces the password of a new user with its hash, so that the log never contains passwords. */
async function hashNewPassword(
  member: Member,
  request: AuthUserAddRequest,
  context: CallContext,
): Promise<Init<AuthUserAddRequest>> {
  const { name, options, password } = request
  if (options?.noPassword) return { name, options }
  return { name, options, hashedPassword: await hashPassword(member, password, context) }
}

/** As in etcd, the request may contain a hash instead of a password. */
async function hashChangedPassword(
  member: Member,
  { name, password, hashedPassword }: AuthUserChangePasswordRequest,
  context: CallContext,
): Promise<Init<AuthUserChangePasswordRequest>> {
  if (password === '') return { name, hashedPassword }
  return { name, hashedPassword: await hashPassword(member, password, context) }
}

/** Hashes a password only for callers who may change it, because this takes a lot of CPU time. */
async function hashPassword(
  member: Member,
  password: string,
  context: CallContext,
): Promise<string> {
  await authorizeRead(member, context, ADMIN)
  return member.authentication.hashPassword(password)
}
