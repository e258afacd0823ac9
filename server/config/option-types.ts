/** Checks the names and types of the options that a program passes to a server or a cluster. */

import { describeValue } from '../../client/describe-value.js'
import { rejectUnknownOptions } from '../../client/options/known-names.js'
import { ConfigError } from './config.js'
import type { OptionType } from './option-kinds.js'
import { COMMAND_OPTIONS, type MemberOptions, OPTION_LIST } from './options.js'

interface Type {
  readonly description: string
  readonly matches: (value: unknown) => boolean
}

const isObject = (value: unknown): value is Record<string, unknown> =>
  typeof value === 'object' && value !== null && !Array.isArray(value)
const isStringList = (value: unknown) =>
  Array.isArray(value) && value.every((item) => typeof item === 'string')

const TYPES: Readonly<Record<OptionType, Type>> = {
  boolean: { description: 'true or false', matches: (value) => typeof value === 'boolean' },
  number: { description: 'a number', matches: (value) => typeof value === 'number' },
  string: { description: 'a string', matches: (value) => typeof value === 'string' },
  stringOrNumber: {
    description: 'a string or a number',
    matches: (value) => typeof value === 'string' || typeof value === 'number',
  },
  strings: { description: 'a list of strings', matches: isStringList },
  urls: { description: 'a list of URLs', matches: isStringList },
  initialCluster: {
    description:
      "an object with a list of URLs for each name, such as { m1: ['http://10.0.0.1:2380'] }",
    matches: (value) => isObject(value) && Object.values(value).every(isStringList),
  },
  logger: {
    description: "a logger such as createLog('info')",
    matches: (value) =>
      isObject(value) &&
      ['debug', 'info', 'warn', 'error'].every((level) => typeof value[level] === 'function'),
  },
  function: { description: 'a function', matches: (value) => typeof value === 'function' },
  network: { description: 'an InProcessNetwork', matches: isObject },
}

/** The type of each option, by name. */
export type OptionTypes<Options> = Readonly<Record<keyof Options, OptionType>>

/** Types of a member's options. */
export const MEMBER_OPTION_TYPES = Object.fromEntries(
  OPTION_LIST.filter(([name]) => !(name in COMMAND_OPTIONS)).map(([name, { type }]) => [
    name,
    type,
  ]),
) as OptionTypes<MemberOptions>

const {
  name,
  dataDir,
  listenClientUrls,
  advertiseClientUrls,
  listenPeerUrls,
  initialAdvertisePeerUrls,
  initialCluster,
  initialClusterState,
  ...shared
} = MEMBER_OPTION_TYPES

/** Types of the options that are the same for all members of a cluster. */
export const SHARED_OPTION_TYPES = shared

/**
 * Checks the names and types of options. Ignores options that are undefined.
 *
 * @throws {ConfigError} if a name is unknown or a type is wrong.
 */
export function checkOptionTypes<Options extends object>(
  options: Options,
  types: OptionTypes<Options>,
): void {
  if (!isObject(options))
    throw new ConfigError(`options must be an object, not ${describeValue(options)}`)
  const known = Object.fromEntries(Object.keys(types).map((name) => [name, true as const]))
  try {
    rejectUnknownOptions(options, known, '')
  } catch (error) {
    throw new ConfigError((error as Error).message, { cause: error })
  }
  for (const [name, value] of Object.entries(options)) {
    if (value === undefined) continue
    const { description, matches } = TYPES[types[name as keyof Options]]
    if (!matches(value))
      throw new ConfigError(`\`${name}\` must be ${description}, not ${describeValue(value)}`)
  }
}
