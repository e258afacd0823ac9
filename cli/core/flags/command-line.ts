/**
 * Translates etcdctl's command lines for commander, the package that parses them.
 *
 * etcdctl also accepts values for switches (`--hex=false`), `=` after short flags (`-w=json`),
 * prefixes of commands (`endp st`), and flags before their command (`endpoint --cluster health`).
 */

import type { Command, Option } from 'commander'
import { parseBool } from '../../../server/config/go-values.js'
import { CliError, ExitCode } from '../cli-error.js'
import { matchCommands } from './command-prefixes.js'
import { createFlagParser } from './flag-values.js'

/** A translated command line. */
export interface CommandLine {
  /** Arguments for commander. */
  readonly args: readonly string[]
  /** Words after `--`, which are also in `args`. Undefined if there is no `--`. */
  readonly afterDashes: readonly string[] | undefined
  /** The selected command, or the group of commands if none of them is selected. */
  readonly command: Command
  /** Whether the line asks neither for help nor for the version. */
  readonly isPlainCommand: boolean
}

/**
 * Translates a command line.
 *
 * @throws {CliError} if a flag or command is unknown, or a flag has no value.
 */
export function readCommandLine(root: Command, words: readonly string[]): CommandLine {
  const dashes = words.indexOf('--')
  const before = moveEarlyFlags(root, dashes < 0 ? words : words.slice(0, dashes))
  const args: string[] = []
  let command = root
  for (let i = 0; i < before.length; i++) {
    const word = before[i]!
    if (/^-./.test(word) && !/^-\d/.test(word)) {
      const flag = readFlag(command, word)
      args.push(...flag.args)
      if (flag.needsValue) {
        i++
        if (i >= before.length) throw createMissingValueError(word)
        const value = before[i]!
        // Commander would take a separate value such as the password `-wx` for a global flag.
        args.push(value.startsWith('-') ? `${args.pop()}=${value}` : value)
      }
    } else if (/^h(e|el|elp)?$/.test(word) && command === root && command.commands.length > 0) {
      args.push('help')
    } else if (command.commands.length > 0) {
      command = findSubcommand(command, word)
      args.push(command.name())
    } else args.push(word)
  }
  const afterDashes = dashes < 0 ? undefined : words.slice(dashes + 1)
  const isPlainCommand = !args.some((word) => ['help', '--help', '--version'].includes(word))
  return {
    args: afterDashes === undefined ? args : [...args, '--', ...afterDashes],
    afterDashes,
    command,
    isPlainCommand,
  }
}

interface Flag {
  readonly args: readonly string[]
  /** Whether the next word is the flag's value. */
  readonly needsValue: boolean
}

/** Moves the flags of a command that stand before its name to after it. */
function moveEarlyFlags(root: Command, words: readonly string[]): readonly string[] {
  const rest = [...words]
  const path: string[] = []
  const early: string[] = []
  for (let command = root; command.commands.length > 0;) {
    const word = rest.shift() ?? ''
    if (/^-./.test(word)) {
      const { option, value } = findOption(command, word)
      // Like etcdctl, assume that a flag which is not known yet has a value.
      const needsValue = value === undefined && (option?.required ?? word !== '--cluster')
      const target = option === undefined ? early : path
      target.push(word, ...rest.splice(0, Number(needsValue)))
      continue
    }
    const found = matchCommands(command, word)
    if (found.length !== 1) return words
    command = found[0]!
    path.push(word)
  }
  return [...path, ...early, ...rest]
}

/** Finds the option that a word such as `-w` or `--limit=1` names, and the value in the word. */
export function findOption(
  command: Command,
  word: string,
): { option: Option | undefined; value: string | undefined } {
  const isShort = !word.startsWith('--')
  const [, name, value] = (isShort ? /^-(.)=?(.+)?$/s : /^--([^=]*)(?:=(.*))?$/s).exec(word) ?? []
  const option = listOptions(command).find((one) =>
    isShort ? one.short === `-${name}` : one.long === `--${name}`,
  )
  return { option, value }
}

function readFlag(command: Command, word: string): Flag {
  const { option, value } = findOption(command, word)
  if (option === undefined) throw createUnknownFlagError(word)
  const long = option.long!
  if (option.required) {
    return value === undefined
      ? { args: [long], needsValue: true }
      : { args: [`${long}=${value}`], needsValue: false }
  }
  const isOn = value === undefined || createFlagParser(long.slice(2), parseBool)(value)
  if (option.optional) return { args: [`${long}=${isOn}`], needsValue: false }
  return { args: isOn ? [long] : [], needsValue: false }
}

/** Lists the options of a command and of its parent commands. */
export function listOptions(command: Command): readonly Option[] {
  const help = { short: '-h', long: '--help', required: false } as Option
  return [...command.options, ...(command.parent === null ? [] : listOptions(command.parent)), help]
}

/** Finds a command by its name, alias or unambiguous prefix. @throws {CliError} */
function findSubcommand(command: Command, word: string): Command {
  const found = matchCommands(command, word)
  if (found.length === 1) return found[0]!
  const candidates = found.map((one) => one.name()).join(', ')
  const hint = candidates === '' ? '' : ` (did you mean one of these: ${candidates}?)`
  throw new CliError(
    ExitCode.ERROR,
    `unknown command "${word}" for "${formatCommandPath(command)}"${hint}\nRun '${formatCommandPath(command)} --help' for usage.`,
  )
}

function formatCommandPath(command: Command): string {
  return command.parent === null
    ? command.name()
    : `${formatCommandPath(command.parent)} ${command.name()}`
}

function createUnknownFlagError(word: string): CliError {
  return new CliError(
    ExitCode.ERROR,
    word.startsWith('--')
      ? `unknown flag: ${word.split('=')[0]}`
      : `unknown shorthand flag: '${word[1]}' in ${word}`,
  )
}

function createMissingValueError(word: string): CliError {
  const name = word.startsWith('--') ? word : `'${word[1]}' in ${word}`
  return new CliError(ExitCode.ERROR, `flag needs an argument: ${name}`)
}
