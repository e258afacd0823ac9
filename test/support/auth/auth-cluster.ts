/** Fixture: a simulated cluster with users, and calls on their behalf. */

import type { Metadata } from '../../../client/host/transport.js'
import type { Init } from '../../../client/wire/codec.js'
import { Type } from '../../../client/wire/generated/auth.js'
import type { Method } from '../../../client/wire/method.js'
import { Auth } from '../../../client/wire/methods.js'
import type { MemberOptions } from '../../../server/config/config.js'
import { bytesOf } from '../model/requests.js'
import { ClusterSimulation, type MemberMachine } from '../simulated-cluster/cluster-simulation.js'

/** Access to `[key, end)`; by default, to the key alone. */
export type Grant = readonly [access: keyof typeof TYPES, key: string, end?: string]

const TYPES = { read: Type.READ, write: Type.WRITE, readwrite: Type.READWRITE } as const

/** Manages the users of a simulated cluster. Every password is the name of its user. */
export class AuthCluster {
  readonly sim: ClusterSimulation
  /** Token of the user root. Empty before authentication is enabled. */
  rootToken = ''

  constructor(sim: ClusterSimulation) {
    this.sim = sim
  }

  /** Starts a cluster in which only the user root exists, and enables authentication. */
  static async start(size: number, options: MemberOptions = {}): Promise<AuthCluster> {
    const cluster = new AuthCluster(await ClusterSimulation.start(size, options))
    await cluster.addUser('root')
    await cluster.asRoot(Auth.authEnable, {})
    cluster.rootToken = await cluster.login('root')
    return cluster
  }

  get machines(): readonly MemberMachine[] {
    return this.sim.machines
  }

  /** Makes a call with a token; undefined for none. */
  call<Request, Response>(
    token: string | undefined,
    method: Method<Request, Response, 'unary'>,
    request: Init<Request>,
    machine = this.machines[0]!,
  ): Promise<Response> {
    const options = { metadata: toMetadata(token) }
    return this.sim.runUntilSettled(this.sim.client(machine).call(method, request, options))
  }

  /** Makes a call. Returns `ok` or the text of the error. */
  async outcome<Request, Response>(
    ...call: Parameters<typeof this.call<Request, Response>>
  ): Promise<string> {
    return this.call(...call).then(
      () => 'ok',
      (error: Error) => error.message,
    )
  }

  asRoot<Request, Response>(
    method: Method<Request, Response, 'unary'>,
    request: Init<Request>,
  ): Promise<Response> {
    return this.call(this.rootToken || undefined, method, request)
  }

  /** Adds a user that has one role with these permissions. */
  async addUser(name: string, ...grants: Grant[]): Promise<void> {
    await this.asRoot(Auth.userAdd, { name, password: name })
    await this.asRoot(Auth.roleAdd, { name })
    await this.asRoot(Auth.userGrantRole, { user: name, role: name })
    for (const grant of grants) await this.grant(name, ...grant)
  }

  /** Grants a permission to a role. */
  async grant(role: string, ...[access, key, end = '']: Grant): Promise<void> {
    const perm = { permType: TYPES[access], key: bytesOf(key), rangeEnd: bytesOf(end) }
    await this.asRoot(Auth.roleGrantPermission, { name: role, perm })
  }

  /** Returns a token. */
  async login(name: string, password = name, machine = this.machines[0]!): Promise<string> {
    const { token } = await this.call(undefined, Auth.authenticate, { name, password }, machine)
    return token
  }
}

/** The metadata of a call with a token. */
export function toMetadata(token: string | undefined): Metadata {
  return token === undefined ? {} : { token }
}
