/** The settings and the fault of runs whose members connect to each other with TLS. */

import type { SeededRandom } from '../../support/random.js'
import type { FaultSettings } from '../plans/fault-kinds.js'
import type { Fleet } from '../runs/fleet.js'
import type { Episode } from './episodes.js'

/** TLS between members. */
export interface PeerTlsPlan {
  /** Mean time that a member needs for a handshake, in milliseconds. */
  readonly handshakeMsMean: number
  /** When the certificate of a member is invalid; null for never. */
  readonly invalidCertificate: FaultSettings | null
}

/** Draws the settings. */
export function drawPeerTls(random: SeededRandom): PeerTlsPlan {
  const everyMs = random.pick([3_000, 10_000])
  const forMs = random.pick([500, 3_000])
  return {
    handshakeMsMean: random.pick([1, 5, 50]),
    invalidCertificate: random.chance(0.7) ? { everyMs, forMs, rate: 1 } : null,
  }
}

/**
 * Returns the episode that makes the certificate of a member invalid. Open connections would not be
 * affected, so it breaks most of them.
 */
export function invalidCertificateFault(fleet: Fleet): Episode {
  const { network } = fleet.simulation
  const invalid = network.tls.invalidCertificates
  return async (context) => {
    const names = fleet.faultTargets.map(({ name }) => name).filter((name) => !invalid.has(name))
    if (names.length === 0) return
    const name = context.random.pick(names)
    context.log(name, 'peers reject its certificate')
    invalid.add(name)
    for (const peer of names) {
      if (context.random.chance(0.7)) network.breakConnections(name, peer)
      if (context.random.chance(0.7)) network.breakConnections(peer, name)
    }
    await context.waitDuration()
    invalid.delete(name)
    context.log(name, 'certificate renewed')
  }
}
