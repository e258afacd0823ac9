/** Manages authentication, users, roles and permissions. */

import type { Calls } from '../calls/calls.js'
import { describeValue } from '../describe-value.js'
import { invalidArgument } from '../errors.js'
import { type Bytes, toBytes } from '../kv/bytes.js'
import { type Range, toRange } from '../kv/range.js'
import { checkRequestOptions } from '../kv/request-checks.js'
import type { RequestOptions } from '../options/request-options.js'
import { Type } from '../wire/generated/auth.js'
import { Auth } from '../wire/methods.js'

/** Access level of a permission. */
export type Access = 'read' | 'write' | 'readwrite'

/** A role's permission for a range of keys. */
export interface Permission {
  readonly access: Access
  /** First key of the range. */
  readonly key: Uint8Array
  /** First key after the range. Empty for a single key; `\0` if the range has no upper bound. */
  readonly rangeEnd: Uint8Array
}

/** Whether authentication is enabled, and the revision of the auth store. */
export interface AuthStatus {
  readonly enabled: boolean
  /** Revision of the auth store. Increases with each change to users or roles. */
  readonly authRevision: number
}

const TYPE_BY_ACCESS: Readonly<Record<Access, Type>> = {
  read: Type.READ,
  write: Type.WRITE,
  readwrite: Type.READWRITE,
}

/**
 * Manages authentication, users and roles.
 *
 * While authentication is enabled, every client needs credentials: pass the `auth` option to
 * `connect`. Only the user `root` with the role `root` may change users and roles.
 *
 * All methods may throw `permission-denied`, `unauthenticated`, `auth-state` (a user or role does
 * not exist, or already exists) and `outcome-unknown`.
 *
 * @example
 * await client.auth.users.add('root', 'secret')
 * await client.auth.roles.add('root')
 * await client.auth.users.grantRole('root', 'root')
 * await client.auth.enable()
 */
export class AuthClient {
  readonly users: Users
  readonly roles: Roles
  readonly #calls: Calls

  constructor(calls: Calls) {
    this.#calls = calls
    this.users = new Users(calls)
    this.roles = new Roles(calls)
  }

  /**
   * Enables authentication. From then on, every call needs credentials.
   *
   * @throws {ConclaveError} `auth-state`: the user `root` with the role `root` does not exist.
   */
  async enable(options: RequestOptions = {}): Promise<void> {
    await this.#calls.call(
      Auth.authEnable,
      {},
      'write',
      checkRequestOptions(options, 'auth.enable()'),
    )
  }

  /** Disables authentication. From then on, every client can access all keys. */
  async disable(options: RequestOptions = {}): Promise<void> {
    await this.#calls.call(
      Auth.authDisable,
      {},
      'write',
      checkRequestOptions(options, 'auth.disable()'),
    )
  }

  /**
   * Returns whether authentication is enabled.
   * @throws {ConclaveError} `unimplemented`: the server is older than etcd 3.5.
   */
  async status(options: RequestOptions = {}): Promise<AuthStatus> {
    const { enabled, authRevision } = await this.#calls.call(
      Auth.authStatus,
      {},
      'read',
      checkRequestOptions(options, 'auth.status()'),
    )
    return { enabled, authRevision }
  }
}

/**
 * Manages users.
 *
 * @example
 * await client.auth.users.add('reader', 'secret')
 * await client.auth.users.grantRole('reader', 'readers')
 */
export class Users {
  readonly #calls: Calls

  constructor(calls: Calls) {
    this.#calls = calls
  }

  /**
   * Adds a user.
   *
   * @param password if omitted, the user can authenticate only with a client certificate whose
   *   common name is the user's name.
   */
  async add(name: string, password?: string, options: RequestOptions = {}): Promise<void> {
    const request = {
      name: toName(name, 'user'),
      password: password === undefined ? '' : toPassword(password),
      options: { noPassword: password === undefined },
    }
    await this.#calls.call(
      Auth.userAdd,
      request,
      'write',
      checkRequestOptions(options, 'auth.users.add()'),
    )
  }

  /** Deletes a user. */
  async delete(name: string, options: RequestOptions = {}): Promise<void> {
    await this.#calls.call(
      Auth.userDelete,
      { name: toName(name, 'user') },
      'write',
      checkRequestOptions(options, 'auth.users.delete()'),
    )
  }

  /** Returns the names of all users. */
  async list(options: RequestOptions = {}): Promise<string[]> {
    return (
      await this.#calls.call(
        Auth.userList,
        {},
        'read',
        checkRequestOptions(options, 'auth.users.list()'),
      )
    ).users
  }

  /** Returns the names of a user's roles. */
  async get(name: string, options: RequestOptions = {}): Promise<{ readonly roles: string[] }> {
    const request = { name: toName(name, 'user') }
    const { roles } = await this.#calls.call(
      Auth.userGet,
      request,
      'read',
      checkRequestOptions(options, 'auth.users.get()'),
    )
    return { roles }
  }

  /** Sets the password of a user, and invalidates its tokens. */
  async changePassword(
    name: string,
    password: string,
    options: RequestOptions = {},
  ): Promise<void> {
    const request = { name: toName(name, 'user'), password: toPassword(password) }
    await this.#calls.call(
      Auth.userChangePassword,
      request,
      'write',
      checkRequestOptions(options, 'auth.users.changePassword()'),
    )
  }

  /** Gives a user a role. */
  async grantRole(name: string, role: string, options: RequestOptions = {}): Promise<void> {
    const request = { user: toName(name, 'user'), role: toName(role, 'role') }
    await this.#calls.call(
      Auth.userGrantRole,
      request,
      'write',
      checkRequestOptions(options, 'auth.users.grantRole()'),
    )
  }

  /** Takes a role from a user. */
  async revokeRole(name: string, role: string, options: RequestOptions = {}): Promise<void> {
    const request = { name: toName(name, 'user'), role: toName(role, 'role') }
    await this.#calls.call(
      Auth.userRevokeRole,
      request,
      'write',
      checkRequestOptions(options, 'auth.users.revokeRole()'),
    )
  }
}

/**
 * Manages roles and their permissions.
 *
 * @example
 * await client.auth.roles.add('readers')
 * console.log(await client.auth.roles.list())
 */
export class Roles {
  readonly #calls: Calls

  constructor(calls: Calls) {
    this.#calls = calls
  }

  /** Adds a role without permissions. */
  async add(name: string, options: RequestOptions = {}): Promise<void> {
    await this.#calls.call(
      Auth.roleAdd,
      { name: toName(name, 'role') },
      'write',
      checkRequestOptions(options, 'auth.roles.add()'),
    )
  }

  /** Deletes a role, and takes it from all users. */
  async delete(name: string, options: RequestOptions = {}): Promise<void> {
    await this.#calls.call(
      Auth.roleDelete,
      { role: toName(name, 'role') },
      'write',
      checkRequestOptions(options, 'auth.roles.delete()'),
    )
  }

  /** Returns the names of all roles. */
  async list(options: RequestOptions = {}): Promise<string[]> {
    return (
      await this.#calls.call(
        Auth.roleList,
        {},
        'read',
        checkRequestOptions(options, 'auth.roles.list()'),
      )
    ).roles
  }

  /** Returns a role's permissions. Empty for the role `root`, which may access every key. */
  async get(
    name: string,
    options: RequestOptions = {},
  ): Promise<{ readonly permissions: Permission[] }> {
    const request = { role: toName(name, 'role') }
    const { perm } = await this.#calls.call(
      Auth.roleGet,
      request,
      'read',
      checkRequestOptions(options, 'auth.roles.get()'),
    )
    return {
      permissions: perm.map(({ permType, key, rangeEnd }) => ({
        access: toAccess(permType),
        key: toBytes(key, 'key'),
        rangeEnd: toBytes(rangeEnd, 'range end'),
      })),
    }
  }

  /**
   * Grants a role access to a range of keys. Replaces an existing permission for the same range.
   *
   * @param keys a key or a range. Keys are absolute, even in a client with a namespace.
   * @example
   * await client.auth.roles.grant('reader', 'read', { prefix: 'config/' })
   */
  async grant(
    name: string,
    access: Access,
    keys: Bytes | Range,
    options: RequestOptions = {},
  ): Promise<void> {
    const permType = Object.hasOwn(TYPE_BY_ACCESS, access) ? TYPE_BY_ACCESS[access] : undefined
    if (permType === undefined)
      throw invalidArgument(
        `The access must be 'read', 'write' or 'readwrite', not ${describeValue(access)}.`,
      )
    const request = { name: toName(name, 'role'), perm: { permType, ...toRange(keys) } }
    await this.#calls.call(
      Auth.roleGrantPermission,
      request,
      'write',
      checkRequestOptions(options, 'auth.roles.grant()'),
    )
  }

  /** Revokes a permission. @param keys exactly the key or range that was granted. */
  async revoke(name: string, keys: Bytes | Range, options: RequestOptions = {}): Promise<void> {
    const request = { role: toName(name, 'role'), ...toRange(keys) }
    await this.#calls.call(
      Auth.roleRevokePermission,
      request,
      'write',
      checkRequestOptions(options, 'auth.roles.revoke()'),
    )
  }
}

function toAccess(type: Type): Access {
  if (type === Type.READ) return 'read'
  return type === Type.WRITE ? 'write' : 'readwrite'
}

function toName(name: string, kind: 'user' | 'role'): string {
  if (typeof name === 'string' && name !== '') return name
  throw invalidArgument(`The ${kind} name must be a non-empty string, not ${describeValue(name)}.`)
}

/** Checks a password. The error message must not contain it. */
function toPassword(password: string): string {
  if (typeof password === 'string' && password !== '') return password
  throw invalidArgument('The password must be a non-empty string.')
}
