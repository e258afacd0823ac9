/**
 * The replicated users, roles and permissions.
 *
 * Each change increments the auth revision, so that a member can tell whether a token or a
 * permission check is out of date. The checks and their order are those of etcd (`auth/store.go`).
 */

import { createHash } from 'node:crypto'
import { etcdErrors } from '../../../client/wire/etcd-errors.js'
import { type Permission, Type } from '../../../client/wire/generated/auth.js'
import { AuthStateRecord, RoleRecord, UserRecord } from '../../../client/wire/generated/command.js'
import type {
  AuthRoleGrantPermissionRequest,
  AuthRoleRevokePermissionRequest,
  AuthUserAddRequest,
  AuthUserChangePasswordRequest,
  AuthUserGrantRoleRequest,
  AuthUserRevokeRoleRequest,
} from '../../../client/wire/generated/rpc.js'
import { toInterval } from '../../mvcc/interval.js'
import type { Backend } from '../../storage/backend.js'
import type { Table } from '../../storage/tables.js'
import { authErrors } from './auth-errors.js'
import { IntervalSet } from './interval-set.js'

/** The name of the user and of the role that may do everything. */
export const ROOT = 'root'

/** The keys that a user may read and write. */
export interface KeyPermissions {
  readonly read: IntervalSet
  readonly write: IntervalSet
}

const TABLE: Table = 'users'
const STATE = 'state'
const USER = 'user/'
const ROLE = 'role/'

/** Where the records are stored. Backups read and write them directly. */
export const AUTH_RECORDS = {
  table: TABLE,
  stateKey: STATE,
  userPrefix: USER,
  rolePrefix: ROLE,
  recordKey,
} as const

/** The auth revision of a cluster that has never had a user, as in etcd. */
const FIRST_REVISION = 1

/** Users and roles. Only applied commands change them. */
export class AuthStore {
  readonly #backend: Backend
  readonly #users = new Map<string, UserRecord>()
  readonly #roles = new Map<string, RoleRecord>()
  /** Merged permissions by user, computed on first use after a change. */
  readonly #permissions = new Map<string, KeyPermissions>()
  #state: AuthStateRecord

  constructor(backend: Backend) {
    this.#backend = backend
    this.#state = AuthStateRecord.create({ revision: FIRST_REVISION })
    for (const [key, bytes] of backend.entries(TABLE)) {
      if (key === STATE) this.#state = AuthStateRecord.decode(bytes)
      else if (key.startsWith(USER)) {
        const user = UserRecord.decode(bytes)
        this.#users.set(user.name, user)
      } else if (key.startsWith(ROLE)) {
        const role = RoleRecord.decode(bytes)
        this.#roles.set(role.name, role)
      }
    }
  }

  /** Whether calls need a user with the necessary permissions. */
  get isEnabled(): boolean {
    return this.#state.isEnabled
  }

  /** Incremented with each change to users, roles and permissions. */
  get revision(): number {
    return this.#state.revision
  }

  /** Returns a user, or undefined if it does not exist. */
  findUser(name: string): UserRecord | undefined {
    return this.#users.get(name)
  }

  /** Returns a role, or undefined if it does not exist. */
  findRole(name: string): RoleRecord | undefined {
    return this.#roles.get(name)
  }

  /** All users, sorted by the UTF-8 bytes of their names. */
  users(): UserRecord[] {
    return [...this.#users.values()].sort((a, b) => compareNames(a.name, b.name))
  }

  /** All roles, sorted by the UTF-8 bytes of their names. */
  roles(): RoleRecord[] {
    return [...this.#roles.values()].sort((a, b) => compareNames(a.name, b.name))
  }

  /** The keys that a user may access. None if the user does not exist. */
  permissionsOf(name: string): KeyPermissions {
    const known = this.#permissions.get(name)
    if (known !== undefined) return known
    const granted = (this.#users.get(name)?.roles ?? []).flatMap(
      (role) => this.#roles.get(role)?.permissions ?? [],
    )
    const permissions = {
      read: toIntervalSet(granted, Type.READ),
      write: toIntervalSet(granted, Type.WRITE),
    }
    if (this.#users.has(name)) this.#permissions.set(name, permissions)
    return permissions
  }

  /** Enables authentication in a new cluster, with the user root, which has no password. */
  bootstrap(): void {
    const options = { noPassword: true }
    this.addUser({ name: ROOT, password: '', hashedPassword: '', options })
    this.addRole(ROOT)
    this.grantRole({ user: ROOT, role: ROOT })
    this.enable()
  }

  // Replicated part, changed only when a log entry is applied.

  /** Enables authentication. @throws rootUserNotExist, rootRoleNotExist */
  enable(): void {
    if (this.isEnabled) return
    const root = this.#users.get(ROOT)
    if (root === undefined) throw etcdErrors.rootUserNotExist.error()
    if (!hasRootRole(root)) throw etcdErrors.rootRoleNotExist.error()
    this.#putState({ ...this.#state, isEnabled: true })
  }

  disable(): void {
    if (!this.isEnabled) return
    this.#putState({ isEnabled: false, revision: this.revision + 1 })
  }

  /** @throws userEmpty, userAlreadyExist, noPasswordUser (invalid base64) */
  addUser({ name, hashedPassword, options }: AuthUserAddRequest): void {
    if (name === '') throw etcdErrors.userEmpty.error()
    if (this.#users.has(name)) throw etcdErrors.userAlreadyExist.error()
    const hasNoPassword = options?.noPassword ?? false
    const passwordHash = hasNoPassword ? new Uint8Array() : decodeHash(hashedPassword)
    this.#putUser({ name, passwordHash, hasNoPassword, roles: [], revision: this.revision + 1 })
    this.#advance()
  }

  /** @throws invalidAuthMgmt (root), userNotFound */
  deleteUser(name: string): void {
    if (this.isEnabled && name === ROOT) throw etcdErrors.invalidAuthMgmt.error()
    this.#getUser(name)
    this.#users.delete(name)
    this.#backend.delete(TABLE, recordKey(USER, name))
    this.#advance()
  }

  /** @throws userNotFound, noPasswordUser (invalid base64) */
  changePassword({ name, hashedPassword }: AuthUserChangePasswordRequest): void {
    const user = this.#getUser(name)
    const passwordHash = user.hasNoPassword ? new Uint8Array() : decodeHash(hashedPassword)
    this.#putUser({ ...user, passwordHash, revision: this.revision + 1 })
    this.#advance()
  }

  /** Grants a role. Has no effect if the user has it already. @throws userNotFound, roleNotFound */
  grantRole({ user: name, role }: AuthUserGrantRoleRequest): void {
    const user = this.#getUser(name)
    if (role !== ROOT) this.#getRole(role)
    if (user.roles.includes(role)) return
    this.#putUser({ ...user, roles: [...user.roles, role].sort(compareNames) })
    this.#advance()
  }

  /** @throws invalidAuthMgmt (the role root of the user root), userNotFound, roleNotGranted */
  revokeRole({ name, role }: AuthUserRevokeRoleRequest): void {
    if (this.isEnabled && name === ROOT && role === ROOT) throw etcdErrors.invalidAuthMgmt.error()
    const user = this.#getUser(name)
    if (!user.roles.includes(role)) throw etcdErrors.roleNotGranted.error()
    this.#putUser({ ...user, roles: user.roles.filter((other) => other !== role) })
    this.#advance()
  }

  /** @throws roleEmpty, roleAlreadyExist */
  addRole(name: string): void {
    if (name === '') throw etcdErrors.roleEmpty.error()
    if (this.#roles.has(name)) throw etcdErrors.roleAlreadyExist.error()
    this.#putRole({ name, permissions: [] })
    this.#advance()
  }

  /** Deletes a role and revokes it from all users. @throws invalidAuthMgmt (root), roleNotFound */
  deleteRole(name: string): void {
    if (this.isEnabled && name === ROOT) throw etcdErrors.invalidAuthMgmt.error()
    this.#getRole(name)
    this.#roles.delete(name)
    this.#backend.delete(TABLE, recordKey(ROLE, name))
    for (const user of this.#users.values())
      if (user.roles.includes(name))
        this.#putUser({ ...user, roles: user.roles.filter((role) => role !== name) })
    this.#advance()
  }

  /**
   * Grants a permission, or changes the type of an existing one for the same keys.
   *
   * @throws permissionNotGiven, invalidAuthMgmt (no keys), roleNotFound
   */
  grantPermission({ name, perm }: AuthRoleGrantPermissionRequest): void {
    if (perm === undefined) throw etcdErrors.permissionNotGiven.error()
    if (!hasKeys(perm)) throw etcdErrors.invalidAuthMgmt.error()
    const role = this.#getRole(name)
    const isKnown = role.permissions.some((other) => isForSameKeys(other, perm))
    // The sort is stable, so permissions with the same first key keep their order.
    const permissions = isKnown
      ? role.permissions.map((other) => (isForSameKeys(other, perm) ? perm : other))
      : [...role.permissions, perm].sort((a, b) => Buffer.compare(a.key, b.key))
    this.#putRole({ ...role, permissions })
    this.#advance()
  }

  /** @throws roleNotFound, permissionNotGranted */
  revokePermission(request: AuthRoleRevokePermissionRequest): void {
    const role = this.#getRole(request.role)
    const permissions = role.permissions.filter((other) => !isForSameKeys(other, request))
    if (permissions.length === role.permissions.length)
      throw etcdErrors.permissionNotGranted.error()
    this.#putRole({ ...role, permissions })
    this.#advance()
  }

  #getUser(name: string): UserRecord {
    const user = this.#users.get(name)
    if (user === undefined) throw etcdErrors.userNotFound.error()
    return user
  }

  #getRole(name: string): RoleRecord {
    const role = this.#roles.get(name)
    if (role === undefined) throw etcdErrors.roleNotFound.error()
    return role
  }

  #putUser(user: UserRecord): void {
    this.#users.set(user.name, user)
    this.#backend.put(TABLE, recordKey(USER, user.name), UserRecord.encode(user).finish())
  }

  #putRole(role: RoleRecord): void {
    this.#roles.set(role.name, role)
    this.#backend.put(TABLE, recordKey(ROLE, role.name), RoleRecord.encode(role).finish())
  }

  #putState(state: AuthStateRecord): void {
    this.#state = state
    this.#backend.put(TABLE, STATE, AuthStateRecord.encode(state).finish())
  }

  /** Increments the revision, because users or roles have changed. */
  #advance(): void {
    this.#permissions.clear()
    this.#putState({ ...this.#state, revision: this.revision + 1 })
  }
}

/** Whether a user may do everything. */
export function hasRootRole({ roles }: UserRecord): boolean {
  return roles.includes(ROOT)
}

/** Names can be longer than a database key, so the key contains a hash of the name. */
function recordKey(kind: string, name: string): string {
  return kind + createHash('sha256').update(name).digest('hex')
}

/** Compares names by their UTF-8 bytes, as Go does. */
function compareNames(a: string, b: string): number {
  return Buffer.compare(Buffer.from(a), Buffer.from(b))
}

const BASE64 = /^(?:[A-Za-z0-9+/]{4})*(?:[A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?$/

function decodeHash(base64: string): Uint8Array {
  if (!BASE64.test(base64)) throw authErrors.noPasswordUser.error()
  return Buffer.from(base64, 'base64')
}

type PermissionKeys = Pick<Permission, 'key' | 'rangeEnd'>

function hasKeys({ key, rangeEnd }: PermissionKeys): boolean {
  if (key.length === 0) return false
  const { from, to } = toInterval(key, rangeEnd)
  return to === undefined || from < to
}

function isForSameKeys(a: PermissionKeys, b: PermissionKeys): boolean {
  return Buffer.compare(a.key, b.key) === 0 && Buffer.compare(a.rangeEnd, b.rangeEnd) === 0
}

function toIntervalSet(permissions: readonly Permission[], access: Type): IntervalSet {
  return new IntervalSet(
    permissions
      .filter(({ permType }) => permType === access || permType === Type.READWRITE)
      .map(({ key, rangeEnd }) => toInterval(key, rangeEnd)),
  )
}
