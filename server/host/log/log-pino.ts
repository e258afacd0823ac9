/** Creates logs with pino. */

import { type DestinationStream, type Logger, multistream, pino } from 'pino'
import type { LOG_FORMATS } from '../../config/options.js'
import { toServerError } from '../server-error.js'
import type { AdjustableLog, LogLevel } from './log-level.js'
import { type LogRotation, RotatingFile } from './rotating-file.js'

export type { LogLevel } from './log-level.js'

/** One of {@link LOG_FORMATS}. */
export type LogFormat = (typeof LOG_FORMATS)[number]

/** Options for {@link createLog}. */
export interface LogOptions {
  /** Default `json`. */
  readonly format?: LogFormat | undefined
  /** `stderr`, `stdout` or paths of files to append to. Default `stderr`. */
  readonly outputs?: readonly string[] | undefined
  /** Rotation of the outputs that are files. Default: none. */
  readonly rotation?: LogRotation | undefined
}

/**
 * Creates a log for messages at this level and above. Lines are written synchronously, so a crash
 * loses none. Lines that cannot be written are dropped.
 *
 * @throws {ConclaveError} `CONFIG_INVALID`, or the system's code if an output cannot be opened.
 */
export function createLog(level: LogLevel = 'info', options: LogOptions = {}): AdjustableLog {
  try {
    return toLog(createLogger(level, options))
  } catch (error) {
    throw toServerError(error, 'CONFIG_INVALID')
  }
}

function createLogger(level: LogLevel, options: LogOptions): Logger {
  const { format = 'json', outputs = ['stderr'] } = options
  const pinoOptions = {
    level: toPinoLevel(level),
    base: null,
    timestamp: formatTime,
    formatters: { level: (label: string) => ({ level: label }) },
  }
  const streams = outputs.map((output) => {
    const stream = open(output, options.rotation)
    return { level: 'trace' as const, stream: format === 'json' ? stream : formatAsColumns(stream) }
  })
  const [first] = streams
  return pino(pinoOptions, streams.length === 1 ? first!.stream : multistream(streams))
}

/** Writes the time as pino's `time` and as etcd's `ts`. */
function formatTime(): string {
  const time = new Date().toISOString()
  return `,"time":"${time}","ts":"${time}"`
}

const DESCRIPTORS: ReadonlyMap<string, number> = new Map([
  ['stdout', 1],
  ['stderr', 2],
])

function open(output: string, rotation: LogRotation | undefined): DestinationStream {
  if (rotation !== undefined && !DESCRIPTORS.has(output)) return new RotatingFile(output, rotation)
  const stream = pino.destination({ dest: DESCRIPTORS.get(output) ?? output, sync: true })
  stream.on('error', () => {})
  return stream
}

/** Converts JSON lines to columns: time, level, message, and other fields as JSON. */
function formatAsColumns(stream: DestinationStream): DestinationStream {
  return {
    write: (line) => {
      const { time, ts, level, msg, ...fields } = JSON.parse(line) as Record<string, unknown>
      const columns = [time, level, msg]
      if (Object.keys(fields).length > 0) columns.push(JSON.stringify(fields))
      stream.write(`${columns.join('\t')}\n`)
    },
  }
}

function toPinoLevel(level: LogLevel): string {
  return level === 'panic' ? 'fatal' : level
}

/** @param root the logger from which `logger` inherits its level. */
function toLog(logger: Logger, root = logger): AdjustableLog {
  return {
    debug: (message, fields) => logger.debug(fields ?? {}, message),
    info: (message, fields) => logger.info(fields ?? {}, message),
    warn: (message, fields) => logger.warn(fields ?? {}, message),
    error: (message, fields) => logger.error(fields ?? {}, message),
    child: (fields) => toLog(logger.child(fields), root),
    setLevel: (level) => {
      try {
        root.level = toPinoLevel(level)
      } catch (error) {
        throw toServerError(error, 'invalid-argument')
      }
    },
  }
}
