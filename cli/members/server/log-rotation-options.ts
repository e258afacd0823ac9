/** Reads `--enable-log-rotation` and `--log-rotation-config-json`. */

import { quoteForMessage } from '../../../server/config/go-values.js'
import type { AllOptions } from '../../../server/config/options.js'
import type { LogRotation } from '../../../server/host/log/rotating-file.js'
import { CommandLineError } from './flag-reader.js'

const DEFAULTS = { maxsize: 100, maxage: 0, maxbackups: 0, localtime: false, compress: false }
const DAY_MS = 86_400_000

/** Returns undefined if rotation is off. @throws {CommandLineError} */
export function readLogRotation(
  flags: AllOptions,
  outputs: readonly string[],
  warnings: string[],
): LogRotation | undefined {
  if (!flags.enableLogRotation) return undefined
  if (outputs.filter((output) => output !== 'stderr' && output !== 'stdout').length !== 1)
    throw new CommandLineError(
      '--log-outputs requires a single file path when --log-rotate-config-json is defined',
      1,
    )
  const settings = readSettings(flags.logRotationConfigJson, warnings)
  return {
    fileBytesMax: (settings.maxsize || DEFAULTS.maxsize) * 2 ** 20,
    backupAgeMsMax: settings.maxage * DAY_MS || Infinity,
    backupsMax: settings.maxbackups || Infinity,
    localTime: settings.localtime,
    compress: settings.compress,
  }
}

function readSettings(json: string, warnings: string[]): typeof DEFAULTS {
  const settings = { ...DEFAULTS }
  for (const [key, value] of Object.entries(parseObject(json))) {
    const name = key.toLowerCase()
    if (!Object.hasOwn(DEFAULTS, name)) {
      warnings.push(`--log-rotation-config-json: unrecognized key ${quoteForMessage(key)}`)
      continue
    }
    const isSwitch = name === 'localtime' || name === 'compress'
    const isValid = isSwitch
      ? typeof value === 'boolean'
      : Number.isSafeInteger(value) && value >= 0
    if (!isValid)
      throw new CommandLineError(
        `invalid log rotation config: ${name} must be ${isSwitch ? 'true or false' : 'a whole number of 0 or more'}, not ${JSON.stringify(value)}`,
        1,
      )
    Object.assign(settings, { [name]: value })
  }
  return settings
}

function parseObject(text: string): object {
  try {
    const value: unknown = JSON.parse(text)
    if (typeof value === 'object' && value !== null && !Array.isArray(value)) return value
  } catch {
    // Reported below.
  }
  throw new CommandLineError(
    `improperly formatted log rotation config: --log-rotation-config-json must be an object such as {"maxsize": 100}, not ${quoteForMessage(text)}`,
    1,
  )
}
