/** Converts the settings in etcd's configuration file to flags. */

import { quoteForMessage } from '../../../server/config/go-values.js'
import type { FlagKind } from '../../../server/config/option-kinds.js'
import { OPTIONS } from '../../../server/config/options.js'
import { readYamlFile } from '../../core/input/yaml-file.js'
import { CommandLineError, FlagReader, findFlag } from './flag-reader.js'
import { SERVER_FLAGS } from './server-flags.js'

/** Flags by the path of their key in a section. All other keys are named like flags. */
const SECTION_KEYS: ReadonlyMap<string, string> = new Map([
  ...Object.entries(SERVER_FLAGS).flatMap(([flag, { fileKey }]) =>
    fileKey ? [[fileKey, flag] as const] : [],
  ),
  ['socket-options.reuse-address', 'socket-reuse-address'],
])

/** Reads the file of `--config-file`. @throws {CommandLineError} */
export async function readConfigFile(path: string): Promise<FlagReader> {
  const reader = new FlagReader()
  try {
    readSection(reader, await readYamlFile(path), '')
  } catch (error) {
    throw new CommandLineError(`--config-file ${path}: ${(error as Error).message}`, 1)
  }
  // etcd requires this flag only on the command line.
  const advertise = findFlag('advertise-client-urls')!
  if (reader.readOption('advertiseClientUrls') === undefined)
    reader.set(advertise, advertise.name, OPTIONS.advertiseClientUrls.default.join(), 1)
  return reader
}

function readSection(reader: FlagReader, settings: unknown, section: string): void {
  if (!(settings instanceof Map))
    throw new Error(`${section || 'the file'} must contain settings of the form "key: value"`)
  for (const [key, value] of settings) {
    if (value === null || value === '' || value.length === 0) continue
    // Like etcd, ignores the case of keys.
    const path = `${section && `${section}.`}${key}`.toLowerCase()
    const isSection = [...SECTION_KEYS.keys()].some((each) => each.startsWith(`${path}.`))
    if (isSection) readSection(reader, value, path)
    else readSetting(reader, path, value)
  }
}

function readSetting(reader: FlagReader, path: string, value: unknown): void {
  const flag =
    path === 'config-file' || path === 'version'
      ? undefined
      : findFlag(SECTION_KEYS.get(path) ?? path)
  if (flag !== undefined) reader.set(flag, path, toFlagText(path, flag.kind, value), 1)
  // Ignoring a key for TLS or discovery could admit the wrong clients, or found a separate cluster.
  else if (/transport|security|discovery|allowed/.test(path) && value !== 'false' && value !== '0')
    throw new Error(`the key ${quoteForMessage(path)} is not supported: correct or remove it`)
  else reader.warnings.push(`unrecognized key in the configuration file: ${quoteForMessage(path)}`)
}

/** Returns a value as it is written on the command line. */
function toFlagText(path: string, kind: FlagKind, value: unknown): string {
  const isList = kind === 'list' || kind === 'urls' || path === 'initial-cluster'
  if (isList && Array.isArray(value) && value.every((item) => typeof item === 'string'))
    return value.join()
  if (typeof value !== 'string')
    throw new Error(`${path} must be ${isList ? 'a list of values' : 'a single value'}`)
  if (kind === 'bool')
    return value.replace(/^(y|yes|on)$/i, 'true').replace(/^(n|no|off)$/i, 'false')
  if (kind === 'duration' && /^\d+$/.test(value)) return `${value}ns`
  // Helm writes large numbers with an exponent.
  const isInteger = kind === 'int' || kind === 'uint'
  return isInteger && /^\d+(\.\d+)?e\+?\d+$/i.test(value) ? String(Number(value)) : value
}
