/** Machines on one private network, each in its own Linux namespaces. Needs root. */

import { join } from 'node:path'
import { runProgram } from '../../support/packed.js'
import { Host } from '../../support/processes/host.js'

/** The first three numbers of all addresses. */
export const NETWORK = '10.58.0'

/** A switch and its machines. Machine `n` has the address `<NETWORK>.<n>`, and the switch is machine 1. */
export class Lan {
  readonly hub: Host
  readonly #directory: string
  readonly #hosts = new Map<number, Host>()
  #linkCount = 0

  static async create(directory: string): Promise<Lan> {
    const hub = await Host.create(join(directory, 'hub'), [])
    await hub.run(`ip link add lan type bridge && ip address add ${NETWORK}.1/24 dev lan
      ip link set lan address 02:00:00:00:00:01 up`)
    return new Lan(directory, hub)
  }

  private constructor(directory: string, hub: Host) {
    this.#directory = directory
    this.hub = hub
  }

  /** Returns a machine, and creates it if necessary. */
  async get(n: number): Promise<Host> {
    const known = this.#hosts.get(n)
    if (known !== undefined) return known
    const link = `to${this.#linkCount++}`
    const host = await Host.create(join(this.#directory, link), [])
    this.#hosts.set(n, host)
    const command = `ip link add ${link} up master lan type veth peer name eth0 netns ${host.pid}`
    await runProgram('nsenter', [`--net=/proc/${this.hub.pid}/ns/net`, ...command.split(' ')], {
      cwd: '/',
    })
    const mac = `02:00:00:00:01:${n.toString(16).padStart(2, '0')}`
    await host.run(
      `ip address add ${NETWORK}.${n}/24 dev eth0 && ip link set eth0 address ${mac} up`,
    )
    await this.setNameServers(n, [1])
    return host
  }

  async setNameServers(n: number, servers: readonly number[]): Promise<void> {
    const lines = servers.map((server) => `nameserver ${NETWORK}.${server}\\n`).join('')
    await this.#hosts.get(n)!.run(`rm -f /etc/resolv.conf && printf '${lines}' >/etc/resolv.conf`)
  }

  /** Silently drops the packets from one machine to another. */
  async cut(from: number, to: number): Promise<void> {
    const nowhere = 'lladdr 02:00:00:00:02:00 nud permanent'
    await this.#hosts.get(from)!.run(`ip neighbour replace ${NETWORK}.${to} dev eth0 ${nowhere}`)
  }

  async heal(from: number, to: number): Promise<void> {
    await this.#hosts.get(from)!.run(`ip neighbour delete ${NETWORK}.${to} dev eth0`)
  }

  /** Ends a machine as a power loss does, without closing its connections. */
  async switchOff(n: number): Promise<void> {
    const host = this.#hosts.get(n)!
    this.#hosts.delete(n)
    await host.run('ip link set eth0 down')
    await host.remove()
  }

  async remove(): Promise<void> {
    await Promise.all([this.hub, ...this.#hosts.values()].map((host) => host.remove()))
  }
}
