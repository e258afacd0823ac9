/**
 * The simulated network: links between named nodes, listeners, connections, and cuts.
 *
 * A node is a machine or a client process and keeps its name across restarts. Each process is
 * attached with its clock, which runs everything that reaches the process; see sim-clock.ts.
 * Requests and responses are encoded and decoded, so processes share no objects.
 */

import type { ServiceTable } from '../../client/host/calls/service.js'
import type { Transport } from '../../client/host/transport.js'
import type { Listener } from '../../server/host/network/listener.js'
import { normalizeAddress } from '../../server/host/network/network-inprocess.js'
import type { VirtualClock } from '../support/clock/virtual-clock.js'
import type { SeededRandom } from '../support/random.js'
import { SimChannel } from './channel.js'
import type { ConnectionEnvironment, SimConnection } from './connection.js'
import { Counts } from './counts.js'
import { Link, type LinkSettings, QUIET_LINK } from './link.js'
import { refusesConnections } from './refusal.js'
import type { SimClock } from './sim-clock.js'
import { SimListener } from './sim-listener.js'
import { SimTls } from './sim-tls.js'
import type { StreamEnd } from './stream-end.js'

/**
 * Maximum time for which the listener of a dead process still accepts connections, since the
 * operating system may close it after the process's connections.
 */
const LISTENER_CLOSING_MS_MAX = 5

/** Dependencies of a {@link SimNetwork}. */
export interface SimNetworkOptions {
  readonly clock: VirtualClock
  /** Creates the random source for a name. */
  readonly fork: (name: string) => SeededRandom
  readonly log: (subject: string, event: string) => void
  /** Called when a server's handler throws something other than a gRPC status. */
  readonly crashed: (error: unknown) => void
}

/** The network of a simulation. */
export class SimNetwork implements ConnectionEnvironment {
  readonly clock: VirtualClock
  /** Random source for draws that belong to no link. */
  readonly random: SeededRandom
  readonly log: (subject: string, event: string) => void
  /** See {@link SimNetworkOptions.crashed}. */
  readonly crashed: (error: unknown) => void
  /** Number of faults that took effect, by kind. */
  readonly counts = new Counts()
  /** Settings of new links. */
  readonly defaults: LinkSettings = { ...QUIET_LINK }
  /** Mean time until a connection over a cut link breaks, in milliseconds. */
  breakMsMean = 8_000
  readonly tls = new SimTls()
  readonly connections = new Set<SimConnection>()
  /** Client processes whose connections pass through a TCP proxy. */
  readonly proxied = new Set<string>()
  /** The server's end of the newest Raft stream on each link. */
  readonly raftStreams = new Map<Link, StreamEnd<unknown, unknown> | StreamEnd<never, never>>()
  /**
   * How often each machine has got a new member. Messages from earlier members are not replayed.
   */
  readonly #renewals = new Map<string, number>()
  readonly #fork: (name: string) => SeededRandom
  readonly #links = new Map<string, Link>()
  /** Machines by address, including those that are down. */
  readonly #owners = new Map<string, string>()
  readonly #machines = new Set<string>()
  readonly #listeners = new Map<string, SimListener>()
  /** When the listeners of dead processes are closed, by address. */
  readonly #closingListeners = new Map<string, number>()
  readonly #listenerRandom: SeededRandom
  /** Nodes that are cut off from all others. */
  readonly #isolated = new Set<string>()
  /** Machines that are cut off only from clients. */
  readonly #clientless = new Set<string>()

  constructor({ clock, fork, log, crashed }: SimNetworkOptions) {
    this.crashed = crashed
    this.clock = clock
    this.random = fork('network')
    this.#listenerRandom = fork('closing listeners')
    this.#fork = fork
    this.log = log
  }

  /** Assigns an address to a machine before it listens there. */
  registerAddress(address: string, machine: string): void {
    this.#owners.set(normalizeAddress(address), machine)
    this.#machines.add(machine)
  }

  /** Returns the node that owns an address, or the address itself if no node does. */
  resolveNode(address: string): string {
    return this.#owners.get(normalizeAddress(address)) ?? address
  }

  /** Returns the listener that accepts connections at an address. */
  findListener(address: string): SimListener | undefined {
    return this.#listeners.get(normalizeAddress(address))
  }

  /** How long an address of a dead process still accepts connections, in milliseconds. */
  remainingListenerMs(address: string): number {
    const closedMs = this.#closingListeners.get(normalizeAddress(address)) ?? 0
    return Math.max(0, closedMs - this.clock.now())
  }

  /** Records that a machine has got an empty disk. Its next member will be a new one. */
  recordRenewal(machine: string): void {
    this.#renewals.set(machine, this.renewals(machine) + 1)
  }

  /** Returns how often {@link recordRenewal} has been called for a node. */
  renewals(name: string): number {
    return this.#renewals.get(name) ?? 0
  }

  /** Returns the link from one node to another. */
  link(from: string, to: string): Link {
    const name = `${from}>${to}`
    let link = this.#links.get(name)
    if (link === undefined) {
      const settings = from === to ? QUIET_LINK : this.defaults
      link = new Link(from, to, this.#fork(`link ${name}`), settings)
      link.cut = link.cut || this.#isApart(from, to)
      this.#links.set(name, link)
    }
    return link
  }

  /** All links that have been used. */
  get links(): Link[] {
    return [...this.#links.values()]
  }

  /** Returns the transport and the listener for a process. */
  attach(name: string, clock: SimClock): Transport & Listener {
    return {
      connect: (address, options = {}) => new SimChannel(this, { name, clock }, address, options),
      refusesConnections: (address, timeoutMs) =>
        refusesConnections(this, { name, clock }, address, timeoutMs),
      listen: async ({ url }, services) => {
        if (clock.hasEnded) return new Promise(() => {})
        const address = normalizeAddress(url)
        if (this.#listeners.has(address))
          throw Object.assign(new Error(`${url} is already in use`), {
            code: 'EADDRINUSE',
          })
        let listener: SimListener | undefined
        let isClosed = false
        // Until it has its services, the address refuses connections.
        const serve = (table: ServiceTable): void => {
          if (isClosed || clock.hasEnded) return
          listener = new SimListener(name, clock, table)
          this.#listeners.set(address, listener)
        }
        if (services instanceof Promise) void services.then(serve)
        else serve(services)
        const close = async (graceMs: number): Promise<void> => {
          isClosed = true
          if (this.#listeners.get(address) === listener) this.#listeners.delete(address)
          await listener?.close(graceMs)
        }
        return { url, close }
      },
    }
  }

  /**
   * Removes the listeners of a process that has ended, and resets its connections. End its clock
   * first.
   */
  disconnect(clock: SimClock): void {
    const closedMs = this.clock.now() + this.#listenerRandom.next() * LISTENER_CLOSING_MS_MAX
    for (const [address, listener] of this.#listeners) {
      if (listener.clock !== clock) continue
      this.#listeners.delete(address)
      this.#closingListeners.set(address, closedMs)
    }
    for (const connection of [...this.connections])
      if (connection.client.clock === clock) connection.callerDied()
      else if (connection.server?.clock === clock) connection.serverLeft()
  }

  /** Drops everything that `from` sends to `to`. */
  cutOneWay(from: string, to: string): void {
    this.link(from, to).cut = true
    this.counts.add('cuts')
    this.log(`${from}>${to}`, 'cut')
  }

  /** Cuts all links between different groups. Nodes that are in no group can reach all others. */
  partition(groups: readonly (readonly string[])[]): void {
    this.counts.add('partitions')
    this.log('network', `partition ${groups.map((group) => group.join('+')).join(' | ')}`)
    for (const [i, group] of groups.entries())
      for (const from of group)
        for (const [j, others] of groups.entries())
          for (const to of others) if (i !== j) this.link(from, to).cut = true
  }

  /** Cuts all links of a node, including those to nodes that are added later. */
  isolate(name: string): void {
    this.counts.add('isolations')
    this.log(name, 'isolated')
    this.#isolated.add(name)
    this.#cutApart()
  }

  /** Cuts all links between a machine and clients, but not those to its peers. */
  cutClients(machine: string): void {
    this.counts.add('clientCuts')
    this.log(machine, 'cut off from clients')
    this.#clientless.add(machine)
    this.#cutApart()
  }

  /** Breaks the connections from one node to another. @returns their number. */
  breakConnections(from: string, to: string): number {
    const broken = [...this.connections].filter(
      ({ client, up }) => client.name === from && up.link.to === to,
    )
    for (const connection of broken) connection.breakOff()
    return broken.length
  }

  /** Removes all faults and cuts. Latencies do not change. */
  healAll(): void {
    this.log('network', 'healed')
    this.#isolated.clear()
    this.#clientless.clear()
    for (const link of this.#links.values()) link.heal()
  }

  #cutApart(): void {
    for (const link of this.#links.values()) if (this.#isApart(link.from, link.to)) link.cut = true
  }

  #isApart(from: string, to: string): boolean {
    if (from === to) return false
    const isClients = !this.#machines.has(from) || !this.#machines.has(to)
    const one = (name: string) =>
      this.#isolated.has(name) || (isClients && this.#clientless.has(name))
    return one(from) || one(to)
  }
}
