/**
 * The configuration of a member. The options correspond to etcd's flags. Error messages match
 * etcd's where etcd has the same check.
 */

import { recognizeCopies } from '../../client/copies.js'
import { ConclaveError } from '../../client/errors.js'
import { DURATION_MS_MAX, parseDurationMs } from './go-values.js'
import { formatInitialCluster } from './initial-cluster.js'
import { findProblem, type Option } from './option-kinds.js'
import {
  type AllOptions,
  COMMAND_OPTIONS,
  type MemberOptions,
  OPTION_LIST,
  TLS_OPTIONS,
} from './options.js'
import { InvalidUrlError, isIpAddress, type MemberUrl, parseMemberUrl, withoutTls } from './urls.js'

export type { MemberOptions }

/** The values of a member's options, without those for TLS. */
type Settings = Omit<AllOptions, keyof typeof COMMAND_OPTIONS | keyof typeof TLS_OPTIONS>

const SETTINGS = OPTION_LIST.filter(
  ([name]) => !(name in COMMAND_OPTIONS || name in TLS_OPTIONS),
) as [keyof Settings, Option][]

/** A complete, valid configuration. */
export interface MemberConfig extends Omit<Settings, 'autoCompactionRetention'> {
  /** Whether `initialAdvertisePeerUrls` was set in the options. */
  readonly hasExplicitPeerUrls: boolean
  /** Milliseconds of history to keep; 0 if off or in mode `revision`. */
  readonly autoCompactionRetentionMs: number
  /** Revisions to keep; 0 if off or in mode `periodic`. */
  readonly autoCompactionRetentionRevisions: number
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
  if (options.listenClientUrls?.length && options.advertiseClientUrls === undefined)
    throw new ConfigError(
      '`advertiseClientUrls` is required when `listenClientUrls` is set explicitly',
    )
  const { autoCompactionRetention, ...settings } = Object.fromEntries(
    SETTINGS.map(([name, option]) => [name, resolveOption(name, option, options[name])]),
  ) as Settings
  const { name, initialAdvertisePeerUrls } = settings
  const config: MemberConfig = {
    ...settings,
    dataDir: options.dataDir ?? `${name}.conclave`,
    initialCluster: options.initialCluster ?? { [name]: initialAdvertisePeerUrls },
    hasExplicitPeerUrls: options.initialAdvertisePeerUrls !== undefined,
    ...resolveRetention(settings.autoCompactionMode, autoCompactionRetention),
  }
  checkTimeouts(config)
  checkUrls(config)
  const hasRetention =
    config.autoCompactionRetentionMs + config.autoCompactionRetentionRevisions > 0
  if (hasRetention && config.maxHistoryBytes > 0)
    throw new ConfigError(
      '`autoCompactionRetention` and `maxHistoryBytes` both decide which history is kept: set one of them to 0',
    )
  if (config.initialClusterAuth && !options.clientCertAuth)
    throw new ConfigError(
      '`initialClusterAuth` needs `clientCertAuth`: the user root has no password, and is identified by a certificate with the common name root',
    )
  return config
}

function resolveOption(name: keyof Settings, option: Option, given: unknown): unknown {
  let value =
    (option.normalize ? option.normalize(given ?? option.default) : given) ?? option.default
  if (option.isCapped) value = Math.min(value as number, option.default as number)
  const problem = findProblem(option, value)
  if (problem !== undefined) throw new ConfigError(`\`${name}\` ${problem}`)
  if (option.type === 'urls')
    for (const url of value as string[])
      (name.startsWith('listen') ? checkListenUrl : checkUrl)(name, url)
  return value
}

const HOUR_MS = 3_600_000

/** Parses the retention as etcd does: first as a number, then as a duration. */
function resolveRetention(mode: Settings['autoCompactionMode'], retention: string | number) {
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
  const isInRange = mode === 'revision' || (ms >= 0 && ms < DURATION_MS_MAX)
  if (isMisplacedDuration || !isInRange) {
    const accepted =
      mode === 'periodic' ? 'a duration such as 5m, or a number of hours' : 'a number of revisions'
    throw new ConfigError(`\`autoCompactionRetention\` must be ${accepted}, not '${text}'`)
  }
  const revisions = isPlain ? Math.min(Number(text), Number.MAX_SAFE_INTEGER) : 0
  return {
    autoCompactionRetentionMs: mode === 'periodic' ? Math.ceil(ms) : 0,
    autoCompactionRetentionRevisions: mode === 'revision' ? revisions : 0,
  }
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
