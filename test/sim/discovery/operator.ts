/** A process without faults. It switches a scripted instance, and restarts a service behind a gateway. */

import type { Client } from '../../../client/index.js'
import { Registry } from '../../../recipes/index.js'
import type { Listener } from './service-network.js'

/** The service that stays behind the gateway while its neighbour restarts. */
export const GATEWAY_SERVICE = 'shop'
const GATEWAY = { address: '10.0.1.1', port: 80 }
const PREFIX = 'conclave/services'

/** Registers instances that never fail. */
export class Operator {
  readonly #client: Client
  readonly #add: (listener: Listener) => void
  readonly #behindGateway: Listener = {
    ...{ service: GATEWAY_SERVICE, id: 'g', address: GATEWAY.address },
    ...{ front: 'gateway', protocol: 'http', state: 'serving', isReady: true },
  }
  #count = 0
  #scriptedKey: string | undefined
  #neighbour: Registry | undefined

  /** @param add starts a listener. */
  constructor(client: Client, add: (listener: Listener) => void) {
    this.#client = client
    this.#add = add
    add(this.#behindGateway)
    void this.#createRegistry().register({ ...GATEWAY, name: GATEWAY_SERVICE, id: 'g' })
  }

  /** Writes the key of a new instance, and deletes that of the last one, which goes on serving. */
  async switchInstance(service: string, hasLease: boolean): Promise<void> {
    const [id, address] = [`s${this.#count}`, `10.0.2.${this.#count++}`]
    const [before, key] = [this.#scriptedKey, `${PREFIX}/${service}/${id}`]
    this.#add({
      service,
      id,
      address,
      front: 'none',
      protocol: 'http',
      state: 'serving',
      isReady: true,
    })
    const options = hasLease ? { lease: await this.#client.lease.grant(3_600) } : {}
    await this.#client.kv.put(key, JSON.stringify({ Addr: `${address}:80`, status: 'up' }), options)
    this.#scriptedKey = key
    if (before !== undefined) await this.#client.kv.delete(before)
  }

  async restartNeighbour(): Promise<void> {
    const [before, registry] = [this.#neighbour, this.#createRegistry()]
    this.#neighbour = registry
    await before?.close()
    this.#behindGateway.hasNeighbour = true
    await registry.register({ ...GATEWAY, name: 'admin' }).catch(() => {})
  }

  #createRegistry(): Registry {
    return new Registry(this.#client, PREFIX, { ttlSeconds: 60 })
  }
}
