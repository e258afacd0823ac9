/** Creates, changes and deletes the user of a service. Every step can safely be repeated. */

import { type Client, ConclaveError } from '../../../client/index.js'
import { toRange } from '../../../client/kv/range.js'
import { Auth } from '../../../client/wire/methods.js'
import {
  formatLimitsRole,
  parseLimitsRole,
  type UserLimits,
} from '../../../client/wire/user-limits.js'
import { hasCode } from '../../../recipes/internal.js'
import { isLoginFailure } from '../../core/cli-error.js'
import type { Grant } from './permissions.js'

/** What a user is for. Its role is named `<kind>:<user>`. */
export type UserKind = 'service' | 'viewer'

const KINDS: readonly UserKind[] = ['service', 'viewer']

/** A user and its roles. All methods reject with the client's errors. */
export class ServiceUser {
  readonly #client: Client
  readonly #name: string

  constructor(client: Client, name: string) {
    this.#client = client
    this.#name = name
  }

  /** Returns whether the user exists, and which of the two roles does. */
  async read(): Promise<{ exists: boolean; kind: UserKind | undefined }> {
    const { users, roles } = this.#client.auth
    const exists = (await users.list()).includes(this.#name)
    const known = await roles.list()
    return { exists, kind: KINDS.find((kind) => known.includes(this.#toRole(kind))) }
  }

  /** Creates the role if it is missing, and adds permissions to it. */
  async grant(kind: UserKind, grants: readonly Grant[]): Promise<void> {
    const { roles } = this.#client.auth
    const role = this.#toRole(kind)
    await ignoreState(roles.add(role))
    const stored = (await roles.get(role)).permissions
    for (const { access, keys } of grants) {
      const { key, rangeEnd } = toRange(keys)
      const same = stored.find(
        (one) =>
          Buffer.compare(one.key, key) === 0 &&
          Buffer.compare(one.rangeEnd, rangeEnd ?? Buffer.of()) === 0,
      )
      // A permission replaces the one for the same keys, which may allow more.
      if (same?.access !== 'readwrite' && same?.access !== access)
        await roles.grant(role, access, keys)
    }
  }

  /** Returns the key or the prefix of each of the role's permissions. */
  async listFirstKeys(kind: UserKind): Promise<string[]> {
    const { permissions } = await this.#client.auth.roles.get(this.#toRole(kind))
    return permissions.map(({ key }) => Buffer.from(key).toString())
  }

  /** Takes permissions from the role. Returns whether it had any of them. */
  async revoke(kind: UserKind, grants: readonly Grant[]): Promise<boolean> {
    let hadAny = false
    for (const { keys } of grants)
      if (await ignoreState(this.#client.auth.roles.revoke(this.#toRole(kind), keys))) hadAny = true
    return hadAny
  }

  /** Creates the user if it is missing. Returns whether it had another password until now. */
  async setPassword(password: string): Promise<boolean> {
    const { users } = this.#client.auth
    if ((await ignoreState(users.add(this.#name, password))) || (await this.#accepts(password)))
      return false
    await users.changePassword(this.#name, password)
    return true
  }

  async assignRole(kind: UserKind): Promise<void> {
    await this.#client.auth.users.grantRole(this.#name, this.#toRole(kind))
  }

  /** Changes the given limits of an existing user. 0 restores the default. */
  async setLimits(limits: Partial<UserLimits>): Promise<void> {
    const { users, roles } = this.#client.auth
    const earlier = await this.#listLimitsRoles()
    const stored = earlier.map((role) => parseLimitsRole(this.#name, role))
    const role = formatLimitsRole(this.#name, Object.assign({}, ...stored, limits))
    if (role !== undefined) {
      await ignoreState(roles.add(role))
      await users.grantRole(this.#name, role)
    }
    for (const old of earlier) if (old !== role) await ignoreState(roles.delete(old))
  }

  async #listLimitsRoles(): Promise<string[]> {
    const all = await this.#client.auth.roles.list()
    return all.filter((role) => parseLimitsRole(this.#name, role))
  }

  /** Deletes the user, which ends its tokens and watches at once, and its roles. */
  async delete(): Promise<void> {
    const { users, roles } = this.#client.auth
    await ignoreState(users.delete(this.#name))
    for (const role of await this.#listLimitsRoles()) await ignoreState(roles.delete(role))
    for (const kind of KINDS) await ignoreState(roles.delete(this.#toRole(kind)))
  }

  /** A new password would make all running instances log in again, even if it is the same. */
  async #accepts(password: string): Promise<boolean> {
    try {
      await this.#client.rpc(Auth.authenticate, { name: this.#name, password })
      return true
    } catch (error) {
      if (hasCode(error, 'auth-state') || (error instanceof ConclaveError && isLoginFailure(error)))
        return false
      throw error
    }
  }

  #toRole(kind: UserKind): string {
    return `${kind}:${this.#name}`
  }
}

/** Returns false if the change was refused because its subject exists already, or does not exist. */
function ignoreState(change: Promise<void>): Promise<boolean> {
  return change.then(
    () => true,
    (error) => (hasCode(error, 'auth-state') ? false : Promise.reject(error)),
  )
}
