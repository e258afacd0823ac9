/** Creates, changes and deletes the user of a service. Every step can safely be repeated. */

import { type Client, ConclaveError, type Permission } from '../../../client/index.js'
import { Auth } from '../../../client/wire/methods.js'
import {
  formatLimitsRole,
  parseLimitsRole,
  type UserLimits,
} from '../../../client/wire/user-limits.js'
import { hasCode } from '../../../recipes/internal.js'
import { isLoginFailure } from '../../core/cli-error.js'
import { hasSameKeys, includes, merge, subtract } from './grant-set.js'

/** What a user is for. Its role is named `<kind>:<user>`. */
export type UserKind = 'service' | 'viewer'

const KINDS: readonly UserKind[] = ['service', 'viewer']

/** What the cluster has stored about a user. */
export interface UserState {
  readonly exists: boolean
  /** Which of the two roles exists. */
  readonly kind: UserKind | undefined
  /** Whether the user has that role. */
  readonly hasRole: boolean
  /** What was asked for. The same keys can appear twice: for reading, and for writing too. */
  readonly permissions: readonly Permission[]
}

/** A user and its roles. All methods reject with the client's errors. */
export class ServiceUser {
  readonly #client: Client
  readonly #name: string

  constructor(client: Client, name: string) {
    this.#client = client
    this.#name = name
  }

  /** Returns what the cluster has stored about the user. */
  async read(): Promise<UserState> {
    const { users, roles } = this.#client.auth
    const exists = (await users.list()).includes(this.#name)
    const known = await roles.list()
    const kind = KINDS.find((one) => known.includes(this.#toRole(one)))
    if (kind === undefined) return { exists, kind, hasRole: false, permissions: [] }
    const hasRole = exists && (await users.get(this.#name)).roles.includes(this.#toRole(kind))
    const granted = await this.#readRole(this.#toRole(kind))
    const reads = (await this.#readRole(this.#toRole('service-reads'))).filter((read) =>
      includes(granted, { ...read, access: 'readwrite' }),
    )
    return { exists, kind, hasRole, permissions: [...granted, ...reads] }
  }

  /**
   * Creates the role if it is missing, and changes the permissions that differ.
   *
   * A role has one permission for each range of keys. If both reading and writing were asked for,
   * a second role, which no user has, records the reading. It then outlasts the writing.
   */
  async setPermissions(kind: UserKind, wanted: readonly Permission[]): Promise<void> {
    const { roles } = this.#client.auth
    const granted = merge(wanted)
    const reads = subtract(wanted, granted).filter(({ access }) => access === 'read')
    const record = this.#toRole('service-reads')
    if (reads.length > 0) await this.#writeRole(record, reads, 'add')
    await this.#writeRole(this.#toRole(kind), granted, 'replace')
    if (reads.length > 0) await this.#writeRole(record, reads, 'replace')
    else if ((await roles.list()).includes(record)) await ignoreState(roles.delete(record))
  }

  async #readRole(role: string): Promise<readonly Permission[]> {
    try {
      return (await this.#client.auth.roles.get(role)).permissions
    } catch (error) {
      if (hasCode(error, 'auth-state')) return []
      throw error
    }
  }

  async #writeRole(role: string, wanted: readonly Permission[], mode: 'add' | 'replace') {
    const { roles } = this.#client.auth
    const stored = await this.#readRole(role)
    if (stored.length === 0) await ignoreState(roles.add(role))
    const toKeys = ({ key, rangeEnd }: Permission) =>
      rangeEnd.length === 0 ? key : { from: key, to: rangeEnd }
    for (const one of subtract(wanted, stored)) await roles.grant(role, one.access, toKeys(one))
    for (const one of mode === 'replace' ? stored : [])
      if (!wanted.some((other) => hasSameKeys(one, other)))
        await ignoreState(roles.revoke(role, toKeys(one)))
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
    for (const kind of [...KINDS, 'service-reads'] as const)
      await ignoreState(roles.delete(this.#toRole(kind)))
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

  #toRole(kind: UserKind | 'service-reads'): string {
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
