/**
 * A user whose access an administrator revokes and restores again and again.
 *
 * Each password gets a new client. The client with the previous password keeps running, so that its
 * token and its streams are still in use after the change.
 */

import { type Client, ConclaveError } from '../../../client/index.js'
import { sleep } from '../../../client/internal.js'
import { fastPasswords } from '../../../testing/fast-passwords.js'
import { exponentialMs } from '../../support/fork-random.js'
import type { SeededRandom } from '../../support/random.js'
import type {
  WorkloadEnvironment,
  WorkloadProcess,
  Workloads,
} from '../../support/workloads/workloads.js'
import { type AuthPlan, type Revocation, SHARED_PREFIX } from './auth-plan.js'
import { UserClient } from './user-client.js'

const REQUEST = { timeoutMs: 3_000 }
const RETRY_MS = 200
const SESSION_TTL_SECONDS = 5
const KEYS = { prefix: SHARED_PREFIX }

/** Dependencies of a {@link ManagedUser}. */
export interface ManagedUserOptions {
  /** Name of the user, of its role, and of the process of its clients. */
  readonly name: string
  readonly plan: AuthPlan
  /** Its clients log in as root by default. */
  readonly environment: WorkloadEnvironment
  readonly workloads: Workloads
  /** Ends the changes and the clients. */
  readonly signal: AbortSignal
}

/** A user with its administrator and its clients. */
export class ManagedUser {
  readonly #options: ManagedUserOptions
  readonly #random: SeededRandom
  readonly #admin: Client
  readonly #process: WorkloadProcess
  readonly #clients: UserClient[] = []
  readonly #running: Promise<void>[] = []

  constructor(options: ManagedUserOptions) {
    const { name, environment } = options
    this.#options = options
    this.#random = environment.fork(`user ${name}`)
    this.#admin = environment.process(`${name}-admin`).connect({ pipeline: 'off' })
    this.#process = environment.process(name)
  }

  /** Resolves after the signal is aborted, once all clients are closed. */
  async run(): Promise<void> {
    const { plan, signal } = this.#options
    await this.#addRole()
    await this.#addUser()
    while (!signal.aborted) {
      await this.#wait()
      await this.#revokeAndRestore(this.#random.pick(plan.revocations))
    }
    for (const client of this.#clients) client.stop()
    this.#admin.close()
    await Promise.all(this.#running)
  }

  async #revokeAndRestore(kind: Revocation): Promise<void> {
    const { name } = this.#options
    const { users, roles } = this.#admin.auth
    const revoke = async (request: () => Promise<void>) => {
      await this.#change(kind, request)
      await this.#wait()
    }
    switch (kind) {
      case 'revokePermission':
        await revoke(() => roles.revoke(name, KEYS, REQUEST))
        return this.#grantPermission()
      case 'restrictPermission':
        await revoke(() => roles.grant(name, this.#random.pick(['read', 'write']), KEYS, REQUEST))
        return this.#grantPermission()
      case 'revokeRole':
        await revoke(() => users.revokeRole(name, name, REQUEST))
        return this.#grantRole()
      case 'deleteRole':
        await revoke(() => roles.delete(name, REQUEST))
        await this.#addRole()
        return this.#grantRole()
      case 'changePassword': {
        const password = await this.#startClient()
        return revoke(() => users.changePassword(name, password, REQUEST))
      }
      case 'deleteUser':
        await revoke(() => users.delete(name, REQUEST))
        return this.#addUser()
    }
  }

  async #addRole(): Promise<void> {
    await this.#change('addRole', () => this.#admin.auth.roles.add(this.#options.name, REQUEST))
    await this.#grantPermission()
  }

  async #addUser(): Promise<void> {
    const { name } = this.#options
    const password = await this.#startClient()
    await this.#change('addUser', () => this.#admin.auth.users.add(name, password, REQUEST))
    await this.#grantRole()
  }

  #grantPermission(): Promise<void> {
    return this.#change('grantPermission', () =>
      this.#admin.auth.roles.grant(this.#options.name, 'readwrite', KEYS, REQUEST),
    )
  }

  #grantRole(): Promise<void> {
    const { name } = this.#options
    return this.#change('grantRole', () => this.#admin.auth.users.grantRole(name, name, REQUEST))
  }

  /** Starts a client with a new password. @returns the password. */
  async #startClient(): Promise<string> {
    const { name: username, plan, environment, workloads } = this.#options
    const process = `${username}.${this.#clients.length + 1}`
    const password = `password of ${process}`
    const user = new UserClient({
      process,
      username,
      hashedPassword: Buffer.from(await fastPasswords.hash(password, 0)).toString('base64'),
      client: this.#process.connect({
        auth: { username, password },
        pipeline: this.#random.pick(['auto', 'off']),
        sessionTtlSeconds: SESSION_TTL_SECONDS,
      }),
      random: environment.fork(`user ${process}`),
      workloads,
      callsPerSecond: plan.callsPerSecond,
    })
    this.#clients.at(-2)?.stop()
    this.#clients.push(user)
    const running = user.run()
    // `run` awaits the promise later, and reports its error.
    running.catch(() => {})
    this.#running.push(running)
    return password
  }

  /** Repeats a change until it has been applied or the signal is aborted. */
  async #change(description: string, request: () => Promise<void>): Promise<void> {
    const { name, environment, signal } = this.#options
    while (!signal.aborted) {
      if (await tryAuthChange(request)) return environment.log.add(`${name}-admin`, description)
      await sleep(this.#admin.clock, RETRY_MS, signal)
    }
  }

  #wait(): Promise<void> {
    const { plan, signal } = this.#options
    return sleep(this.#admin.clock, exponentialMs(this.#random, plan.changeEveryMs), signal)
  }
}

/** Sends a change to users or roles. @returns whether it, or an earlier attempt, has been applied. */
export async function tryAuthChange(request: () => Promise<void>): Promise<boolean> {
  try {
    await request()
    return true
  } catch (error) {
    if (!(error instanceof ConclaveError)) throw error
    return error.code === 'auth-state'
  }
}
