/**
 * Reads server flags from the command line, the way Go's flag package does, then from the
 * environment.
 */

import { ConfigError } from '../config.js'
import { stripInvisibleCharacters, stripQuotes } from './clean-value.js'
import { ETCD_FLAGS, FEATURE_GATES, FORMER_GATE_FLAGS, IGNORED_FLAGS } from './etcd-flags.js'
import {
  type FlagKind,
  type FlagValue,
  FlagValueError,
  parseFlagValue,
  quoteForMessage,
} from './flag-kinds.js'
import { SERVER_FLAGS } from './server-flags.js'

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
interface KnownFlag {
  /** Current name, which may differ from the one in older versions of etcd. */
  readonly name: string
  readonly kind: FlagKind
  /** Feature gate that replaced the flag. */
  readonly gate?: string
}

const EXPERIMENTAL_PREFIX = 'experimental-'

/** Collects the values of flags. The command line takes precedence over the environment. */
export class FlagReader {
  /** Messages for the log. */
  readonly warnings: string[] = []
  readonly #values = new Map<string, FlagValue>()

  /** Returns the value of a flag, or undefined if it is not set. */
  getFlag(name: string): FlagValue | undefined {
    return this.#values.get(name)
  }

  /** Returns a list of URLs. An empty list means the default, as in etcd. */
  getUrls(name: string): readonly string[] | undefined {
    const urls = this.#values.get(name) as readonly string[] | undefined
    return urls?.length === 0 ? undefined : urls
  }

  /** Returns the value of a numeric flag, or undefined if it is 0, which means the default. */
  getUnlessZero(name: string): number | undefined {
    return (this.#values.get(name) as number | undefined) || undefined
  }

  /** Reads a command line, up to a flag that asks for help. @throws {CommandLineError} */
  readArguments(args: readonly string[]): { readonly asksFor?: 'help' | 'version' } {
    const words = args
      .map(stripInvisibleCharacters)
      .filter((word, i) => word !== '' || args[i] === '')
    let previous: string | undefined
    while (words.length > 0) {
      const word = words.shift()!
      if (word === '--' && words.length === 0) break
      if (!word.startsWith('-') || word === '-' || word === '--')
        throw createNotAFlagError(word === '--' ? words[0]! : word, previous)
      const [, name, inline] = /^--?([^-=][^=]*)(?:=(.*))?$/s.exec(word) ?? []
      if (name === undefined)
        throw new CommandLineError(`bad flag syntax: ${quoteForMessage(word)}`)
      if (name === 'help' || name === 'h') return { asksFor: 'help' }
      const known = findFlag(name)
      if (known === undefined)
        throw new CommandLineError(
          `unknown flag: --${quoteForMessage(name).slice(1, -1)} (see 'conclave server --help')`,
        )
      // As in Go, a switch takes a value only after an equals sign.
      const isSwitch = known.kind === 'bool'
      if (inline === undefined && !isSwitch && words.length === 0)
        throw new CommandLineError(`--${name} needs a value`)
      this.#set(known, `--${name}`, inline ?? (isSwitch ? 'true' : words.shift()!), 2)
      previous = isSwitch && inline === undefined ? name : undefined
    }
    return this.getFlag('version') === true ? { asksFor: 'version' } : {}
  }

  /**
   * Reads `ETCD_` variables for flags that the command line does not set.
   *
   * @throws {CommandLineError}
   */
  readEnvironment(environment: Readonly<Record<string, string | undefined>>): void {
    const onCommandLine = new Set(this.#values.keys())
    const unknown: string[] = []
    for (const [key, value] of Object.entries(environment)) {
      const variable = stripInvisibleCharacters(key)
      if (!value || !variable.startsWith('ETCD_')) continue
      const name = variable.slice('ETCD_'.length).toLowerCase().replaceAll('_', '-')
      const known = name === 'version' ? undefined : findFlag(name)
      if (known === undefined) unknown.push(variable)
      else if (onCommandLine.has(known.name))
        this.warnings.push(`${variable} has no effect, because --${known.name} is set`)
      else this.#set(known, variable, stripInvisibleCharacters(value), 1)
    }
    if (unknown.length > 0)
      this.warnings.push(`unrecognized environment variables: ${unknown.sort().join(', ')}`)
  }

  /** @param source the flag or variable, as the user wrote it. */
  #set({ name, kind, gate }: KnownFlag, source: string, text: string, exitCode: 1 | 2): void {
    const bare = stripQuotes(text)
    if (bare !== text)
      this.warnings.push(`ignored the quotation marks around the value of ${source}`)
    try {
      const value = parseFlagValue(kind, bare)
      if (gate !== undefined) this.#setGate(source, gate, value === true)
      else if (name === 'feature-gates') this.#setGates(source, bare)
      else if (IGNORED_FLAGS.includes(name)) this.warnings.push(`${source} has no effect`)
      else rejectUnsupported(name, value, bare)
      this.#values.set(name, value)
    } catch (error) {
      if (!(error instanceof FlagValueError)) throw error
      const flag = source.startsWith('--') ? source : `${source}: --${name}`
      throw new CommandLineError(`${flag} ${error.message}`, exitCode)
    }
  }

  /** Reads a list such as `Name=true,Other=false`. */
  #setGates(source: string, text: string): void {
    for (const item of text.split(',').map((each) => each.trim())) {
      if (item === '') continue
      const [name = '', value] = item.split('=').map((each) => each.trim())
      if (value === undefined || !Object.hasOwn(FEATURE_GATES, name))
        throw new FlagValueError(
          `must be a list such as InitialCorruptCheck=true, not ${quoteForMessage(item)}; the gates are ${Object.keys(FEATURE_GATES).join(', ')}`,
        )
      this.#setGate(source, name, parseFlagValue('bool', value) === true)
    }
  }

  #setGate(source: string, name: string, isOn: boolean): void {
    const gate = FEATURE_GATES[name]!
    this.#values.set(name, isOn)
    if (!isOn || typeof gate === 'string') return
    if ('lacks' in gate)
      throw new FlagValueError(
        `enables ${gate.lacks} (${name}), which this version does not support: leave it out`,
      )
    this.warnings.push(`${source}: ${gate.warning}`)
  }
}

function findFlag(name: string): KnownFlag | undefined {
  if (Object.hasOwn(SERVER_FLAGS, name)) return { name, kind: SERVER_FLAGS[name]![2] }
  if (Object.hasOwn(ETCD_FLAGS, name)) return { name, kind: ETCD_FLAGS[name]!.kind }
  if (IGNORED_FLAGS.includes(name) || name === 'version') return { name, kind: 'bool' }
  if (name === 'feature-gates') return { name, kind: 'text' }
  if (Object.hasOwn(FORMER_GATE_FLAGS, name))
    return { name, kind: 'bool', gate: FORMER_GATE_FLAGS[name]! }
  return name.startsWith(EXPERIMENTAL_PREFIX)
    ? findFlag(name.slice(EXPERIMENTAL_PREFIX.length))
    : undefined
}

function rejectUnsupported(name: string, value: FlagValue, text: string): void {
  const flag = Object.hasOwn(ETCD_FLAGS, name) ? ETCD_FLAGS[name]! : undefined
  if (flag?.acceptedValue === undefined) return
  if (`${value}` === `${parseFlagValue(flag.kind, flag.acceptedValue)}`) return
  const remedy =
    flag.acceptedValue === '' ? 'leave it out' : `leave it out, or set it to ${flag.acceptedValue}`
  throw new FlagValueError(
    `is not supported by this version: ${quoteForMessage(text)} enables ${flag.feature}; ${remedy}`,
  )
}

/** Dashes that word processors substitute for hyphens. */
const LONG_DASH = /^[\u2010-\u2015\u2212]+/

function createNotAFlagError(word: string, previousSwitch: string | undefined): CommandLineError {
  let hint = ''
  if (LONG_DASH.test(word))
    hint = `: it starts with a dash instead of a hyphen; write --${word.replace(LONG_DASH, '')}`
  else if (previousSwitch !== undefined && /^(true|false|[01tf])$/i.test(word))
    hint = `: write --${previousSwitch}=${word}`
  return new CommandLineError(`${quoteForMessage(word)} is not a valid flag${hint}`, 1)
}
