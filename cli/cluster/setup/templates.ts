/** Reads the files in `deploy/`, and fills in the values of one cluster. */

import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { CliError, ExitCode } from '../../core/cli-error.js'
import { PACKAGE_ROOT } from '../../core/package-root.js'

/** Texts by their path, with `/` as the separator. */
export type Files = Readonly<Record<string, string>>

function findDeployFolder(): string {
  const folder = join(PACKAGE_ROOT, 'deploy')
  if (existsSync(join(folder, 'cluster', 'deploy.sh'))) return folder
  throw new CliError(
    ExitCode.ERROR,
    'this installation lacks the folder deploy, as the Docker image does: run the command from the npm package',
  )
}

/** Reads a file below `deploy/`, with LF as its line ending. */
export function readTemplate(path: string): string {
  return readFileSync(join(findDeployFolder(), path), 'utf8').replaceAll('\r\n', '\n')
}

/** Reads all files in a folder of `deploy/`. */
export function readTemplates(folder: string): Files {
  const names = readdirSync(join(findDeployFolder(), folder))
  return Object.fromEntries(names.map((name) => [name, readTemplate(`${folder}/${name}`)]))
}

/** Replaces the first match. @throws {Error} if there is none, because the template has changed. */
export function replaceIn(text: string, pattern: RegExp, replacement: string): string {
  if (!pattern.test(text)) throw new Error(`A file in deploy/ does not contain ${pattern}`)
  return text.replace(pattern, () => replacement)
}

/** Sets variables that a file of settings contains. Undefined removes one. */
export function setVariables(text: string, values: Record<string, string | undefined>): string {
  return Object.entries(values).reduce(
    (result, [name, value]) =>
      replaceIn(result, new RegExp(`^${name}=.*\n`, 'm'), value ? `${name}=${value}\n` : ''),
    text,
  )
}

/** Returns the files with their paths inside a folder. */
export function inFolder(folder: string, files: Files): Files {
  return Object.fromEntries(
    Object.entries(files).map(([path, text]) => [`${folder}/${path}`, text]),
  )
}
