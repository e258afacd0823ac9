/** Starts a whole cluster in this process, for embedding, demos and tests. */

import { nodeClock } from '../client/host/clock-node.js'
import type { Transport } from '../client/host/transport.js'
import { checkOptionTypes, type OptionTypes, SHARED_OPTION_TYPES } from './config/option-types.js'
import { findFreePorts } from './host/network/free-port.js'
import { InProcessNetwork } from './host/network/network-inprocess.js'
import { outOfRange } from './host/server-error.js'
import { type Server, type ServerOptions, startServerAfter } from './start-server.js'

/** Options for {@link startCluster}. Those of {@link ServerOptions} apply to every member. */
export interface ClusterOptions
  extends Omit<
    ServerOptions,
    | 'name'
    | 'listenClientUrls'
    | 'advertiseClientUrls'
    | 'listenPeerUrls'
    | 'initialAdvertisePeerUrls'
    | 'initialCluster'
    | 'network'
  > {
  /**
   * Number of members, 1 to 9. An even number tolerates no more failures than the odd one below it.
   * Default 3.
   */
  readonly size?: number | undefined
  /**
   * Whether members listen on loopback ports. If false, they are reachable only inside the process,
   * through {@link Cluster.transport}. Default true.
   */
  readonly sockets?: boolean | undefined
  /**
   * First of the consecutive loopback ports, two per member. Default: any free ports. To restart a
   * cluster with its data, use the same port again.
   */
  readonly port?: number | undefined
}

const OPTION_TYPES: OptionTypes<ClusterOptions> = {
  ...SHARED_OPTION_TYPES,
  dataDir: 'string',
  initialClusterState: 'string',
  storage: 'string',
  log: 'logger',
  lockWaitMs: 'number',
  size: 'number',
  sockets: 'boolean',
  port: 'number',
}

/** A running cluster. */
export interface Cluster extends AsyncDisposable {
  readonly members: readonly Server[]
  /** Client URL of each member, for `connect`. */
  readonly endpoints: readonly string[]
  /** Transport for `connect`, if the cluster has no sockets. */
  readonly transport: Transport | undefined
  /** Stops all members. The leader stops last, which avoids elections. */
  stop(): Promise<void>
}

/**
 * Starts a cluster and waits for its leader.
 *
 * No member writes data until all of them have bound their ports. Client URLs use https if
 * `certFile` or `autoTls` is set, and peer URLs if `peerCertFile` or `peerAutoTls` is set.
 *
 * @example
 * const cluster = await startCluster({ size: 3, storage: 'memory' })
 * const client = connect({ endpoints: cluster.endpoints })
 *
 * @throws the same errors as `startServer`, after stopping all members.
 */
export async function startCluster(options: ClusterOptions = {}): Promise<Cluster> {
  checkOptionTypes(options, OPTION_TYPES)
  const { size = 3, sockets = true, port, dataDir = 'default.conclave', ...rest } = options
  if (!Number.isSafeInteger(size) || size < 1 || size > 9)
    throw outOfRange(`\`size\` must be a whole number from 1 to 9, not ${size}`)
  if (port !== undefined && !(Number.isSafeInteger(port) && port > 0 && port + 2 * size <= 65_536))
    throw outOfRange(`\`port\` must be a whole number from 1 to ${65_536 - 2 * size}, not ${port}`)
  if (rest.forceNewCluster && size > 1)
    throw outOfRange(
      `\`size\` must be 1 with \`forceNewCluster\`, not ${size}: each member would found its own cluster`,
    )
  const network = sockets ? undefined : new InProcessNetwork(nodeClock)
  const from = port ?? (sockets ? undefined : 1)
  const ports =
    from === undefined
      ? await findFreePorts(2 * size)
      : Array.from({ length: 2 * size }, (_, i) => from + i)
  const names = Array.from({ length: size }, (_, i) => `m${i + 1}`)
  const clientScheme = sockets && (rest.certFile || rest.autoTls) ? 'https' : 'http'
  const peerScheme = sockets && (rest.peerCertFile || rest.peerAutoTls) ? 'https' : 'http'
  const clientUrl = (i: number): string => `${clientScheme}://127.0.0.1:${ports[2 * i]}`
  const peerUrl = (i: number): string => `${peerScheme}://127.0.0.1:${ports[2 * i + 1]}`
  const initialCluster = Object.fromEntries(names.map((name, i) => [name, [peerUrl(i)]]))

  const members: Server[] = []
  const stop = async (): Promise<void> => {
    // Drain all members first: calls in progress need a quorum.
    await Promise.all(members.map((member) => member.drain()))
    const followers = members.filter((member) => !member.isLeader)
    const leaders = members.filter((member) => member.isLeader)
    const results = await Promise.allSettled(followers.map((member) => member.stop()))
    results.push(...(await Promise.allSettled(leaders.map((member) => member.stop()))))
    for (const result of results) if (result.status === 'rejected') throw result.reason
  }
  const allListen = new Barrier(size)
  const starts = names.map(async (name, i) => {
    const memberOptions = {
      ...rest,
      name,
      dataDir: `${dataDir}/${name}`,
      ...(rest.auditLog && size > 1 ? { auditLog: `${rest.auditLog}.${name}` } : {}),
      ...(rest.walDir && { walDir: `${rest.walDir}/${name}` }),
      listenClientUrls: [clientUrl(i)],
      advertiseClientUrls: [clientUrl(i)],
      listenPeerUrls: [peerUrl(i)],
      initialAdvertisePeerUrls: [peerUrl(i)],
      initialCluster,
      ...(network === undefined ? {} : { network }),
    }
    try {
      return await startServerAfter(memberOptions, () => allListen.wait())
    } catch (error) {
      allListen.fail(error)
      throw error
    }
  })
  try {
    for (const result of await Promise.allSettled(starts))
      if (result.status === 'fulfilled') members.push(result.value)
    await Promise.all(starts)
    await Promise.all(members.map((member) => member.ready()))
  } catch (error) {
    await stop().catch(() => {})
    throw error
  }
  return {
    members,
    endpoints: names.map((_, i) => clientUrl(i)),
    transport: network,
    stop,
    [Symbol.asyncDispose]: stop,
  }
}

/** Calls to `wait` resolve once there have been `size` of them. `fail` makes them all reject. */
class Barrier {
  readonly #opened: Promise<void>
  #open: () => void = () => {}
  #fail: (error: unknown) => void = () => {}
  #missing: number

  constructor(size: number) {
    this.#missing = size
    this.#opened = new Promise((resolve, reject) => {
      this.#open = resolve
      this.#fail = reject
    })
    this.#opened.catch(() => {})
  }

  wait(): Promise<void> {
    this.#missing--
    if (this.#missing === 0) this.#open()
    return this.#opened
  }

  fail(error: unknown): void {
    this.#fail(error)
  }
}
