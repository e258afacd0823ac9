/** The part of a simulation that both machines and client processes use. */

import type { VirtualClock } from '../support/clock/virtual-clock.js'
import type { SeededRandom } from '../support/random.js'
import type { EventLog } from './event-log.js'
import type { SimNetwork } from './network.js'

/** True time, the event log, the network and the random sources of a `Simulation`. */
export interface ProcessEnvironment {
  readonly clock: VirtualClock
  readonly log: EventLog
  readonly network: SimNetwork
  fork(name: string): SeededRandom
}
