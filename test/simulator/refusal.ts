/** Checks on the simulated network whether an address refuses connections. */

import type { Caller, ConnectionEnvironment } from './connection.js'
import { Pipe } from './pipe.js'

/**
 * Returns whether an address refuses connections. False if there is no response within `timeoutMs`,
 * or if the connection was accepted, once it is closed or the time limit has passed.
 */
export function refusesConnections(
  network: ConnectionEnvironment,
  caller: Caller,
  address: string,
  timeoutMs: number,
): Promise<boolean> {
  const { name, clock } = caller
  const owner = network.resolveNode(address)
  const up = new Pipe(network.link(name, owner), network.clock, () => {})
  const down = new Pipe(network.link(owner, name), network.clock, () => {})
  return new Promise((resolve) => {
    const end = (isRefused: boolean): void => {
      timer.cancel()
      up.close()
      down.close()
      resolve(isRefused)
    }
    const timer = clock.after(timeoutMs, () => end(false))
    const respond = (isRefused: boolean) => down.send(() => clock.run(() => end(isRefused)))
    up.send(() => {
      const closingMs = network.remainingListenerMs(address)
      if (up.link.refuse) {
        network.counts.add('connectionsRefusedByLink')
        respond(true)
      } else if (closingMs > 0) network.clock.after(closingMs, () => respond(false))
      else if (network.findListener(address) === undefined) respond(true)
    })
  })
}
