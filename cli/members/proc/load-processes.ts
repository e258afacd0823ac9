/** Turns a Procfile and its `.env` files into processes to run. */

import { existsSync, statSync } from 'node:fs'
import { resolve } from 'node:path'
import { readTextFile } from '../../core/input/text-file.js'
import { applyEnvFile } from './env-file.js'
import type { ProcessSpec } from './managed-process.js'
import { procError, withPath } from './proc-error.js'
import type { ProcOptions } from './proc-options.js'
import { parseProcfile } from './procfile.js'
import { findReadyUrl } from './readiness.js'
import { type ResolvedCommand, resolveCommand } from './resolve-command.js'
import { SHELL } from './shell.js'

const PORT_STEP = 100
/** Makes the shell wait for its command after a signal, so that the command keeps its parent. */
const TRAP = 'trap exit HUP INT TERM; '

/**
 * Reads the files that the options name. Starts nothing.
 *
 * @throws {CliError} if a file is missing or invalid, or a port would be above 65535.
 */
export async function loadProcesses(
  options: ProcOptions,
  inherited: NodeJS.ProcessEnv,
): Promise<(ProcessSpec & ResolvedCommand)[]> {
  const cwd = resolve(options.basedir)
  const entries = await readProcfile(options)
  const variables = await loadVariables(options, inherited)
  return entries.map(({ name, command }, index) => {
    const port = options['set-ports'] ? options.b + PORT_STEP * index : undefined
    if (port !== undefined && port > 65_535)
      throw procError(`${name} would get port ${port}. Choose a lower first port with -b.`)
    const env = port === undefined ? variables : { ...variables, PORT: String(port) }
    const resolved = resolveCommand(command, cwd, env)
    const argv = [SHELL, '-c', TRAP + resolved.command]
    return { ...resolved, name, argv, cwd, env, port, readyUrl: findReadyUrl(command, env) }
  })
}

/** Reads the Procfile that the options name. @throws {CliError} if it is missing or invalid. */
export async function readProcfile(
  options: ProcOptions,
): Promise<ReturnType<typeof parseProcfile>> {
  const cwd = resolve(options.basedir)
  const path = resolve(cwd, options.f)
  if (!existsSync(cwd)) throw procError(`${cwd} does not exist. Choose another -basedir.`)
  if (!existsSync(path))
    throw procError(`${path} does not exist. Create it, or name another Procfile with -f.`)
  return withPath(path, async () => parseProcfile(await readTextFile(path)))
}

async function loadVariables(
  options: ProcOptions,
  inherited: NodeJS.ProcessEnv,
): Promise<NodeJS.ProcessEnv> {
  let env = inherited
  for (const file of options.env.split(',').filter(Boolean)) {
    const path = resolve(options.basedir, file.trim())
    // Python projects often have a directory named .env.
    if (!existsSync(path) || statSync(path).isDirectory()) continue
    env = await withPath(path, async () => applyEnvFile(await readTextFile(path), env))
  }
  return env
}
