/** Makes commands that name a missing `etcd` or `conclave` run this installation of conclave. */

import { accessSync, constants, statSync } from 'node:fs'
import { delimiter, resolve } from 'node:path'
import { PACKAGE_ROOT } from '../../core/package-root.js'
import { expandVariables } from './env-file.js'

/** Program and first argument that run the `conclave` command. */
export const CONCLAVE_ARGV = [
  process.execPath,
  resolve(PACKAGE_ROOT, 'dist/server/cli/main.js'),
] as const

const WORD = String.raw`(?:'[^']*'|"[^"]*"|[^\s'";&|])*`
/** Variable assignments, the program, and its arguments. */
const COMMAND = new RegExp(
  String.raw`^((?:(?:\w+=${WORD}|exec|env)\s+)*)((?:\./)?(?:bin/)?etcd|conclave)(\s.*|)$`,
  's',
)

/** The result of {@link resolveCommand}. */
export interface ResolvedCommand {
  readonly command: string
  /** The path of etcd as the command had it, if conclave runs in its place. */
  readonly missingEtcd?: string
}

/** Replaces the program at the start of a shell command, if it is etcd or conclave and missing. */
export function resolveCommand(
  command: string,
  cwd: string,
  env: NodeJS.ProcessEnv,
): ResolvedCommand {
  const [, prefix = '', program, args = ''] = COMMAND.exec(command) ?? []
  if (program === undefined || /\bPATH=/.test(prefix) || isInstalled(program, cwd, env))
    return { command }
  const start = prefix + CONCLAVE_ARGV.map(quote).join(' ')
  if (program === 'conclave') return { command: start + args }
  if (/^\s+(grpc-proxy|gateway)\b/.test(args))
    return { command: start + args, missingEtcd: program }
  // Scripts that come with such a Procfile expect etcd's default data directory.
  const hasDataDir = ['data-dir', 'config-file'].some((flag) => findFlagValue(command, flag, env))
  const name = findFlagValue(command, 'name', env) ?? 'default'
  const dataDir = hasDataDir || /[$`]/.test(name) ? '' : ` --data-dir=${quote(`${name}.etcd`)}`
  return { command: `${start} server${dataDir}${args}`, missingEtcd: program }
}

/** Finds the value of an etcd flag, or of its `ETCD_` variable, without running the shell. */
export function findFlagValue(
  command: string,
  flag: string,
  env: NodeJS.ProcessEnv,
): string | undefined {
  const variable = `ETCD_${flag.toUpperCase().replaceAll('-', '_')}`
  const pattern = new RegExp(String.raw`(?:\s--?${flag}(?:=|\s+)|\b${variable}=)(${WORD})`)
  const [, word] = pattern.exec(command) ?? []
  return word === undefined ? env[variable] : expandVariables(word.replace(/['"]/g, ''), env)
}

function isInstalled(program: string, cwd: string, env: NodeJS.ProcessEnv): boolean {
  const directories = program.includes('/') ? ['.'] : (env['PATH'] ?? '').split(delimiter)
  return directories.some((directory) => {
    const path = resolve(cwd, directory, program)
    try {
      accessSync(path, constants.X_OK)
      return statSync(path).isFile()
    } catch {
      return false
    }
  })
}

function quote(word: string): string {
  return `'${word.replaceAll("'", "'\\''")}'`
}
