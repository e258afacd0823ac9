/** Starts a cluster inside a test. */

import { nodeClock } from '../client/host/clock-node.js'
import { type Logger, silentLog, toLog } from '../client/host/log.js'
import { nodeRandom } from '../client/host/random-node.js'
import type { MemberOptions } from '../server/config/config.js'
import {
  checkOptionTypes,
  type OptionTypes,
  SHARED_OPTION_TYPES,
} from '../server/config/option-types.js'
import { MemoryDatabases } from '../server/host/database/memory.js'
import { MemoryDisk } from '../server/host/disk/memory.js'
import { outOfRange } from '../server/host/server-error.js'
import { MemberNetwork } from './member-network.js'
import { TestCluster } from './test-cluster.js'
import { RestartableMember } from './test-member.js'

/** Options for {@link startTestCluster}. Member options apply to all members. */
export interface TestClusterOptions
  extends Omit<
    MemberOptions,
    | 'name'
    | 'dataDir'
    | 'listenClientUrls'
    | 'advertiseClientUrls'
    | 'listenPeerUrls'
    | 'initialAdvertisePeerUrls'
    | 'initialCluster'
    | 'initialClusterState'
    | `backup${string}`
  > {
  /** Number of members, 1 to 9. Default 3. */
  readonly size?: number | undefined
  /** Interval between heartbeats in milliseconds. Default 20, so that elections are short. */
  readonly heartbeatIntervalMs?: number | undefined
  /** Time without a heartbeat before an election, in milliseconds. Default 10 heartbeats. */
  readonly electionTimeoutMs?: number | undefined
  /** Logger for the members. Default: no logging. */
  readonly log?: Logger | undefined
}

const OPTION_TYPES: OptionTypes<TestClusterOptions> = {
  ...SHARED_OPTION_TYPES,
  size: 'number',
  log: 'logger',
}

const HEARTBEAT_MS = 20
const HEARTBEATS_PER_ELECTION = 10

/**
 * Starts a cluster in this process, without sockets or files, and waits for a leader.
 *
 * @example
 * await using cluster = await startTestCluster()
 * const client = connect({ endpoints: cluster.endpoints, transport: cluster.transport })
 * await (await cluster.leader()).kill()
 *
 * @throws {ConclaveError} `CONFIG_INVALID` if an option is invalid.
 */
export async function startTestCluster(options: TestClusterOptions = {}): Promise<TestCluster> {
  checkOptionTypes(options, OPTION_TYPES)
  const { size = 3, log = silentLog, heartbeatIntervalMs = HEARTBEAT_MS, ...others } = options
  const { electionTimeoutMs = HEARTBEATS_PER_ELECTION * heartbeatIntervalMs, ...rest } = others
  if (!Number.isSafeInteger(size) || size < 1 || size > 9)
    throw outOfRange(`\`size\` must be a whole number from 1 to 9, not ${size}`)
  const network = new MemberNetwork(nodeClock)
  const names = Array.from({ length: size }, (_, i) => `m${i + 1}`)
  // The in-process network opens no ports. The port numbers only have to be different.
  const clientUrl = (i: number): string => `http://127.0.0.1:${2 * i + 1}`
  const peerUrl = (i: number): string => `http://127.0.0.1:${2 * i + 2}`
  const initialCluster = Object.fromEntries(names.map((name, i) => [name, [peerUrl(i)]]))
  const machines = names.map((name, i) => {
    const disk = new MemoryDisk()
    const databases = new MemoryDatabases()
    const deps = {
      clock: nodeClock,
      random: nodeRandom,
      network,
      disk,
      databases,
      log: toLog(log),
    }
    return new RestartableMember(name, clientUrl(i), deps, {
      ...rest,
      heartbeatIntervalMs,
      electionTimeoutMs,
      name,
      dataDir: '/data',
      listenClientUrls: [clientUrl(i)],
      advertiseClientUrls: [clientUrl(i)],
      listenClientHttpUrls: [],
      listenMetricsUrls: [],
      listenPeerUrls: [peerUrl(i)],
      initialAdvertisePeerUrls: [peerUrl(i)],
      initialCluster,
    })
  })
  const cluster = new TestCluster(machines, network, nodeClock)
  try {
    await Promise.all(machines.map((machine) => machine.start()))
    await cluster.leader()
  } catch (error) {
    await cluster.stop()
    throw error
  }
  return cluster
}
