/**
 * Reads server flags from the command line, the way Go's flag package does, then from the
 * environment.
 */

import { readGoBoolean } from '../../../client/options/go-values.js'
import { ConfigError } from '../../../server/config/config.js'
import { quoteForMessage } from '../../../server/config/go-values.js'
import { type FlagKind, findProblem, type Option } from '../../../server/config/option-kinds.js'
import { type AllOptions, OPTIONS } from '../../../server/config/options.js'
import { readGoFlags } from '../../core/flags/go-flags.js'
import {
  FEATURE_GATES,
  FLAGS_WITHOUT_EFFECT,
  FORMER_GATE_FLAGS,
  GATES_WITHOUT_EFFECT,
  OLD_FLAGS,
  REJECTED_FLAGS,
} from './etcd-flags.js'
import { type FlagValue, FlagValueError, parseFlagValue } from './flag-kinds.js'
import { SERVER_FLAGS, toFlagName } from './server-flags.js'

/** The command line or environment is invalid. The message names the flag or variable. */
export class CommandLineError extends ConfigError {
  /**
   * etcd's exit code: 2 if a flag cannot be parsed; 1 for invalid environment variables, words that
   * are not flags, and values that are rejected after parsing.
   */
  readonly exitCode: 1 | 2

  constructor(message: string, exitCode: 1 | 2 = 2) {
    super(message)
    this.exitCode = exitCode
  }
}

/** A flag that the command line may contain. */
export interface KnownFlag {
  /** Current name, which may differ from the one in older versions of etcd. */
  readonly name: string
  readonly kind: FlagKind
  /** Feature gate that replaced the flag. */
  readonly gate?: string
  /** Why the flag has no effect. */
  readonly reason?: string
  /** What to do instead, if the flag must be false or empty. */
  readonly remedy?: string
}

const EXPERIMENTAL_PREFIX = 'experimental-'
const GATE_NAMES = Object.keys({ ...FEATURE_GATES, ...GATES_WITHOUT_EFFECT }).sort()

/** Collects the values of flags. The command line takes precedence over the environment. */
export class FlagReader {
  /** Messages for the log. */
  readonly warnings: string[] = []
  readonly #values = new Map<string, FlagValue>()
  readonly #gates = new Map<string, boolean>()

  /** Returns whether a feature gate is on, or undefined if it is not set. */
  getGate(name: string): boolean | undefined {
    return this.#gates.get(name)
  }

  /** Returns the value that a flag or gate gives an option, or undefined for the default. */
  readOption(name: keyof AllOptions): unknown {
    const option: Option = OPTIONS[name]
    if (option.gate !== undefined) return this.getGate(option.gate) ?? this.getGate('AllAlpha')
    const flag = toFlagName(name)
    const given = this.#values.get(flag)
    if (given === undefined) return undefined
    const isEmpty = Array.isArray(given) ? given.length === 0 : !given
    if (option.emptyIsDefault ? isEmpty : option.isCapped && Number(given) <= 0) return undefined
    const value = option.fromFlag ? option.fromFlag(given as never) : given
    if (option.isCapped && Number(value) > Number(option.default))
      this.warnings.push(`--${flag} can only be lowered: using ${option.defaultText}`)
    const problem = option.invalidIsDefault && findProblem(option, value)
    if (problem === undefined) return value
    this.warnings.push(`--${flag} ${problem}: using ${option.default}`)
    return undefined
  }

  /** Reads a command line, up to a flag that asks for help. @throws {CommandLineError} */
  readArguments(args: readonly string[]): { readonly asksFor?: 'help' | 'version' } {
    const words = args
      .map(stripInvisibleCharacters)
      .filter((word, i) => word !== '' || args[i] === '')
    let previous: string | undefined
    for (const argument of readGoFlags(words, (name) => findFlag(name)?.kind === 'bool')) {
      if (argument.type === 'help') return { asksFor: 'help' }
      if (argument.type === 'word') throw createNotAFlagError(argument.word, previous)
      if (!('name' in argument))
        throw new CommandLineError(`bad flag syntax: ${quoteForMessage(argument.word)}`)
      const { type, name, value } = argument
      const known = findFlag(name)
      if (known === undefined)
        throw new CommandLineError(
          `unknown flag: --${quoteForMessage(name).slice(1, -1)} (see 'conclave server --help')`,
        )
      if (value === undefined) throw new CommandLineError(`--${name} needs a value`)
      this.set(known, `--${name}`, value, 2)
      previous = type === 'switch' ? name : undefined
    }
    return this.#values.get('version') === true ? { asksFor: 'version' } : {}
  }

  /**
   * Reads `ETCD_` variables for flags that the command line does not set. If there is a
   * configuration file, only warns about the flags and variables that it replaces.
   *
   * @throws {CommandLineError}
   */
  readEnvironment(environment: Readonly<Record<string, string | undefined>>): void {
    const variables = new Map<string, string>()
    for (const [key, value] of Object.entries(environment)) {
      const variable = stripInvisibleCharacters(key)
      if (value && variable.startsWith('ETCD_'))
        variables.set(variable, stripInvisibleCharacters(value))
    }
    const configFile =
      (this.#values.get('config-file') as string | undefined) ||
      stripQuotes(variables.get('ETCD_CONFIG_FILE') ?? '')
    if (configFile === '') this.#readVariables(variables)
    else this.#replaceWithConfigFile(configFile, [...variables.keys()])
  }

  #replaceWithConfigFile(path: string, variables: readonly string[]): void {
    const flags = [...this.#values.keys()].map((name) => `--${name}`)
    const ignored = [...flags, ...variables].filter(
      (name) => name !== '--config-file' && name !== 'ETCD_CONFIG_FILE',
    )
    if (ignored.length > 0)
      this.warnings.push(`ignored because there is a configuration file: ${ignored.join(', ')}`)
    this.#gates.clear()
    this.#values.clear()
    this.#values.set('config-file', path)
  }

  #readVariables(variables: ReadonlyMap<string, string>): void {
    const onCommandLine = new Set(this.#values.keys())
    const unknown: string[] = []
    for (const [variable, value] of variables) {
      const name = variable.slice('ETCD_'.length).toLowerCase().replaceAll('_', '-')
      const known = name === 'version' ? undefined : findFlag(name)
      if (known === undefined) unknown.push(variable)
      else if (onCommandLine.has(known.name))
        this.warnings.push(`${variable} has no effect, because --${known.name} is set`)
      else this.set(known, variable, value, 1)
    }
    if (unknown.length > 0)
      this.warnings.push(`unrecognized environment variables: ${unknown.sort().join(', ')}`)
  }

  /**
   * Parses and stores the value of a flag.
   *
   * @param source the flag, variable or key, as the user wrote it.
   * @throws {CommandLineError} with `exitCode`.
   */
  set(known: KnownFlag, source: string, text: string, exitCode: 1 | 2): void {
    const { name, kind, gate, reason, remedy } = known
    const bare = SERVER_FLAGS[name]?.isSecret ? text : stripQuotes(text)
    if (bare !== text)
      this.warnings.push(`ignored the quotation marks around the value of ${source}`)
    try {
      const value = parseFlagValue(kind, bare)
      if (gate !== undefined) this.#setGate(gate, value === true)
      else if (name === 'feature-gates') this.#setGates(bare)
      else if (reason !== undefined) this.warnings.push(`${source} has no effect: ${reason}`)
      else if (remedy !== undefined && value)
        throw new FlagValueError(`is not supported: ${remedy}`)
      this.#values.set(name, value)
    } catch (error) {
      if (!(error instanceof FlagValueError)) throw error
      const flag = source.startsWith('ETCD_') ? `${source}: --${name}` : source
      throw new CommandLineError(`${flag} ${error.message}`, exitCode)
    }
  }

  /** Reads a list such as `Name=true,Other=false`. */
  #setGates(text: string): void {
    for (const item of text.split(',').map((each) => each.trim())) {
      if (item === '') continue
      const [name = '', value] = item.split('=').map((each) => each.trim())
      if (value === undefined || !GATE_NAMES.includes(name))
        throw new FlagValueError(
          `must be a list such as InitialCorruptCheck=true, not ${quoteForMessage(item)}; the gates are ${GATE_NAMES.join(', ')}`,
        )
      this.#setGate(name, parseFlagValue('bool', value) === true)
    }
  }

  #setGate(name: string, isOn: boolean): void {
    this.#gates.set(name, isOn)
    const reason = GATES_WITHOUT_EFFECT[name]
    if (reason !== undefined) this.warnings.push(`feature gate ${name} has no effect: ${reason}`)
  }
}

/** Finds a flag by its current or former name, without dashes in front. */
export function findFlag(name: string): KnownFlag | undefined {
  if (Object.hasOwn(SERVER_FLAGS, name)) return { name, kind: SERVER_FLAGS[name]!.kind }
  for (const flags of [FLAGS_WITHOUT_EFFECT, OLD_FLAGS])
    if (Object.hasOwn(flags, name)) return { name, kind: flags[name]![0], reason: flags[name]![1] }
  if (Object.hasOwn(REJECTED_FLAGS, name))
    return { name, kind: REJECTED_FLAGS[name]![0], remedy: REJECTED_FLAGS[name]![1] }
  if (name === 'version') return { name, kind: 'bool' }
  if (Object.hasOwn(FORMER_GATE_FLAGS, name))
    return { name, kind: 'bool', gate: FORMER_GATE_FLAGS[name]! }
  return name.startsWith(EXPERIMENTAL_PREFIX)
    ? findFlag(name.slice(EXPERIMENTAL_PREFIX.length))
    : undefined
}

/** Dashes that word processors substitute for hyphens. */
const LONG_DASH = /^[\u2010-\u2015\u2212]+/

function createNotAFlagError(word: string, previousSwitch: string | undefined): CommandLineError {
  let hint = ''
  if (LONG_DASH.test(word))
    hint = `: it starts with a dash instead of a hyphen; write --${word.replace(LONG_DASH, '')}`
  else if (previousSwitch !== undefined && readGoBoolean(word.toLowerCase()) !== undefined)
    hint = `: write --${previousSwitch}=${word}`
  return new CommandLineError(`${quoteForMessage(word)} is not a valid flag${hint}`, 1)
}

/** Carriage returns, no-break and zero-width spaces, and byte order marks at both ends. */
const INVISIBLE_CHARACTERS = /^[\r\u00a0\u200b\u2060\ufeff]+|[\r\n\u00a0\u200b\u2060\ufeff]+$/g

const QUOTES: readonly string[] = ['""', "''", '“”', '„“', '‘’']

/** Removes invisible characters from both ends of a text. */
function stripInvisibleCharacters(text: string): string {
  return text.replace(INVISIBLE_CHARACTERS, '')
}

/**
 * Removes the quotation marks around a value, which `docker run --env-file` passes to the process.
 */
function stripQuotes(text: string): string {
  const isQuoted = text.length >= 2 && QUOTES.includes(text[0]! + text.at(-1)!)
  return isQuoted ? text.slice(1, -1) : text
}
