/**
 * Creates a client for fake members whose responses a test controls. The members are named `a`,
 * `b`, …, and run in the same process, in virtual time.
 */

import { connect } from '../../../client/client.js'
import type { ServiceTable } from '../../../client/host/calls/service.js'
import { InProcessTransport } from '../../../client/host/transport-inprocess.js'
import type { ConnectOptions } from '../../../client/options/connect-options.js'
import { VirtualClock } from '../clock/virtual-clock.js'

/** A member that is up serves its table; any other refuses connections. */
export interface NamedMember {
  readonly isUp: boolean
  readonly services: ServiceTable
}

/** Creates the client. It tries the first member first. */
export function createClient(members: readonly NamedMember[], options: Partial<ConnectOptions>) {
  const clock = new VirtualClock()
  const names = members.map((_, i) => String.fromCharCode(97 + i))
  const services = (address: string) => {
    const member = members[names.indexOf(address)]
    return member?.isUp ? member.services : undefined
  }
  const transport = new InProcessTransport({ clock, services })
  return { client: connect({ endpoints: names, transport, clock, ...options }), clock }
}
