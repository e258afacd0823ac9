/**
 * Parses the command line and environment of `conclave server` the way etcd does.
 *
 * Flags are written as `--name value` or `--name=value`, and switches as `--name` or
 * `--name=false`, with one or two dashes. If a flag is repeated, the last one counts. Environment
 * variables such as `ETCD_NAME` set the flags that are not on the command line.
 */

import { type MemberOptions, parseInitialCluster } from '../../config/config.js'
import { BCRYPT_COST_DEFAULT, BCRYPT_COST_MAX, BCRYPT_COST_MIN } from '../../config/limits.js'
import { CAPPED_OPTIONS, OPERATION_DEFAULTS } from '../../config/operation-options.js'
import { TLS_OPTION_TYPES } from '../../config/tls-options.js'
import { LOG_LEVELS, type LogLevel, parseLogLevel } from '../../host/log/log-level.js'
import { LOG_FORMATS, type LogFormat } from '../../host/log/log-pino.js'
import type { LogRotation } from '../../host/log/rotating-file.js'
import { readDiscoveryOptions } from './discovery/discovery-options.js'
import { quoteForMessage } from './flag-kinds.js'
import { CommandLineError, FlagReader } from './flag-reader.js'
import { readLogRotation } from './log-rotation-options.js'
import { toFlagName } from './server-flags.js'

export { CommandLineError } from './flag-reader.js'
export { SERVER_FLAGS } from './server-flags.js'

/** A parsed command line. */
export interface ServerCommand {
  readonly options: MemberOptions
  readonly logLevel: LogLevel
  readonly logFormat: LogFormat
  /** `stderr`, `stdout` or file paths. */
  readonly logOutputs: readonly string[]
  readonly logRotation: LogRotation | undefined
  /** File that replaces the flags and the environment, if it has not been read yet. */
  readonly configFile: string | undefined
  readonly storage: 'disk' | 'memory'
  readonly wantsVersion: boolean
  readonly wantsHelp: boolean
  /** Messages for the log. */
  readonly warnings: readonly string[]
}

/** Parses a command line and an environment, or the file that they name. @throws {CommandLineError} */
export async function loadServerCommand(
  args: readonly string[],
  environment: Readonly<Record<string, string | undefined>>,
): Promise<ServerCommand> {
  const command = parseServerCommand(args, environment)
  if (command.configFile === undefined) return command
  const { readConfigFile } = await import('./config-file.js')
  const reader = await readConfigFile(command.configFile)
  reader.warnings.unshift(...command.warnings)
  return toCommand(reader)
}

/** Parses a command line and an environment. @throws {CommandLineError} */
export function parseServerCommand(
  args: readonly string[],
  environment: Readonly<Record<string, string | undefined>>,
): ServerCommand {
  const reader = new FlagReader()
  const { asksFor } = reader.readArguments(args)
  if (asksFor !== undefined) return toCommand(new FlagReader(), asksFor)
  reader.readEnvironment(environment)
  return toCommand(reader)
}

function toCommand(reader: FlagReader, asksFor?: 'help' | 'version'): ServerCommand {
  if (reader.getGate('LeaseCheckpointPersist') && reader.getGate('LeaseCheckpoint') === false)
    throw new CommandLineError(
      'enabling feature gate LeaseCheckpointPersist requires enabling feature gate LeaseCheckpoint',
      1,
    )
  const logOutputs = readLogOutputs(reader)
  return {
    options: { ...readMemberOptions(reader), ...readDiscoveryOptions(reader) },
    logLevel: readLogLevel(reader),
    logFormat: readLogFormat(reader),
    logOutputs,
    logRotation: readLogRotation(reader, logOutputs),
    configFile: reader.getText('config-file'),
    storage: (reader.getFlag('storage') ?? 'disk') as 'disk' | 'memory',
    wantsVersion: asksFor === 'version',
    wantsHelp: asksFor === 'help',
    warnings: reader.warnings,
  }
}

function readMemberOptions(reader: FlagReader): MemberOptions {
  const cluster = reader.getFlag('initial-cluster') as string | undefined
  const namedLikeFlags = Object.keys({ ...TLS_OPTION_TYPES, ...OPERATION_DEFAULTS })
  const options = {
    ...Object.fromEntries(namedLikeFlags.map((name) => [name, reader.getFlag(toFlagName(name))])),
    name: reader.getFlag('name'),
    dataDir: reader.getText('data-dir'),
    listenClientUrls: reader.getUrls('listen-client-urls'),
    advertiseClientUrls: reader.getUrls('advertise-client-urls'),
    listenPeerUrls: reader.getUrls('listen-peer-urls'),
    initialAdvertisePeerUrls: reader.getUrls('initial-advertise-peer-urls'),
    initialCluster: cluster === undefined ? undefined : parseInitialCluster(cluster),
    initialClusterToken: reader.getFlag('initial-cluster-token'),
    initialClusterState: reader.getFlag('initial-cluster-state'),
    heartbeatIntervalMs: reader.getFlag('heartbeat-interval'),
    electionTimeoutMs: reader.getFlag('election-timeout'),
    snapshotCount: reader.getUnlessZero('snapshot-count'),
    snapshotCatchupEntries: reader.getUnlessZero('snapshot-catchup-entries'),
    quotaBackendBytes: reader.getFlag('quota-backend-bytes'),
    maxTxnOps: reader.getFlag('max-txn-ops'),
    maxRequestBytes: reader.getFlag('max-request-bytes'),
    preVote: reader.getFlag('pre-vote'),
    strictReconfigCheck: reader.getFlag('strict-reconfig-check'),
    maxLearners: reader.getFlag('max-learners'),
    watchProgressNotifyIntervalMs: readProgressIntervalMs(reader),
    autoCompactionMode: reader.getFlag('auto-compaction-mode'),
    autoCompactionRetention: reader.getFlag('auto-compaction-retention'),
    authToken: reader.getFlag('auth-token'),
    authTokenTtlMs: readTokenTtlMs(reader),
    bcryptCost: readBcryptCost(reader),
    socketReusePort: reader.getFlag('socket-reuse-port'),
    ...Object.fromEntries(CAPPED_OPTIONS.map((name) => [name, readCapped(reader, name)])),
    metrics: readMetrics(reader),
    warningApplyDurationMs: reader.getUnlessZero('warning-apply-duration'),
    warningUnaryRequestDurationMs: reader.getUnlessZero('warning-unary-request-duration'),
    initialCorruptCheck: reader.getGate('InitialCorruptCheck') ?? reader.getGate('AllAlpha'),
    compactHashCheck: reader.getGate('CompactHashCheck') ?? reader.getGate('AllAlpha'),
  }
  const defined = Object.entries(options).filter(([, value]) => value !== undefined)
  return Object.fromEntries(defined) as MemberOptions
}

/** Warns about a value that will be lowered. Zero or less means the default. */
function readCapped(
  reader: FlagReader,
  option: (typeof CAPPED_OPTIONS)[number],
): number | undefined {
  const flag = toFlagName(option)
  const value = reader.getUnlessZero(flag) ?? 0
  const limit = OPERATION_DEFAULTS[option]
  if (value > limit)
    reader.warnings.push(
      `--${flag} can only be lowered: using ${limit}${option.endsWith('Ms') ? 'ms' : ''}`,
    )
  return value > 0 ? value : undefined
}

/** etcd's shortest interval between progress notifications. */
const PROGRESS_INTERVAL_MS_MIN = 100

function readProgressIntervalMs(reader: FlagReader): number | undefined {
  const ms = reader.getFlag('watch-progress-notify-interval') as number | undefined
  return ms === undefined || ms <= 0
    ? undefined
    : Math.max(PROGRESS_INTERVAL_MS_MIN, Math.round(ms))
}

/** Converts seconds to milliseconds. Zero means the default, as in etcd. */
function readTokenTtlMs(reader: FlagReader): number | undefined {
  const seconds = reader.getUnlessZero('auth-token-ttl')
  return seconds && Math.min(seconds * 1000, Number.MAX_SAFE_INTEGER)
}

/** Like etcd, replaces a cost that bcrypt does not support with the default, and warns. */
function readBcryptCost(reader: FlagReader): number | undefined {
  const cost = reader.getFlag('bcrypt-cost') as number | undefined
  if (cost === undefined || (cost >= BCRYPT_COST_MIN && cost <= BCRYPT_COST_MAX)) return cost
  reader.warnings.push(
    `--bcrypt-cost must be between ${BCRYPT_COST_MIN} and ${BCRYPT_COST_MAX}, not ${cost}: using ${BCRYPT_COST_DEFAULT}`,
  )
  return undefined
}

/** Like etcd, takes any other level of detail than `extensive` as the default. */
function readMetrics(reader: FlagReader): string | undefined {
  const detail = reader.getFlag('metrics') as string | undefined
  if (detail === undefined || detail === 'basic' || detail === 'extensive') return detail
  reader.warnings.push(
    `--metrics must be basic or extensive, not ${quoteForMessage(detail)}: using basic`,
  )
  return undefined
}

function readLogLevel(reader: FlagReader): LogLevel {
  const text = (reader.getFlag('log-level') as string | undefined) ?? 'info'
  const level = parseLogLevel(text)
  if (level !== undefined) return level
  throw new CommandLineError(
    `--log-level must be one of ${LOG_LEVELS.join(', ')}, not ${quoteForMessage(text)}`,
  )
}

function readLogFormat(reader: FlagReader): LogFormat {
  const text = (reader.getFlag('log-format') as string | undefined) || 'json'
  const format = LOG_FORMATS.find((each) => each === text)
  if (format !== undefined) return format
  throw new CommandLineError(
    `--log-format must be one of ${LOG_FORMATS.join(', ')}, not ${quoteForMessage(text)}`,
    1,
  )
}

function readLogOutputs(reader: FlagReader): readonly string[] {
  const logger = reader.getFlag('logger') ?? 'zap'
  if (logger !== 'zap')
    throw new CommandLineError(`--logger must be zap, not ${quoteForMessage(`${logger}`)}`, 1)
  const outputs = [...new Set((reader.getFlag('log-outputs') as readonly string[]) ?? [])]
  if (outputs.length > 1 && outputs.includes('default'))
    throw new CommandLineError('--log-outputs: default cannot be combined with other outputs', 1)
  if (outputs.includes('')) throw new CommandLineError('--log-outputs contains an empty output', 1)
  if (outputs.length === 0) return ['stderr']
  // Discards the log, as in etcd.
  if (outputs.includes('/dev/null')) return ['/dev/null']
  // systemd sends stderr to the journal.
  return [
    ...new Set(
      outputs.map((each) => (['default', 'systemd/journal'].includes(each) ? 'stderr' : each)),
    ),
  ]
}
