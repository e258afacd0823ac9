/**
 * The configuration of a member. The options correspond to etcd's flags. Error messages match
 * etcd's where etcd has the same check.
 */

import { recognizeCopies } from '../../client/copies.js'
import { ConclaveError } from '../../client/errors.js'
import { parseDurationMs } from './go-values.js'
import * as limits from './limits.js'
import {
  CAPPED_OPTIONS,
  type MemberOperationOptions,
  OPERATION_DEFAULTS,
} from './operation-options.js'
import type { MemberTlsOptions } from './tls-options.js'
import { InvalidUrlError, isIpAddress, type MemberUrl, parseMemberUrl, withoutTls } from './urls.js'

/** The peer URLs of all members, by name. */
export type InitialCluster = Readonly<Record<string, readonly string[]>>

/** A member that is looking for the other members of its cluster. */
export interface DiscoveringMember {
  readonly name: string
  readonly peerUrls: readonly string[]
  /** Whether `initialClusterState` is `existing`. */
  readonly isJoining: boolean
  readonly log: Record<
    'debug' | 'info' | 'warn' | 'error',
    (message: string, fields?: Record<string, unknown>) => void
  >
}

/** Options for a member. All have defaults. */
export interface MemberOptions extends MemberTlsOptions, MemberOperationOptions {
  /** Name of the member, which must be a key in `initialCluster`. Default `default`. */
  readonly name?: string
  /** Data directory. Default `<name>.conclave`. */
  readonly dataDir?: string
  /**
   * URLs on which to accept clients. Default `http://localhost:2379`. If the list is empty, only
   * clients in the same process can connect.
   */
  readonly listenClientUrls?: readonly string[]
  /** URLs that clients connect to. Required if `listenClientUrls` is set. */
  readonly advertiseClientUrls?: readonly string[]
  /** URLs on which to accept other members. Default `http://localhost:2380`. */
  readonly listenPeerUrls?: readonly string[]
  /**
   * URLs that other members connect to. Has no effect if the member already has data. Default
   * `http://localhost:2380`.
   */
  readonly initialAdvertisePeerUrls?: readonly string[]
  /**
   * Peer URLs of all members by name. Has no effect if the member already has data. Default: only
   * this member.
   */
  readonly initialCluster?: InitialCluster
  /**
   * Finds the members, in place of `initialCluster`. Must return the same peer URLs on all of them.
   * Not called if the member already has data. If it rejects, the start fails. Default: none.
   */
  readonly discoverCluster?: (member: DiscoveringMember) => Promise<InitialCluster>
  /**
   * Distinguishes clusters with the same URLs. Has no effect if the member already has data.
   * Default `etcd-cluster`.
   */
  readonly initialClusterToken?: string
  /**
   * `new` creates a cluster, `existing` joins one. Has no effect if the member already has data.
   * Default `new`.
   */
  readonly initialClusterState?: 'new' | 'existing'
  /** Milliseconds between heartbeats. Default 100. */
  readonly heartbeatIntervalMs?: number
  /**
   * Milliseconds without a leader before an election. At least 5 heartbeats, at most 50,000.
   * Default 1000.
   */
  readonly electionTimeoutMs?: number
  /** Number of applied entries between log compactions. Default 10,000. */
  readonly snapshotCount?: number
  /**
   * Number of entries kept after a compaction, so that slow members do not need a snapshot. Default
   * 5,000.
   */
  readonly snapshotCatchupEntries?: number
  /**
   * Database size in bytes at which writes are rejected. 0 (default) means 2 GiB, a negative value
   * means no limit.
   */
  readonly quotaBackendBytes?: number
  /** Maximum number of operations in one branch of a transaction. Default 128. */
  readonly maxTxnOps?: number
  /** Maximum request size in bytes, up to 128 MiB. Default 1.5 MiB. */
  readonly maxRequestBytes?: number
  /** Whether a candidate asks for votes before it raises the term. Default true. */
  readonly preVote?: boolean
  /**
   * Whether to reject membership changes that would leave the cluster without a healthy majority.
   * Default true.
   */
  readonly strictReconfigCheck?: boolean
  /** Maximum number of learners in the cluster. Default 1. */
  readonly maxLearners?: number
  /** Milliseconds between progress notifications for an idle watch. Default 600,000. */
  readonly watchProgressNotifyIntervalMs?: number
  /** Whether to measure `autoCompactionRetention` in time or revisions. Default `periodic`. */
  readonly autoCompactionMode?: 'periodic' | 'revision'
  /**
   * History kept by automatic compaction: with `periodic`, a duration (`'5m'`, `'1h30m'`) or a
   * number of hours; with `revision`, a number of revisions. Default `'0'`: no automatic
   * compaction.
   */
  readonly autoCompactionRetention?: string | number
  /**
   * Type of the users' tokens and its options, as for etcd's `--auth-token`: `simple` (default) or
   * `jwt,sign-method=…,priv-key=…`.
   */
  readonly authToken?: string
  /**
   * Milliseconds without use after which a user's token expires. 0 means the default, 300,000.
   */
  readonly authTokenTtlMs?: number
  /** Cost of password hashes, 4 to 31: each increment doubles the time of a login. Default 10. */
  readonly bcryptCost?: number
  /**
   * Whether to share the ports with other processes (SO_REUSEPORT), so that a new server can start
   * before the old one has exited. Needs Node.js 22.12 or newer. Default false.
   */
  readonly socketReusePort?: boolean
}

/** A complete, valid configuration. See {@link MemberOptions} for units and defaults. */
export interface MemberConfig extends Required<MemberOperationOptions> {
  readonly name: string
  readonly dataDir: string
  readonly listenClientUrls: readonly string[]
  readonly advertiseClientUrls: readonly string[]
  readonly listenPeerUrls: readonly string[]
  readonly initialAdvertisePeerUrls: readonly string[]
  /** Whether `initialAdvertisePeerUrls` was set in the options. */
  readonly hasExplicitPeerUrls: boolean
  readonly initialCluster: InitialCluster
  readonly discoverCluster?: MemberOptions['discoverCluster']
  readonly initialClusterToken: string
  readonly initialClusterState: 'new' | 'existing'
  /** Also the length of a raft tick. */
  readonly heartbeatIntervalMs: number
  readonly electionTimeoutMs: number
  readonly snapshotCount: number
  readonly snapshotCatchupEntries: number
  readonly quotaBackendBytes: number
  readonly maxTxnOps: number
  readonly maxRequestBytes: number
  readonly preVote: boolean
  readonly strictReconfigCheck: boolean
  readonly maxLearners: number
  readonly watchProgressNotifyIntervalMs: number
  readonly autoCompactionMode: 'periodic' | 'revision'
  /** Milliseconds of history to keep; 0 if off or in mode `revision`. */
  readonly autoCompactionRetentionMs: number
  /** Revisions to keep; 0 if off or in mode `periodic`. */
  readonly autoCompactionRetentionRevisions: number
  readonly authToken: string
  readonly authTokenTtlMs: number
  readonly bcryptCost: number
  readonly socketReusePort: boolean
}

/**
 * The configuration is invalid. The message says what to change. Option names in it are in
 * backticks; `conclave server` replaces them with the names of its flags.
 */
export class ConfigError extends ConclaveError {
  override readonly name = 'ConfigError'
  declare readonly code: 'CONFIG_INVALID'

  constructor(message: string, options?: ErrorOptions) {
    super('CONFIG_INVALID', message, options)
  }
}
recognizeCopies({ ConfigError })

const ELECTION_TIMEOUT_MS_MAX = 50_000
const HEARTBEATS_PER_ELECTION_MIN = 5

/** Adds the defaults and validates all options. @throws {ConfigError} */
export function resolveConfig(options: MemberOptions = {}): MemberConfig {
  const name = options.name ?? 'default'
  const initialAdvertisePeerUrls = options.initialAdvertisePeerUrls ?? ['http://localhost:2380']
  const listenClientUrls = options.listenClientUrls ?? ['http://localhost:2379']
  if (options.listenClientUrls?.length && options.advertiseClientUrls === undefined)
    throw new ConfigError(
      '`advertiseClientUrls` is required when `listenClientUrls` is set explicitly',
    )
  const operation = { ...withDefaults(OPERATION_DEFAULTS, options) }
  for (const option of CAPPED_OPTIONS)
    operation[option] = Math.min(operation[option], OPERATION_DEFAULTS[option])
  const config: MemberConfig = {
    ...operation,
    name,
    dataDir: options.dataDir ?? `${name}.conclave`,
    listenClientUrls,
    advertiseClientUrls: options.advertiseClientUrls ?? ['http://localhost:2379'],
    listenPeerUrls: options.listenPeerUrls ?? ['http://localhost:2380'],
    initialAdvertisePeerUrls,
    hasExplicitPeerUrls: options.initialAdvertisePeerUrls !== undefined,
    initialCluster: options.initialCluster ?? { [name]: initialAdvertisePeerUrls },
    discoverCluster: options.discoverCluster,
    initialClusterToken: options.initialClusterToken ?? 'etcd-cluster',
    initialClusterState: options.initialClusterState ?? 'new',
    heartbeatIntervalMs: options.heartbeatIntervalMs ?? 100,
    electionTimeoutMs: options.electionTimeoutMs ?? 1000,
    snapshotCount: options.snapshotCount ?? limits.SNAPSHOT_COUNT_DEFAULT,
    snapshotCatchupEntries: options.snapshotCatchupEntries ?? limits.CATCH_UP_ENTRIES,
    quotaBackendBytes: options.quotaBackendBytes ?? 0,
    maxTxnOps: options.maxTxnOps ?? limits.TXN_OPS_MAX,
    maxRequestBytes: options.maxRequestBytes ?? limits.REQUEST_BYTES_MAX_DEFAULT,
    preVote: options.preVote ?? true,
    strictReconfigCheck: options.strictReconfigCheck ?? true,
    maxLearners: options.maxLearners ?? limits.LEARNERS_MAX,
    watchProgressNotifyIntervalMs: options.watchProgressNotifyIntervalMs ?? 600_000,
    ...resolveAutoCompaction(options),
    authToken: options.authToken ?? 'simple',
    authTokenTtlMs: options.authTokenTtlMs || limits.TOKEN_TTL_MS_DEFAULT,
    bcryptCost: options.bcryptCost ?? limits.BCRYPT_COST_DEFAULT,
    socketReusePort: options.socketReusePort ?? false,
  }
  const { initialClusterState: state } = config
  if (state !== 'new' && state !== 'existing')
    throw new ConfigError(`\`initialClusterState\` must be new or existing, not '${state}'`)
  if (config.metrics !== 'basic' && config.metrics !== 'extensive')
    throw new ConfigError(`\`metrics\` must be basic or extensive, not '${config.metrics}'`)
  checkNumbers(config)
  checkDurations(config)
  checkTimeouts(config)
  checkUrls(config)
  return config
}

/** Returns the options that `defaults` names, with the default for each that is undefined. */
function withDefaults<T extends object>(defaults: T, options: Partial<NoInfer<T>>): T {
  const names = Object.keys(defaults) as (keyof T)[]
  return Object.fromEntries(names.map((name) => [name, options[name] ?? defaults[name]])) as T
}

const HOUR_MS = 3_600_000
const NANOSECONDS_PER_MS = 1e6
/** Longest duration that Go can represent, about 292 years. */
const RETENTION_MS_MAX = 2 ** 63 / NANOSECONDS_PER_MS

/** Parses the retention as etcd does: first as a number, then as a duration. */
function resolveAutoCompaction({
  autoCompactionMode: mode = 'periodic',
  autoCompactionRetention: retention = '0',
}: MemberOptions): Pick<
  MemberConfig,
  'autoCompactionMode' | 'autoCompactionRetentionMs' | 'autoCompactionRetentionRevisions'
> {
  if (mode !== 'periodic' && mode !== 'revision')
    throw new ConfigError(`\`autoCompactionMode\` must be periodic or revision, not '${mode}'`)
  const text = String(retention) || '0'
  const isPlain = /^\+?\d+$/.test(text)
  let ms = Number(text) * HOUR_MS
  if (!isPlain)
    try {
      ms = parseDurationMs(text)
    } catch {
      ms = Number.NaN
    }
  // In mode `revision`, etcd takes the nanoseconds of a duration as the number of revisions to
  // keep, and therefore never compacts anything. Reject durations instead.
  const isMisplacedDuration = mode === 'revision' && !isPlain && ms !== 0
  if (isMisplacedDuration || !(ms >= 0 && ms < RETENTION_MS_MAX)) {
    const accepted =
      mode === 'periodic' ? 'a duration such as 5m, or a number of hours' : 'a number of revisions'
    throw new ConfigError(`\`autoCompactionRetention\` must be ${accepted}, not '${text}'`)
  }
  if (mode === 'periodic')
    return {
      autoCompactionMode: mode,
      autoCompactionRetentionMs: Math.ceil(ms),
      autoCompactionRetentionRevisions: 0,
    }
  return {
    autoCompactionMode: mode,
    autoCompactionRetentionMs: 0,
    autoCompactionRetentionRevisions: isPlain ? Math.min(Number(text), Number.MAX_SAFE_INTEGER) : 0,
  }
}

function checkNumbers(config: MemberConfig): void {
  for (const option of [
    'heartbeatIntervalMs',
    'electionTimeoutMs',
    'snapshotCount',
    'backendBatchLimit',
    'maxConcurrentStreams',
    'maxTxnOps',
    'maxRequestBytes',
    'watchProgressNotifyIntervalMs',
    'authTokenTtlMs',
  ] as const)
    assertInteger(option, config[option], 1)
  if (config.maxRequestBytes > limits.REQUEST_BYTES_LIMIT)
    throw new ConfigError(
      `\`maxRequestBytes\` must be at most ${limits.REQUEST_BYTES_LIMIT} (128 MiB), not ${config.maxRequestBytes}: every member must be able to store the requests that others accept`,
    )
  assertInteger('maxLearners', config.maxLearners, 0)
  assertInteger('snapshotCatchupEntries', config.snapshotCatchupEntries, 0)
  assertInteger('bootstrapDefragThresholdMegabytes', config.bootstrapDefragThresholdMegabytes, 0)
  assertInteger('bcryptCost', config.bcryptCost, 0)
  if (config.bcryptCost < limits.BCRYPT_COST_MIN || config.bcryptCost > limits.BCRYPT_COST_MAX)
    throw new ConfigError(
      `\`bcryptCost\` must be between ${limits.BCRYPT_COST_MIN} and ${limits.BCRYPT_COST_MAX}, not ${config.bcryptCost}`,
    )
  assertInteger('quotaBackendBytes', config.quotaBackendBytes, Number.NEGATIVE_INFINITY)
}

function assertInteger(option: keyof MemberOptions, value: number, min: number): void {
  if (Number.isSafeInteger(value) && value >= min) return
  const bound = min === 1 ? ' above 0' : min === 0 ? ' of 0 or more' : ''
  throw new ConfigError(`\`${option}\` must be a whole number${bound}, not ${value}`)
}

function checkDurations(config: MemberConfig): void {
  if (config.compactHashCheckTimeMs <= 0)
    throw new ConfigError(
      `\`compactHashCheckTimeMs\` must be >0 (set to ${config.compactHashCheckTimeMs / 1000}s)`,
    )
  for (const [option, value] of Object.entries(config))
    if (option.endsWith('Ms') && !(Number.isFinite(value) && value >= 0))
      throw new ConfigError(`\`${option}\` must be 0 or more milliseconds, not ${value}`)
}

function checkTimeouts(config: MemberConfig): void {
  const { electionTimeoutMs: election, heartbeatIntervalMs: heartbeat } = config
  if (election < HEARTBEATS_PER_ELECTION_MIN * heartbeat)
    throw new ConfigError(
      `\`electionTimeoutMs\`[${election}ms] should be at least as 5 times as \`heartbeatIntervalMs\`[${heartbeat}ms]`,
    )
  if (election > ELECTION_TIMEOUT_MS_MAX)
    throw new ConfigError(
      `\`electionTimeoutMs\`[${election}ms] is too long, and should be set less than ${ELECTION_TIMEOUT_MS_MAX}ms`,
    )
}

function checkUrls(config: MemberConfig): void {
  for (const url of config.listenClientUrls) checkListenUrl('listenClientUrls', url)
  for (const url of config.listenPeerUrls) checkListenUrl('listenPeerUrls', url)
  for (const url of config.listenClientHttpUrls) checkListenUrl('listenClientHttpUrls', url)
  for (const url of config.listenMetricsUrls) checkListenUrl('listenMetricsUrls', url)
  for (const url of config.advertiseClientUrls) checkUrl('advertiseClientUrls', url)
  for (const url of config.initialAdvertisePeerUrls) checkUrl('initialAdvertisePeerUrls', url)
  const grpcUrls = config.listenClientUrls.map(withoutTls).filter((url) => !/:0\/?$/.test(url))
  const shared = config.listenClientHttpUrls.find((url) => grpcUrls.includes(withoutTls(url)))
  if (shared !== undefined)
    throw new ConfigError(
      `cannot bind both \`listenClientUrls\` and \`listenClientHttpUrls\` on the same url ${shared}`,
    )
  const metricsUrl = config.listenMetricsUrls.find((url) => grpcUrls.includes(withoutTls(url)))
  if (metricsUrl !== undefined && !config.socketReusePort)
    throw new ConfigError(
      `cannot bind both \`listenClientUrls\` and \`listenMetricsUrls\` on the same url ${metricsUrl}: choose another port for the metrics`,
    )
  if (config.initialAdvertisePeerUrls.length === 0)
    throw new ConfigError('`initialAdvertisePeerUrls` must have at least one URL')
}

function checkUrl(option: keyof MemberOptions, text: string): MemberUrl {
  try {
    return parseMemberUrl(text)
  } catch (error) {
    if (error instanceof InvalidUrlError) throw new ConfigError(`\`${option}\`: ${error.message}`)
    throw error
  }
}

function checkListenUrl(option: keyof MemberOptions, text: string): void {
  const url = checkUrl(option, text)
  if ('host' in url && url.host !== 'localhost' && !isIpAddress(url.host))
    throw new ConfigError(`\`${option}\`: expected IP in URL for binding (${text})`)
}

/**
 * Checks that `initialCluster` includes this member and that no URL belongs to two members. Needed
 * only on the first start.
 *
 * @returns this member's peer URLs in `initialCluster`.
 * @throws {ConfigError}
 */
export function checkInitialCluster({ name, initialCluster }: MemberConfig): readonly string[] {
  const owner = new Map<string, string>()
  for (const [member, urls] of Object.entries(initialCluster))
    for (const url of urls) {
      if (url === '' || member === '')
        throw new ConfigError(`\`initialCluster\`: expected name=URL, not "${member || `=${url}`}"`)
      checkUrl('initialCluster', url)
      if (owner.has(url))
        throw new ConfigError(
          `\`initialCluster\`: ${url} belongs to both ${owner.get(url)} and ${member}; each member needs its own peer URLs`,
        )
      owner.set(url, member)
    }
  if (name === '') throw new ConfigError('`name` must not be empty')
  const peerUrls = Object.hasOwn(initialCluster, name) ? initialCluster[name]! : []
  if (peerUrls.length === 0)
    throw new ConfigError(
      `couldn't find local name "${name}" in the initial cluster configuration: \`initialCluster\` must contain ${name}=<peer URL of this member>, not only "${formatInitialCluster(initialCluster)}"`,
    )
  return peerUrls
}

/**
 * Parses `a=http://h:1,a=http://h:2,b=http://h:3`. Accepts any text, as etcd does; {@link
 * checkInitialCluster} reports errors when the member needs the value.
 */
export function parseInitialCluster(text: string): Record<string, string[]> {
  const cluster: Record<string, string[]> = Object.create(null)
  for (const part of text.split(',')) {
    const trimmed = part.trim()
    if (trimmed === '') continue
    const separator = trimmed.indexOf('=')
    const name = separator < 0 ? trimmed : trimmed.slice(0, separator).trim()
    const url = separator < 0 ? '' : trimmed.slice(separator + 1).trim()
    cluster[name] = [...(cluster[name] ?? []), url]
  }
  return cluster
}

/** Formats an initial cluster as the value of `--initial-cluster`. */
export function formatInitialCluster(cluster: InitialCluster): string {
  return Object.entries(cluster)
    .flatMap(([name, urls]) => urls.map((url) => `${name}=${url}`))
    .join(',')
}
