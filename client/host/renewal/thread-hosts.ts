/**
 * The IP addresses of the endpoints, for the renewal thread. A lookup needs DNS and Node's thread pool,
 * which the work that blocks the event loop may occupy. So the thread connects to known addresses, and
 * looks them up only in the background.
 */

import { type LookupAddress, lookup } from 'node:dns'
import { isIP, type LookupFunction } from 'node:net'

interface Host {
  /** The address to which the client has last connected. */
  connected: readonly LookupAddress[]
  found: readonly LookupAddress[]
  isLookingUp: boolean
}

/** The hosts of one client. */
export class ThreadHosts {
  readonly #hosts = new Map<string, Host>()

  setConnected(name: string, address: string): void {
    this.#get(name).connected = [{ address, family: isIP(address) }]
  }

  /** Starts a lookup unless one is pending. If it fails, the last result stays. */
  refresh(name: string): void {
    const host = this.#get(name)
    if (host.isLookingUp || isIP(name) !== 0) return
    host.isLookingUp = true
    lookup(name, { all: true }, (error, found) => {
      host.isLookingUp = false
      if (!error) host.found = found
    })
  }

  /** For `net.connect` with `autoSelectFamily`, which tries each address. */
  readonly lookup: LookupFunction = (name, options, callback) => {
    const { connected, found } = this.#get(name)
    if (connected.length + found.length === 0) return lookup(name, options, callback)
    this.refresh(name)
    process.nextTick(callback, null, [...connected, ...found])
  }

  #get(name: string): Host {
    const host = this.#hosts.get(name) ?? { connected: [], found: [], isLookingUp: false }
    this.#hosts.set(name, host)
    return host
  }
}
