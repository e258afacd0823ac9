/** Fixture for tests of `isolateUsers`: a simulated cluster whose services each have a user. */

import {
  type GrantFlags,
  listFlagGrants,
  listServiceGrants,
} from '../../../cli/cluster/setup/permissions.js'
import { ServiceUser } from '../../../cli/cluster/setup/service-user.js'
import { silentLog } from '../../../client/host/log.js'
import type { Client } from '../../../client/index.js'
import type { UserLimits } from '../../../client/wire/user-limits.js'
import { Coordinator } from '../../../recipes/index.js'
import type { MemberOptions } from '../../../server/config/config.js'
import { grantTo } from '../service-grants.js'
import { ClusterSimulation } from './cluster-simulation.js'
import { RecipeSimulation } from './recipe-simulation.js'

/** What a service may use besides its own names and the prefix `<name>/`, and how it connects. */
export interface ServiceOptions extends Partial<GrantFlags> {
  readonly limits?: Partial<UserLimits>
  readonly pipeline?: 'auto' | 'off'
}

/** A cluster with authentication. Each user's password is its name. */
export class UsersSimulation extends RecipeSimulation {
  root!: Client
  /** Warnings and errors of all users. */
  readonly logged: string[] = []

  static async startWithRoot(size = 1, options: MemberOptions = {}): Promise<UsersSimulation> {
    const all = { isolateUsers: true, bcryptCost: 4, ...options }
    const sim = new UsersSimulation(await ClusterSimulation.start(size, all))
    const { auth } = sim.worker('setup').client
    await sim.settle(auth.users.add('root', 'root'))
    await sim.settle(auth.users.grantRole('root', 'root'))
    await sim.settle(auth.enable())
    sim.root = sim.logIn('root')
    return sim
  }

  /** Returns the client of a new process. */
  logIn(user: string, pipeline: 'auto' | 'off' = 'auto'): Client {
    const auth = { username: user, password: user }
    const warn = (line: string) => this.logged.push(line)
    const log = { ...silentLog, warn, error: warn }
    return this.worker(`${user}-${this.workers.length}`, log, pipeline, { auth }).client
  }

  /** Creates a user as `conclave credentials` does, and starts one instance. */
  async addService(service: string, options: ServiceOptions = {}) {
    const user = new ServiceUser(this.root, service)
    const more = listFlagGrants({ prefix: 'conclave', write: [`${service}/`], ...options })
    await this.settle(grantTo(user, [...listServiceGrants(service, 'conclave'), ...more]))
    await this.settle(user.setPassword(service))
    await this.settle(user.assignRole('service'))
    await this.settle(user.setLimits(options.limits ?? {}))
    const client = this.logIn(service, options.pipeline)
    const app = new Coordinator({ service, instance: service, client })
    return { user, client, app, worker: this.workers.at(-1)! }
  }
}
