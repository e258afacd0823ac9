/**
 * A real cluster whose connections all pass through proxies, so that links can fail.
 *
 *     member a ── link a→b ──> proxy of b's peer port ──> b
 *     client c ── link c→b ──> proxy of its own ────────> b
 *
 * Each member advertises one peer URL, so its peer port has a single proxy. To find out which
 * member has opened a connection, the proxy looks up the process that owns it. Each client has its
 * own proxy for every member.
 */

import { monitorEventLoopDelay } from 'node:perf_hooks'
import { type Client, type ConnectOptions, connect } from '../../../client/index.js'
import type { Violation } from '../../checkers/operation.js'
import { Link } from '../../support/processes/link.js'
import {
  type AddressMapping,
  ProcessCluster,
  type ProcessMember,
} from '../../support/processes/process-cluster.js'
import { TcpProxy } from '../../support/processes/proxy.js'
import { findSocketOwner } from '../../support/processes/socket-owner.js'

const SIZE = 3

/** Elections are short. The log is compacted so often that a restarted member needs a snapshot. */
const FLAGS = [
  '--heartbeat-interval=50',
  '--election-timeout=500',
  '--snapshot-count=300',
  '--snapshot-catchup-entries=50',
]

/** Members and clients whose links can fail. */
export class ChaosCluster {
  readonly #proxies: TcpProxy[]
  readonly #cluster: ProcessCluster
  readonly #links: Map<string, Link>

  /**
   * Runs `work` on a new cluster and stops the cluster afterwards.
   *
   * @param peerTlsFlags flags for TLS between the members. Default: plain text.
   */
  static async use<T>(
    work: (cluster: ChaosCluster) => Promise<T>,
    peerTlsFlags: readonly string[] = [],
  ): Promise<T> {
    const cluster = await ChaosCluster.#start(peerTlsFlags)
    try {
      return await work(cluster)
    } finally {
      await cluster.#stop()
    }
  }

  static async #start(peerTlsFlags: readonly string[]): Promise<ChaosCluster> {
    const peerTls = peerTlsFlags.length > 0
    const proxies: TcpProxy[] = []
    const links = new Map<string, Link>()
    let members: readonly ProcessMember[] = []
    const getPids = () => new Map(members.flatMap(({ name, pid }) => (pid ? [[name, pid]] : [])))
    const addresses: AddressMapping = {
      client: async (_name, url) => url,
      peer: async (name, url) => {
        const proxy = await TcpProxy.open(parsePort(url), async (fromPort, proxyPort) => {
          const owner = await findSocketOwner(fromPort, proxyPort, getPids())
          return owner === undefined ? undefined : getLink(links, owner, name)
        })
        proxies.push(proxy)
        return peerTls ? proxy.url.replace('http:', 'https:') : proxy.url
      },
      onMembersCreated: (all) => {
        members = all
      },
    }
    try {
      const cluster = await ProcessCluster.start(SIZE, {
        flags: [...FLAGS, ...peerTlsFlags],
        addresses,
        peerTls,
      })
      return new ChaosCluster(cluster, proxies, links)
    } catch (error) {
      for (const proxy of proxies) await proxy.close()
      throw error
    }
  }

  private constructor(cluster: ProcessCluster, proxies: TcpProxy[], links: Map<string, Link>) {
    this.#cluster = cluster
    this.#proxies = proxies
    this.#links = links
  }

  get members(): readonly ProcessMember[] {
    return this.#cluster.members
  }

  /** Client URLs of the members, without proxies. */
  get endpoints(): string[] {
    return this.#cluster.endpoints
  }

  /** @throws if there is no member with this name. */
  member(name: string): ProcessMember {
    const found = this.members.find((member) => member.name === name)
    if (found === undefined) throw new Error(`No member is named ${name}`)
    return found
  }

  /** The connections that `from`, a member or client, opens to the member `to`. */
  link(from: string, to: string): Link {
    return getLink(this.#links, from, to)
  }

  /** Connects a client through its own proxies. Call it once for each name. */
  async connect(name: string, options: Partial<ConnectOptions>): Promise<Client> {
    const endpoints: string[] = []
    for (const member of this.members) {
      const port = parsePort(member.endpoint)
      const proxy = await TcpProxy.open(port, () => this.link(name, member.name))
      this.#proxies.push(proxy)
      endpoints.push(proxy.url)
    }
    const timeouts = { connectTimeoutMs: 1000, keepAliveIntervalMs: 1000, keepAliveTimeoutMs: 2000 }
    return connect({ endpoints, ...timeouts, ...options })
  }

  /** Waits until all running members agree on a leader. */
  async leader(): Promise<ProcessMember> {
    const delay = monitorEventLoopDelay()
    delay.enable()
    try {
      return await this.#cluster.leader()
    } catch (error) {
      // The proxies run on this event loop. If it lags by an election timeout, no member can win.
      const lag = `the proxies lagged by a median of ${Math.round(delay.percentile(50) / 1e6)} ms`
      throw new Error(`${(error as Error).message}; ${lag}`, { cause: error })
    } finally {
      delay.disable()
    }
  }

  /** Whether all members respond and have the same applied index. */
  async isInSync(): Promise<boolean> {
    const answers = await Promise.all(this.members.map((member) => member.status()))
    const indexes = new Set(answers.map((answer) => answer?.raftAppliedIndex))
    return indexes.size === 1 && !indexes.has(undefined)
  }

  /** Compares the members' stores by hash. Call it when they are in sync. */
  async compareMembers(): Promise<Violation[]> {
    const hashes = await Promise.all(this.members.map((member) => member.hashKv()))
    if (new Set(hashes).size === 1) return []
    return [{ rule: 'members differ', message: `hashes ${hashes.join(', ')}` }]
  }

  async #stop(): Promise<void> {
    await this.#cluster.stop()
    await Promise.all(this.#proxies.map((proxy) => proxy.close()))
  }
}

function getLink(links: Map<string, Link>, from: string, to: string): Link {
  const key = `${from}>${to}`
  const link = links.get(key) ?? new Link(from, to)
  links.set(key, link)
  return link
}

function parsePort(url: string): number {
  return Number(new URL(url).port)
}
