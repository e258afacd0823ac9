/** The servers of `npm run bench -- breadth`. */

import { join } from 'node:path'
import {
  etcdServer,
  OUR_COMMAND,
  ProcessCluster,
  type ProcessMember,
} from '../../test/support/processes/process-cluster.js'
import { type RestartableServer, startRedis } from '../peers/servers.js'

/** The folder with etcd, etcdctl and etcdutl; empty if it is not set. */
export const ETCD_DIRECTORY = process.env['ETCD37_DIR'] ?? ''

/** The programs that speak etcd's API. */
export const STORES = { conclave: OUR_COMMAND, etcd: etcdServer(join(ETCD_DIRECTORY, 'etcd')) }

/** Servers that the trials of recipes share, so that their code is optimized. */
export class SharedServers {
  readonly #cleanups = new AsyncDisposableStack()
  #member: ProcessMember | undefined
  #redis: RestartableServer | undefined

  async getMember(): Promise<ProcessMember> {
    this.#member ??= await startMember('conclave', this.#cleanups)
    return this.#member
  }

  async getRedis(): Promise<RestartableServer> {
    this.#redis ??= this.#cleanups.adopt(await startRedis(), (redis) => redis.stop())
    return this.#redis
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#cleanups.disposeAsync()
  }
}

/** Starts a cluster of one member. */
export async function startMember(
  store: keyof typeof STORES,
  cleanups: AsyncDisposableStack,
): Promise<ProcessMember> {
  const cluster = await ProcessCluster.start(1, { server: STORES[store] })
  cleanups.defer(() => cluster.stop())
  return cluster.members[0]!
}
