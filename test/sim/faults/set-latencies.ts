/** Sets the latencies between nodes. Each pair of nodes is either near or far apart. */

import type { Simulation } from '../../simulator/simulation.js'
import type { LinksPlan } from '../plans/plan.js'

/** Sets the latencies of all links between current nodes. Call it again after adding nodes. */
export function setLatencies(simulation: Simulation, links: LinksPlan): void {
  const machines = simulation.machines.map(({ name }) => name)
  const nodes = [...machines, ...simulation.processes.map(({ name }) => name)]
  for (const a of nodes)
    for (const b of machines) {
      if (a === b) continue
      const [first, second] = a < b ? [a, b] : [b, a]
      const isFar = simulation.fork(`distance ${first} ${second}`).chance(links.farShare)
      const { minMs, meanMs } = isFar ? links.far : links.near
      for (const link of [simulation.network.link(a, b), simulation.network.link(b, a)]) {
        link.latencyMsMin = minMs
        link.latencyMsMean = meanMs
      }
    }
}
