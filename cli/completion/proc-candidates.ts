/** The candidates after `conclave proc`, whose command line is in goreman's style. */

import { CliError } from '../core/cli-error.js'
import { readProcfile } from '../members/proc/load-processes.js'
import { FLAGS, type ProcOptions, readProcOptions } from '../members/proc/proc-options.js'
import { EXIT_POLICIES } from '../members/proc/process-manager.js'

const COMMANDS = ['check', 'start', 'run', 'version', 'help']
const VERBS_WITH_NAMES = ['start', 'stop', 'restart', 'wait']
const VERBS = [...VERBS_WITH_NAMES, 'stop-all', 'restart-all', 'list', 'status']

/**
 * Lists flags, commands, or the process names in the Procfile. Returns none if the line or the
 * Procfile is invalid.
 *
 * @param words the finished words after `proc`.
 * @param current the word at the cursor.
 */
export async function listProcCandidates(
  words: readonly string[],
  current: string,
  env: NodeJS.ProcessEnv,
): Promise<readonly string[] | 'files'> {
  const flag = /^--?(.+)/.exec(words.at(-1) ?? '')?.[1]
  if (flag === 'f' || flag === 'env' || flag === 'basedir') return 'files'
  if (flag === 'any-exit') return EXIT_POLICIES
  const dashes = /^--?/.exec(current)?.[0]
  if (dashes !== undefined) return Object.keys(FLAGS).map((name) => dashes + name)
  try {
    return await listArguments(await readProcOptions(words, env))
  } catch (error) {
    if (error instanceof CliError) return []
    throw error
  }
}

async function listArguments(options: ProcOptions): Promise<readonly string[]> {
  const { words } = options
  const [command, verb] = words
  if (command === undefined) return COMMANDS
  if (command === 'run' && verb === undefined) return VERBS
  if (command !== 'start' && !(command === 'run' && VERBS_WITH_NAMES.includes(verb!))) return []
  const entries = await readProcfile(options)
  const given = words.slice(command === 'run' ? 2 : 1)
  return entries.map(({ name }) => name).filter((name) => !given.includes(name))
}
