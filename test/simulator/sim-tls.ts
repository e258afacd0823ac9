/**
 * TLS on the simulated network, without cryptography. As in TLS 1.3, a handshake takes one round
 * trip, and needs the server's process to run. Certificates are checked only during a handshake.
 */

import { exponentialMs } from '../support/fork-random.js'
import type { Counts } from './counts.js'
import type { Pipe } from './pipe.js'
import type { SimClock } from './sim-clock.js'

/** The part of a connection that a handshake uses. */
interface AcceptedConnection {
  readonly up: Pipe
  readonly down: Pipe
  readonly client: { readonly name: string; readonly clock: SimClock }
  readonly server: { readonly clock: SimClock } | undefined
  readonly network: { readonly counts: Counts }
}

/** How a handshake ends for the caller. */
export type HandshakeResult =
  | 'accepted'
  /** The caller rejects the server's certificate, and sends nothing. */
  | 'server rejected'
  /** The server rejects the caller's certificate. The caller has sent its first requests by then. */
  | 'caller rejected'

/** The handshakes of connections to `https://` addresses. */
export class SimTls {
  /** Mean time that a server needs for a handshake, in milliseconds. */
  handshakeMsMean = 0
  /** Nodes whose certificate others reject, for example because it has expired. */
  readonly invalidCertificates = new Set<string>()

  /** Runs the handshake on an accepted connection. `onEnd` is not called if it closes first. */
  handshake(connection: AcceptedConnection, onEnd: (result: HandshakeResult) => void): void {
    const { up, down, client, server, network } = connection
    const respond = () => {
      const result = this.#verify(client.name, up.link.to)
      network.counts.add(result === 'accepted' ? 'handshakes' : 'certificatesRejected')
      down.send(() => client.clock.run(() => onEnd(result)))
    }
    up.send(() => server!.clock.after(exponentialMs(up.link.random, this.handshakeMsMean), respond))
  }

  #verify(caller: string, server: string): HandshakeResult {
    if (this.invalidCertificates.has(server)) return 'server rejected'
    return this.invalidCertificates.has(caller) ? 'caller rejected' : 'accepted'
  }
}
