/**
 * Runs the steps of our Dockerfile without Docker. Each stage is a directory, and the programs of
 * this machine stand for the base image and its Debian packages. Only the syntax that our files use is supported.
 */

import { execFile } from 'node:child_process'
import { cpSync, existsSync, mkdirSync, readFileSync, statSync } from 'node:fs'
import { basename, join, resolve } from 'node:path'
import { promisify } from 'node:util'
import { parseVariables, type Variables } from '../support/deploy/local-machine.js'
import { getRegistryEnvironment } from '../support/processes/environment.js'

const STEP_MS_MAX = 300_000
const INSTALLS_PACKAGE =
  /^apt-get update && apt-get install -y --no-install-recommends (\S+) && rm /

/** The settings of a stage. */
export interface Image {
  readonly variables: Variables
  /** The arguments of the last instruction of each kind. */
  readonly instructions: Record<string, string>
  /** The `--chown` of each path that was copied with one. */
  readonly owners: Record<string, string>
  /** The Debian packages that the stage installs. */
  readonly packages: string[]
}

/** Builds the image into `root`. Earlier stages go to `scratch`. @throws if a step fails. */
export async function buildImage(root: string, scratch: string): Promise<Image> {
  copyContext(join(scratch, 'context'))
  let image!: Image
  let stage = root
  for (const line of readLines('deploy/docker/Dockerfile')) {
    const [keyword = '', ...words] = line.split(/\s+/)
    const text = words.join(' ')
    if (keyword === 'FROM') {
      stage = words[2] === undefined ? root : join(scratch, words[2])
      image = { variables: {}, instructions: {}, owners: {}, packages: [] }
    }
    image.instructions[keyword] = text
    const locate = (path: string) =>
      join(stage, resolve(image.instructions['WORKDIR'] ?? '/', path))
    mkdirSync(locate('.'), { recursive: true })
    if (keyword === 'RUN') {
      const [, name] = INSTALLS_PACKAGE.exec(text) ?? []
      if (name === undefined) await runStep(text, locate('.'))
      else image.packages.push(name)
    }
    if (keyword === 'ENV') {
      const expanded = words.map((word) => word.replace('$PATH', process.env['PATH']!))
      Object.assign(image.variables, parseVariables(expanded))
    }
    if (keyword === 'COPY') {
      const flags = parseVariables(words.filter((word) => word.startsWith('--')))
      const target = words.pop()!
      if (flags['--chown'] !== undefined) image.owners[target] = flags['--chown']
      for (const source of words.filter((word) => !word.startsWith('--')))
        copyInto(join(scratch, flags['--from'] ?? 'context', source), locate(target))
    }
  }
  return image
}

function readLines(path: string): string[] {
  const lines = readFileSync(path, 'utf8').replaceAll('\\\n', '').split('\n')
  return lines.filter((line) => line !== '' && !line.startsWith('#'))
}

/** Applies a `.dockerignore` that excludes everything, lists exceptions, and excludes tests. */
function copyContext(directory: string): void {
  const patterns = readLines('.dockerignore')
  if (patterns.shift() !== '*' || patterns.pop() !== '**/*.test.*')
    throw new Error('.dockerignore must start with * and end with **/*.test.*')
  const filter = (path: string) => !basename(path).includes('.test.')
  for (const pattern of patterns) {
    const path = pattern.slice(1)
    if (!pattern.startsWith('!') || !existsSync(path))
      throw new Error(`.dockerignore: ${pattern} must be an exception for an existing path`)
    cpSync(path, join(directory, path), { recursive: true, filter })
  }
}

function copyInto(source: string, directory: string): void {
  const target = statSync(source).isFile() ? join(directory, basename(source)) : directory
  cpSync(source, target, { recursive: true, verbatimSymlinks: true })
}

async function runStep(script: string, cwd: string): Promise<void> {
  if (/[\s='">]\//.test(script))
    throw new Error(`RUN ${script} could change this machine: use relative paths`)
  const env = getRegistryEnvironment()
  await promisify(execFile)('sh', ['-c', `exec >&2; ${script}`], { cwd, env, timeout: STEP_MS_MAX })
}
