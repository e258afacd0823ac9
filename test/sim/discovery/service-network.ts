/** The addresses at which simulated instances listen, and the callers' connections to them. */

import type { Clock } from '../../../client/index.js'
import type { Dial } from '../../../recipes/registry/presence/probe.js'

/** A process that listens, or has listened, at an address. */
export interface Listener {
  readonly service: string
  readonly id: string
  readonly address: string
  /** A proxy keeps the port open whatever the state. A gateway is a proxy that several services share. */
  readonly front: 'none' | 'proxy' | 'gateway'
  readonly protocol: 'http' | 'redis'
  state: 'serving' | 'blocked' | 'ended'
  isReady: boolean
  /** Whether another service has ever registered its gateway. */
  hasNeighbour?: boolean
}

/** What a packet to an address meets. `lost`: the host is dead, or the link is cut. */
export type Destination = Listener | 'refused' | 'lost'

/** How often a connection looks at its peer, in milliseconds. */
const STEP_MS = 100
/** A connection that is given up after this time has failed, in milliseconds. */
const TIMEOUT_MS = 2_490

/** The network between callers and instances. The links to the store are separate. */
export class ServiceNetwork {
  readonly hosts = new Map<string, Destination>()
  /** Number of faults that cut each `<caller> <address>`. */
  readonly #cuts = new Map<string, number>()

  cut(caller: string, address: string, change: 1 | -1): void {
    const link = `${caller} ${address}`
    this.#cuts.set(link, (this.#cuts.get(link) ?? 0) + change)
  }

  isCut(caller: string, address: string): boolean {
    return (this.#cuts.get(`${caller} ${address}`) ?? 0) > 0
  }

  reach(caller: string, address: string): Destination {
    return this.isCut(caller, address) ? 'lost' : (this.hosts.get(address) ?? 'lost')
  }

  /**
   * Returns a caller's way to open connections, which behave like those of TCP.
   *
   * @param record gets undefined when a connection starts, and later what it has met.
   */
  createDial(
    caller: string,
    clock: Clock,
    record: (id: string, found?: Destination) => void,
  ): Dial {
    return ({ id, address }, onDial, onResult) => {
      const startMs = clock.now()
      let isOver = false
      const step = () => {
        if (isOver) return
        const found = this.reach(caller, address)
        if (found === 'lost') return void clock.after(STEP_MS, step)
        isOver = true
        record(id, found)
        onResult(found === 'refused' ? found : 'listening')
      }
      record(id)
      clock.after(0, () => {
        if (!isOver) onDial()
        step()
      })
      return () => {
        if (!isOver && clock.now() - startMs >= TIMEOUT_MS) record(id, 'lost')
        isOver = true
      }
    }
  }
}
