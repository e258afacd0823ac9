/**
 * Keeps a client on one cluster if its endpoints belong to several.
 *
 * The client's cluster is the one that responds first. An endpoint in another cluster counts as
 * failed, unless that cluster has replaced the client's: the endpoint used to belong to the
 * client's cluster, and no other endpoint still does. A client with a single endpoint follows it to
 * any cluster.
 */

import type { Log } from '../host/log.js'
import type { Channel } from '../host/transport.js'
import { Maintenance } from '../wire/methods.js'
import { RpcError, Status } from '../wire/status.js'
import { type Endpoint, STATUS_TIMEOUT_MS } from './endpoint.js'
import { isEndpointFailure } from './retry.js'

/** Dependencies of a {@link ClusterGuard}. */
export interface ClusterGuardDependencies {
  readonly log: Log
  /** Returns the current endpoints of the client. */
  endpoints(): readonly Endpoint[]
  /** Opens a channel that {@link ClusterGuard} closes. */
  openChannel(address: string): Channel
}

/** Compares the cluster ids of all endpoints. */
export class ClusterGuard {
  readonly #deps: ClusterGuardDependencies
  #clusterId = 0n
  readonly #pendingIdentifications = new Map<Endpoint, Promise<void>>()
  readonly #pendingReplacements = new Map<Endpoint, Promise<boolean>>()
  /** Channels with a status request in progress. */
  readonly #openChannels = new Set<Channel>()
  /** Endpoints in other clusters that have already been logged, each with its cluster id. */
  readonly #warned = new Set<string>()
  #isClosed = false

  constructor(deps: ClusterGuardDependencies) {
    this.#deps = deps
  }

  /** The cluster that the client uses; 0 before the first response. */
  get clusterId(): bigint {
    return this.#clusterId
  }

  /**
   * Checks whether an endpoint belongs to the client's cluster before anything is sent to it.
   * Returns undefined if no check is needed.
   *
   * @throws {RpcError} if the endpoint does not respond, or belongs to another cluster.
   */
  identify(endpoint: Endpoint): Promise<unknown> | undefined {
    const replacement = this.#pendingReplacements.get(endpoint)
    if (replacement !== undefined) return replacement
    const isKnown = this.#clusterId === 0n || endpoint.clusterId === this.#clusterId
    if (isKnown || this.#hasSingleEndpoint) return undefined
    let identification = this.#pendingIdentifications.get(endpoint)
    if (identification === undefined) {
      identification = this.#identify(endpoint).finally(() =>
        this.#pendingIdentifications.delete(endpoint),
      )
      this.#pendingIdentifications.set(endpoint, identification)
    }
    return identification
  }

  /**
   * Checks the cluster id of a response. Returns false if the endpoint belongs to another cluster,
   * so that the response must not be used, or a promise if the cluster ids of the other endpoints
   * must be read first.
   */
  admit(endpoint: Endpoint, clusterId: bigint): boolean | Promise<boolean> {
    // Some servers, such as kine, have no cluster id.
    if (clusterId === 0n) return true
    if (clusterId === this.#clusterId && clusterId === endpoint.clusterId) return true
    const isFirst = this.#clusterId === 0n
    if (isFirst || this.#hasSingleEndpoint) this.#clusterId = clusterId
    if (clusterId === this.#clusterId) {
      endpoint.clusterId = clusterId
      if (isFirst && !this.#hasSingleEndpoint) void this.#checkOthers(endpoint)
      return true
    }
    let replacement = this.#pendingReplacements.get(endpoint)
    if (replacement === undefined) {
      replacement = this.#checkReplacement(endpoint, clusterId).finally(() =>
        this.#pendingReplacements.delete(endpoint),
      )
      this.#pendingReplacements.set(endpoint, replacement)
    }
    return replacement
  }

  /** Creates the error for an endpoint that belongs to another cluster. */
  createMismatchError(endpoint: Endpoint, neverSent = false): RpcError {
    const text = `${endpoint.address} belongs to a different cluster from the other endpoints`
    return new RpcError(Status.UNAVAILABLE, text, neverSent)
  }

  close(): void {
    this.#isClosed = true
    for (const channel of this.#openChannels) channel.close()
  }

  get #hasSingleEndpoint(): boolean {
    return this.#deps.endpoints().length === 1
  }

  async #identify(endpoint: Endpoint): Promise<void> {
    let clusterId = 0n
    try {
      clusterId = await readClusterId(endpoint.channel)
    } catch (error) {
      if (error instanceof RpcError && (error.neverSent || isEndpointFailure(error))) {
        if (!this.#isClosed) endpoint.recordFailure(error)
        throw new RpcError(error.code, error.details, true, { cause: error.cause })
      }
    }
    // A server that reports no cluster id is trusted.
    if (clusterId === 0n) endpoint.clusterId = this.#clusterId
    else if (!(await this.admit(endpoint, clusterId)))
      throw this.createMismatchError(endpoint, true)
  }

  /**
   * Reads the cluster ids of the other endpoints once, so that an endpoint in another cluster is
   * reported right away, not only when the client fails over to it.
   */
  async #checkOthers(first: Endpoint): Promise<void> {
    const clusterIdBefore = this.#clusterId
    const others = this.#deps.endpoints().filter((one) => one !== first)
    const clusterIds = await Promise.all(others.map((one) => this.#readClusterId(one)))
    if (this.#clusterId !== clusterIdBefore) return
    for (const [i, clusterId] of clusterIds.entries()) {
      const endpoint = others[i]!
      if (clusterId === this.#clusterId) endpoint.clusterId = clusterId
      else if (clusterId !== 0n && endpoint.clusterId === 0n) this.#exclude(endpoint, clusterId)
    }
  }

  /** Whether the cluster that an endpoint reports has replaced the client's cluster. */
  async #checkReplacement(endpoint: Endpoint, clusterId: bigint): Promise<boolean> {
    const previous = this.#clusterId
    const others = this.#deps.endpoints().filter((one) => one !== endpoint)
    const clusterIds = await Promise.all(others.map((one) => this.#readClusterId(one)))
    if (this.#clusterId === previous && !clusterIds.includes(previous)) {
      const replaced = [endpoint, ...others.filter((_, i) => clusterIds[i] === clusterId)]
      if (replaced.some((one) => one.clusterId === previous)) this.#clusterId = clusterId
    }
    if (this.#clusterId === clusterId) {
      endpoint.clusterId = clusterId
      return true
    }
    this.#exclude(endpoint, clusterId)
    return false
  }

  #exclude(endpoint: Endpoint, clusterId: bigint): void {
    if (this.#isClosed) return
    endpoint.clusterId = clusterId
    endpoint.exclude(this.createMismatchError(endpoint))
    const name = `${endpoint.address} ${clusterId}`
    if (this.#warned.has(name)) return
    this.#warned.add(name)
    const members = this.#deps.endpoints().filter((one) => one.clusterId === this.#clusterId)
    const [current, other] = [this.#clusterId.toString(16), clusterId.toString(16)]
    this.#deps.log.warn(
      `The endpoints belong to different clusters: ${members.map(({ address }) => address).join(', ')} to cluster ${current}, ${endpoint.address} to cluster ${other}. This client uses only cluster ${current}, but other clients may use the other one. Correct the endpoints.`,
      { cluster: current, otherCluster: other, endpoint: endpoint.address },
    )
  }

  /** Returns the cluster id of an endpoint; 0 if it does not respond. */
  async #readClusterId({ address }: Endpoint): Promise<bigint> {
    if (this.#isClosed) return 0n
    const channel = this.#deps.openChannel(address)
    this.#openChannels.add(channel)
    try {
      return await readClusterId(channel)
    } catch {
      return 0n
    } finally {
      this.#openChannels.delete(channel)
      channel.close()
    }
  }
}

async function readClusterId(channel: Channel): Promise<bigint> {
  const { header } = await channel.call(Maintenance.status, {}, { timeoutMs: STATUS_TIMEOUT_MS })
  return header?.clusterId ?? 0n
}
