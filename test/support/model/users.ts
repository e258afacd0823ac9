/**
 * Model of users, roles and permissions. Unlike the server, it merges no intervals and caches
 * nothing: it searches all permissions of a user for each key.
 */

import type { EtcdErrorName } from '../../../client/wire/etcd-errors.js'
import { type Permission, Type } from '../../../client/wire/generated/auth.js'
import type { AuthCommand } from '../../../client/wire/generated/command.js'
import { covers, latin1 } from './history.js'

/** What a request does with a key. */
export type Access = 'read' | 'write'

/** Keys in etcd's notation; see {@link covers}. */
export type KeyRange = Pick<Permission, 'key' | 'rangeEnd'>

/** An existing user. */
export interface ModelUser {
  /** In base64, as in the log. */
  readonly hashedPassword: string
  /** Auth revision at which the password was set. */
  readonly revision: number
  readonly roles: readonly string[]
}

/** Users and roles. Does not model the rules that protect the user root and the role root. */
export class ModelUsers {
  isEnabled = false
  /** Incremented with each change. */
  revision = 1
  #users = new Map<string, ModelUser>()
  #roles = new Map<string, readonly Permission[]>()

  /** Returns an independent copy. */
  fork(): ModelUsers {
    const fork = new ModelUsers()
    fork.isEnabled = this.isEnabled
    fork.revision = this.revision
    fork.#users = new Map(this.#users)
    fork.#roles = new Map(this.#roles)
    return fork
  }

  find(username: string): ModelUser | undefined {
    return this.#users.get(username)
  }

  isRoot(username: string): boolean {
    return this.find(username)?.roles.includes('root') ?? false
  }

  /** Whether a user may access one latin1 key. */
  allowsKey(username: string, access: Access, key: string): boolean {
    if (this.isRoot(username)) return true
    const excluded = access === 'read' ? Type.WRITE : Type.READ
    return this.#listPermissions(username).some(
      (one) => one.permType !== excluded && covers(latin1(one.key), latin1(one.rangeEnd), key),
    )
  }

  /** Whether a user may access all keys in a range. True if it is empty. */
  allowsRange(username: string, access: Access, { key, rangeEnd }: KeyRange): boolean {
    // The first forbidden key is the start of the range, or follows the end of a permission.
    const ends = this.#listPermissions(username).map(
      (one) => latin1(one.rangeEnd) || `${latin1(one.key)}\0`,
    )
    return [latin1(key), ...ends]
      .filter((one) => covers(latin1(key), latin1(rangeEnd), one))
      .every((one) => this.allowsKey(username, access, one))
  }

  /** Executes a command. @returns the error if it is rejected. */
  execute(command: AuthCommand): EtcdErrorName | undefined {
    const { login, enable, userGrantRole: grant } = command
    if (login) {
      const user = this.find(login.name)
      if (user === undefined) return 'authFailed'
      return login.revision < user.revision ? 'authOldRevision' : undefined
    }
    if (enable) this.isEnabled = true
    if (enable || (grant && this.find(grant.user)?.roles.includes(grant.role))) return undefined
    const { userAdd, userDelete, userChangePassword, userRevokeRole } = command
    const name =
      grant?.user ?? (userAdd ?? userDelete ?? userChangePassword ?? userRevokeRole)?.name
    const error = name === undefined ? this.#changeRole(command) : this.#changeUser(name, command)
    if (error === undefined) this.revision++
    return error
  }

  #changeUser(name: string, command: AuthCommand): EtcdErrorName | undefined {
    const { userAdd, userChangePassword, userGrantRole, userRevokeRole } = command
    const user = this.find(name)
    if (userAdd && user) return 'userAlreadyExist'
    if (!userAdd && !user) return 'userNotFound'
    const roles = user?.roles ?? []
    const hashedPassword = (userAdd ?? userChangePassword)?.hashedPassword
    if (hashedPassword !== undefined)
      this.#users.set(name, { hashedPassword, revision: this.revision + 1, roles })
    else if (userGrantRole) {
      const { role } = userGrantRole
      if (role !== 'root' && !this.#roles.has(role)) return 'roleNotFound'
      this.#users.set(name, { ...user!, roles: [...roles, role] })
    } else if (userRevokeRole) {
      if (!roles.includes(userRevokeRole.role)) return 'roleNotGranted'
      this.#revokeRole(name, userRevokeRole.role)
    } else this.#users.delete(name)
    return undefined
  }

  #changeRole(command: AuthCommand): EtcdErrorName | undefined {
    const {
      roleAdd,
      roleDelete,
      roleGrantPermission: grant,
      roleRevokePermission: revoke,
    } = command
    const name = (roleAdd ?? grant)?.name ?? (roleDelete ?? revoke)?.role
    if (name === undefined) throw new Error('The model does not know this auth command')
    if (this.#roles.has(name) === Boolean(roleAdd))
      return roleAdd ? 'roleAlreadyExist' : 'roleNotFound'
    const permissions = this.#roles.get(name) ?? []
    if (roleAdd) this.#roles.set(name, [])
    else if (grant) this.#roles.set(name, [...without(permissions, grant.perm!), grant.perm!])
    else if (revoke) {
      const rest = without(permissions, revoke)
      if (rest.length === permissions.length) return 'permissionNotGranted'
      this.#roles.set(name, rest)
    } else {
      this.#roles.delete(name)
      for (const username of this.#users.keys()) this.#revokeRole(username, name)
    }
    return undefined
  }

  #revokeRole(username: string, role: string): void {
    const user = this.find(username)!
    this.#users.set(username, { ...user, roles: user.roles.filter((other) => other !== role) })
  }

  #listPermissions(username: string): Permission[] {
    return (this.find(username)?.roles ?? []).flatMap((role) => this.#roles.get(role) ?? [])
  }
}

function without(permissions: readonly Permission[], { key, rangeEnd }: KeyRange): Permission[] {
  return permissions.filter(
    (one) => latin1(one.key) !== latin1(key) || latin1(one.rangeEnd) !== latin1(rangeEnd),
  )
}
