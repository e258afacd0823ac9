/**
 * Parses the command line and environment of `conclave server` the way etcd does.
 *
 * Flags are written as `--name value` or `--name=value`, and switches as `--name` or
 * `--name=false`, with one or two dashes. If a flag is repeated, the last one counts. Environment
 * variables such as `ETCD_NAME` set the flags that are not on the command line.
 */

import { quoteForMessage } from '../../../server/config/go-values.js'
import {
  type AllOptions,
  COMMAND_OPTIONS,
  LOG_FORMATS,
  LOG_LEVELS,
  type MemberOptions,
  OPTION_LIST,
} from '../../../server/config/options.js'
import { type LogLevel, parseLogLevel } from '../../../server/host/log/log-level.js'
import type { LogFormat } from '../../../server/host/log/log-pino.js'
import type { LogRotation } from '../../../server/host/log/rotating-file.js'
import { readDiscoveryOptions } from './discovery/discovery-options.js'
import { CommandLineError, FlagReader } from './flag-reader.js'
import { readLogRotation } from './log-rotation-options.js'

export { CommandLineError } from './flag-reader.js'

/** A parsed command line. */
export interface ServerCommand {
  /** The member's options that have been set. */
  readonly options: MemberOptions
  readonly logLevel: LogLevel
  readonly logFormat: LogFormat
  /** `stderr`, `stdout` or file paths. */
  readonly logOutputs: readonly string[]
  readonly logRotation: LogRotation | undefined
  /** File that replaces the flags and the environment, if it has not been read yet. */
  readonly configFile: string | undefined
  readonly storage: 'disk' | 'memory'
  readonly idleAfterRemoval: boolean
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
  const values: Record<string, unknown> = {}
  const options: Record<string, unknown> = {}
  for (const [name, option] of OPTION_LIST) {
    const value = reader.readOption(name)
    values[name] = value ?? option.default
    if (value !== undefined && !(name in COMMAND_OPTIONS)) options[name] = value
  }
  const flags = values as AllOptions
  const logOutputs = readLogOutputs(flags)
  return {
    options: { ...options, ...readDiscoveryOptions(flags) },
    logLevel: readLogLevel(flags.logLevel),
    logFormat: readLogFormat(flags.logFormat),
    logOutputs,
    logRotation: readLogRotation(flags, logOutputs, reader.warnings),
    configFile: flags.configFile || undefined,
    storage: flags.storage,
    idleAfterRemoval: flags.idleAfterRemoval,
    wantsVersion: asksFor === 'version',
    wantsHelp: asksFor === 'help',
    warnings: reader.warnings,
  }
}

function readLogLevel(text: string): LogLevel {
  const level = parseLogLevel(text)
  if (level !== undefined) return level
  throw new CommandLineError(
    `--log-level must be one of ${LOG_LEVELS.join(', ')}, not ${quoteForMessage(text)}`,
  )
}

function readLogFormat(text: string): LogFormat {
  const format = LOG_FORMATS.find((each) => each === text)
  if (format !== undefined) return format
  throw new CommandLineError(
    `--log-format must be one of ${LOG_FORMATS.join(', ')}, not ${quoteForMessage(text)}`,
    1,
  )
}

function readLogOutputs({ logger, logOutputs }: AllOptions): readonly string[] {
  if (logger !== 'zap')
    throw new CommandLineError(`--logger must be zap, not ${quoteForMessage(logger)}`, 1)
  const outputs = [...new Set(logOutputs)]
  if (outputs.length > 1 && outputs.includes('default'))
    throw new CommandLineError('--log-outputs: default cannot be combined with other outputs', 1)
  if (outputs.includes('')) throw new CommandLineError('--log-outputs contains an empty output', 1)
  // Discards the log, as in etcd.
  if (outputs.includes('/dev/null')) return ['/dev/null']
  // systemd sends stderr to the journal.
  return [
    ...new Set(
      outputs.map((each) => (['default', 'systemd/journal'].includes(each) ? 'stderr' : each)),
    ),
  ]
}
