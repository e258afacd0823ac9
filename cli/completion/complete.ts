/** `conclave __complete <shell> <line> [replaced]`: prints the candidates for a completion script. */

import { Command } from 'commander'
import { ConclaveError } from '../../client/errors.js'
import type { Terminal } from '../core/cli-context.js'
import { CliError, ExitCode } from '../core/cli-error.js'
import { findOption, listOptions } from '../core/flags/command-line.js'
import {
  addGlobalOptions,
  type GlobalOptions,
  readVariables,
} from '../core/flags/global-options.js'
import { findPosition, type Position } from './position.js'
import { splitShellLine, toBashReplies } from './shell-words.js'
import { findArgumentKind, findFlagKind, type LiveKind, type ValueKind } from './value-kinds.js'

/** Longest wait for the cluster, unless `--command-timeout` is set. */
const TIMEOUT_MS = 1_000

/** Prints `files`, or `words` and the candidates. Returns the exit code. */
export async function complete(
  program: Command,
  [shell = '', line = '', replaced = '']: readonly string[],
  { stdout, env }: Terminal,
): Promise<number> {
  const { words, current } = splitShellLine(line, shell)
  const found = await listCandidates(program, words.slice(1), current, env)
  if (found === 'files') stdout.write('files\n')
  else {
    // Control characters would split the reply, or act on the terminal.
    const matches = [...new Set(found)].filter(
      (one) => one.startsWith(current) && !/\p{Cc}/u.test(one),
    )
    const replies = shell === 'bash' ? toBashReplies(matches, line, replaced) : matches
    stdout.write(`${['words', ...replies].join('\n')}\n`)
  }
  return ExitCode.SUCCESS
}

async function listCandidates(
  program: Command,
  words: readonly string[],
  current: string,
  env: NodeJS.ProcessEnv,
): Promise<readonly string[] | 'files'> {
  if (words[0] === 'proc') {
    const { listProcCandidates } = await import('./proc-candidates.js')
    return listProcCandidates(words.slice(1), current, env)
  }
  const position = findPosition(program, words)
  // `proc` works only as the first word.
  if (position === undefined || position.command.name() === 'proc') return []
  const { command, pending, isAfterDashes } = position
  const list = async (kind: ValueKind, prefix: string) =>
    kind === 'files' || typeof kind !== 'string' ? kind : queryCluster(kind, prefix, position, env)
  if (command.name() === 'server') return /^-[^=]*$/.test(current) ? listServerFlags() : 'files'
  if (pending) return list(findFlagKind(pending), current)
  if (current.startsWith('-') && !isAfterDashes) {
    const { option, value } = findOption(command, current)
    if (option === undefined || value === undefined)
      return listOptions(command).flatMap(({ long, hidden }) => (long && !hidden ? [long] : []))
    const values = await list(findFlagKind(option), value)
    const flag = current.slice(0, current.length - value.length)
    return values === 'files' ? values : values.map((one) => flag + one)
  }
  if (command.commands.length > 0)
    return command
      .createHelp()
      .visibleCommands(command)
      .map((one) => one.name())
  if (isAfterDashes && command.usage().includes('command...')) return 'files'
  const values = await list(findArgumentKind(command, position.argumentCount), current)
  if (command.name() === 'locks' && position.argumentCount === 0) return ['release', ...values]
  if (command.name() === 'services' && position.argumentCount === 0)
    return ['export', 'forget', ...values]
  // Before `--`, the command would read a key such as `--prefix` as a flag.
  return values === 'files' || isAfterDashes ? values : values.filter((one) => !one.startsWith('-'))
}

async function listServerFlags(): Promise<string[]> {
  const { formatHelp } = await import('../members/server/server-help.js')
  return formatHelp().match(/(?<=^ +)--[a-z][a-z\d-]*/gm) ?? []
}

/** Returns no values if a flag is invalid, or if the cluster refuses or does not respond. */
async function queryCluster(
  kind: LiveKind,
  prefix: string,
  { globalFlags, prefixFlag }: Position,
  env: NodeJS.ProcessEnv,
): Promise<string[]> {
  try {
    const parser = new Command()
    addGlobalOptions(parser)
    parser.setOptionValueWithSource('commandTimeout', TIMEOUT_MS, 'default')
    readVariables(parser.parse(globalFlags, { from: 'user' }), env)
    const options = parser.opts<GlobalOptions>()
    // The shell has not expanded the line, so these are not host names yet.
    if (/[$`(]/.test(options.discoverySrv || options.endpoints.join())) return []
    const { listLiveValues } = await import('./live-values.js')
    return await listLiveValues(kind, prefix, options, prefixFlag)
  } catch (error) {
    if (error instanceof CliError || error instanceof ConclaveError) return []
    throw error
  }
}
