/** Ports for commands that take the first of several. */

import { findFreePorts, isPortFree } from '../../../server/host/network/free-port.js'

/** Returns the first of `count` consecutive free ports. */
export async function findConsecutivePorts(count: number): Promise<number> {
  for (;;) {
    const [first] = await findFreePorts(1)
    const ports = Array.from({ length: count }, (_, i) => first! + i)
    if (!(await Promise.all(ports.map((port) => isPortFree(port)))).includes(false)) return first!
  }
}
