/** What the views of one registry share to check their instances. */

import type { Keyspace } from '../../../client/index.js'
import { ClientClock } from '../../../client/internal.js'
import { dialTcp } from '../host/dial-tcp.js'
import { mayBeVirtualHost } from '../host/http-addressing.js'
import type { Instance } from '../instance.js'
import type { Presence } from '../instance-rule.js'
import { AddressClaims } from './address-claims.js'
import { type Dial, Probe } from './probe.js'

/** Upper bound on the instances that are probed at a time. Each needs up to two sockets. */
const PROBES_MAX = 1_000
const NOT_TCP = /udp|quic|^h(ttp)?3/i

/** The probes and the address claims of one registry. */
export class SharedChecks {
  readonly client: Keyspace
  readonly claims: AddressClaims
  /** Undefined with a virtual clock, where connections would make tests depend on real time. */
  dial: Dial | undefined
  readonly #probes = new Set<Probe>()

  /** @param prefix of the registry, without a final slash. */
  constructor(client: Keyspace, prefix: string) {
    this.client = client
    this.claims = new AddressClaims(client, prefix)
    this.dial = client.clock instanceof ClientClock ? dialTcp : undefined
  }

  /** Probes an instance if that can show anything. Returns a function that must be called to stop. */
  probe(instance: Instance, report: (presence: Presence) => void): () => void {
    const isUseless = NOT_TCP.test(instance.protocol) || mayBeVirtualHost(instance)
    if (this.dial === undefined || isUseless || this.#probes.size >= PROBES_MAX) return () => {}
    const probe: Probe = new Probe(this.dial, instance, this.client.clock, (presence) =>
      this.client.closed ? probe.stop() : report(presence),
    )
    this.#probes.add(probe)
    return () => {
      this.#probes.delete(probe)
      probe.stop()
    }
  }
}
