/** The levels of a server's log, and how to change the level at run time. */

import type { Log } from '../../../client/host/log.js'
import { LOG_LEVELS } from '../../config/options.js'

/** Lowest level that is logged: `debug`, `info`, `warn`, `error`, `panic` or `fatal`. */
export type LogLevel = (typeof LOG_LEVELS)[number]

const LEVEL_ALIASES: ReadonlyMap<string, LogLevel> = new Map([
  ['', 'info'],
  ['warning', 'warn'],
  ['dpanic', 'error'],
])

/** Parses any name that etcd accepts for a level. Returns undefined for other text. */
export function parseLogLevel(text: string): LogLevel | undefined {
  const lower = text.toLowerCase()
  return LOG_LEVELS.find((each) => each === lower) ?? LEVEL_ALIASES.get(lower)
}

/** A log whose level can change. */
export interface AdjustableLog extends Log {
  /** Sets the level of this log, of its parent and of all their children. */
  setLevel(level: LogLevel): void
}

/** Whether the level can be changed: true for the logs of `createLog` and their children. */
export function isAdjustable(log: Log): log is AdjustableLog {
  return 'setLevel' in log && typeof log.setLevel === 'function'
}
