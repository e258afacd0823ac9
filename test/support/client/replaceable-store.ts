/** A member in this process whose store can be replaced while its clients stay connected. */

import type { Client } from '../../../client/index.js'
import type { ConnectOptions } from '../../../client/options/connect-options.js'
import { type Cluster, startCluster } from '../../../server/index.js'
import { connectPatiently } from './patient.js'

/** Starts with an empty store; `replace` starts another empty one behind the same endpoint. */
export class ReplaceableStore implements AsyncDisposable {
  readonly #clients: Client[] = []
  #cluster: Cluster

  private constructor(cluster: Cluster) {
    this.#cluster = cluster
  }

  static async start(): Promise<ReplaceableStore> {
    return new ReplaceableStore(await start())
  }

  /** A client that reaches the current store. */
  connect(options: ConnectOptions = {}): Client {
    const current = () => this.#cluster.transport!
    const transport: ConnectOptions['transport'] = {
      connect: (address, channelOptions) => {
        const open = () => current().connect(address, channelOptions)
        return {
          call: (method, request, callOptions) => open().call(method, request, callOptions),
          stream: (method, callOptions) => open().stream(method, callOptions),
          close: () => {},
        }
      },
    }
    const client = connectPatiently({ endpoints: this.#cluster.endpoints, transport, ...options })
    this.#clients.push(client)
    return client
  }

  /**
   * Stops the store and starts an empty one.
   *
   * @param fill writes to the new store before any other client can reach it.
   */
  async replace(fill?: (client: Client) => Promise<unknown>): Promise<void> {
    await this.#cluster.stop()
    const next = await start()
    const { endpoints, transport } = next
    const writer = connectPatiently({ endpoints, transport })
    await fill?.(writer)
    writer.close()
    this.#cluster = next
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const client of this.#clients) client.close()
    await this.#cluster.stop()
  }
}

function start(): Promise<Cluster> {
  return startCluster({ size: 1, storage: 'memory', sockets: false })
}
