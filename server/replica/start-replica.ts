/** Starts a replica: a member that applies an application's commands and has no client port. */

import { ConfigError, checkInitialCluster, resolveConfig } from '../config/config.js'
import { checkOptionTypes, type OptionTypes } from '../config/option-types.js'
import { OPTION_TYPES, type ServerOptions, startMember } from '../start-server.js'
import type { Replica } from './replica.js'
import { RunningReplica } from './running-replica.js'
import { type ReplicatedStateMachine, toApplication } from './state-machine.js'

/** The server's options that apply to a replica, besides those that start with `peer` or `tls`. */
const OPTION_NAMES = [
  'name',
  'initialCluster',
  'initialClusterState',
  'initialClusterToken',
  'listenPeerUrls',
  'dataDir',
  'storage',
  'network',
  'lockWaitMs',
  'log',
  'heartbeatIntervalMs',
  'electionTimeoutMs',
  'snapshotCount',
  'snapshotCatchupEntries',
  'maxRequestBytes',
  'maxLearners',
  'autoPromoteLearners',
  'strictReconfigCheck',
  'forceNewCluster',
  'cipherSuites',
] as const

type OptionName =
  (typeof OPTION_NAMES)[number] | Extract<keyof ServerOptions, `peer${string}` | `tls${string}`>

/** Options for {@link startReplica}. They have the same meaning as for a server. */
export interface ReplicaOptions extends Pick<ServerOptions, OptionName> {
  /** Name of this member, which must be a key in `initialCluster`. */
  readonly name: string
  /** Peer URLs of all members by name. A member with data uses only its own. */
  readonly initialCluster: Readonly<Record<string, readonly string[]>>
  /** URLs on which to accept other members. Default: this member's URLs in `initialCluster`. */
  readonly listenPeerUrls?: readonly string[] | undefined
  /** Distinguishes clusters with the same URLs. Default `conclave-raft`. */
  readonly initialClusterToken?: string | undefined
}

const REPLICA_OPTION_TYPES = Object.fromEntries(
  Object.entries(OPTION_TYPES).filter(
    ([name]) => /^(peer|tls)/.test(name) || OPTION_NAMES.some((known) => known === name),
  ),
) as OptionTypes<ReplicaOptions>

/**
 * Starts one member of a replicated state machine. Resolves when it has loaded its stored state and
 * accepts other members, possibly before a leader is known.
 *
 * @throws {ConclaveError} `CONFIG_INVALID`, `invalid-value` (`snapshot` or `restore` failed),
 *   `BOOT_REFUSED`, `ELOCKED`, `EADDRINUSE`, `WAL_DAMAGED`
 */
export async function startReplica<Command, Result, Snapshot>(
  machine: ReplicatedStateMachine<Command, Result, Snapshot>,
  options: ReplicaOptions,
): Promise<Replica<Command, Result>> {
  const application = toApplication(machine)
  const { server, member } = await startMember(toServerOptions(options), { application })
  return new RunningReplica(member, server)
}

function toServerOptions(options: ReplicaOptions): ServerOptions {
  checkOptionTypes(options, REPLICA_OPTION_TYPES)
  const { name, initialCluster } = options
  if (name === undefined || initialCluster === undefined)
    throw new ConfigError(
      "`name` and `initialCluster` are required, such as 'a' and { a: ['http://127.0.0.1:7001'] }",
    )
  const peerUrls = checkInitialCluster(resolveConfig({ name, initialCluster }))
  return {
    ...options,
    initialClusterToken: options.initialClusterToken ?? 'conclave-raft',
    initialAdvertisePeerUrls: peerUrls,
    listenPeerUrls: options.listenPeerUrls ?? peerUrls,
    listenClientUrls: [],
    // Published client URLs show that a member has run, so that it cannot return without its data.
    advertiseClientUrls: peerUrls,
    quotaBackendBytes: -1,
  }
}
