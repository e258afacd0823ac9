/** Builds the last release from the history of this repository. */

import { execFileSync, spawnSync } from 'node:child_process'
import { readdirSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { build } from 'esbuild'
import { buildOnce } from '../support/build-once.js'
import type { ServerProgram } from '../support/processes/process-cluster.js'
import { describeWithTools } from '../support/skip.js'
import type { Tool } from '../support/tools/command-run.js'

/** The release that can run beside this version. */
export const LAST_RELEASE = '0.7'

const COMMIT = '3365f838'

/** A compiled released version. */
export interface ReleasedBuild {
  /** The folder of its compiled files. */
  readonly dist: string
  /** Its `conclave` command. */
  readonly command: Tool
  readonly server: ServerProgram
  /** Imports its `conclave`. The type is today's: use only what the release had. */
  importClient(): Promise<typeof import('../../client/index.js')>
  /** Imports its `conclave/recipes`. The type is today's: use only what the release had. */
  importRecipes(): Promise<typeof import('../../recipes/index.js')>
}

/** Declares tests that are skipped in a clone without the release's commit, such as a shallow one. */
export function describeReleased(title: string, declare: () => void): void {
  const { status } = spawnSync('git', ['cat-file', '-e', `${COMMIT}^{commit}`])
  describeWithTools({ 'the released commit': status === 0 }, title, declare)
}

/** Compiles the release into `dist/released`, unless it is there. It uses our dependencies. */
export async function buildRelease(): Promise<ReleasedBuild> {
  const directory = resolve('dist/released', COMMIT)
  await buildOnce(directory, () => compile(directory))
  const dist = join(directory, 'dist')
  const importFile = (path: string) => import(pathToFileURL(join(dist, path)).href)
  const command = join(dist, 'cli/start.js')
  return {
    dist,
    command: { program: process.execPath, first: [command] },
    server: { program: process.execPath, first: [command, 'server'] },
    importClient: () => importFile('client/index.js'),
    importRecipes: () => importFile('recipes/index.js'),
  }
}

async function compile(directory: string): Promise<void> {
  const archive = join(directory, 'source.tar')
  const paths = ['.', ':!test', ':!examples', ':!*.md', ':!*.test.*', ':!biome.json']
  execFileSync('git', ['archive', '--output', archive, COMMIT, ...paths])
  execFileSync('tar', ['xf', archive, '-C', directory])
  const files = readdirSync(directory, { recursive: true, encoding: 'utf8' })
  const entryPoints = files.filter((path) => path.endsWith('.ts'))
  await build({
    absWorkingDir: directory,
    entryPoints,
    outdir: 'dist',
    target: 'node26',
    logLevel: 'error',
  })
  const script = join(directory, 'scripts/renewal-thread.mjs')
  const program = `(await import('${pathToFileURL(script)}')).writeRenewalThread(process.cwd())`
  execFileSync(process.execPath, ['--input-type=module', '-e', program], { cwd: directory })
}
