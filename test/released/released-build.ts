/** Builds released versions from the history of this repository. */

import { execFileSync, spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, readdirSync, symlinkSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { build } from 'esbuild'
import { buildOnce } from '../support/build-once.js'
import { byDepth } from '../support/depth.js'
import type { ServerProgram } from '../support/processes/process-cluster.js'
import { describeWithTools } from '../support/skip.js'
import type { Tool } from '../support/tools/command-run.js'

/** The commit of each release, oldest first. Version 0.1.0 was released twice. */
const RELEASES = {
  '0.1-first': 'ce6282c',
  '0.1-second': 'a67ecdd5',
  '0.2': 'd486bc8c',
  '0.3': '4f916773',
  '0.4': 'fa22500e',
  '0.5': '5d605cdc',
  '0.6': '104f8294',
  '0.7': '3365f838',
} as const

/** The name of a release. */
export type Release = keyof typeof RELEASES

/** The release that can run beside this version. */
export const LAST_RELEASE = Object.keys(RELEASES).at(-1) as Release

/** Returns the releases from `oldest` on. */
export function listReleases(oldest: Release): Release[] {
  const all = Object.keys(RELEASES) as Release[]
  return all.slice(all.indexOf(oldest))
}

/** Returns the releases from `oldest` on in a full run, and otherwise only the newest. */
export function sampleReleases(oldest: Release): Release[] {
  return listReleases(oldest).slice(byDepth(-1, 0))
}

/** Where the command starts: from 0.4 on, in 0.2 and 0.3, and in 0.1. A later main.js needs a bundle. */
const COMMAND_PATHS = ['cli/start.js', 'server/cli/start.js', 'server/cli/main.js']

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

/** Whether the commit is available. A shallow clone does not have it. */
function hasCommit(commit: string): boolean {
  return spawnSync('git', ['cat-file', '-e', `${commit}^{commit}`]).status === 0
}

/** Declares tests that are skipped in a clone without the released commits. */
export function describeReleased(title: string, declare: () => void): void {
  describeWithTools(
    { 'the released commits': Object.values(RELEASES).every(hasCommit) },
    title,
    declare,
  )
}

/** Compiles a release into `dist/released`, unless it is there. It uses our dependencies. */
export async function buildRelease(release: Release): Promise<ReleasedBuild> {
  const commit = RELEASES[release]
  const directory = resolve('dist/released', commit)
  await buildOnce(directory, () => compile(commit, directory))
  const dist = join(directory, 'dist')
  const importFile = (path: string) => import(pathToFileURL(join(dist, path)).href)
  const command = COMMAND_PATHS.map((path) => join(dist, path)).find(existsSync)!
  return {
    dist,
    command: { program: process.execPath, first: [command] },
    server: { program: process.execPath, first: [command, 'server'] },
    importClient: () => importFile('client/index.js'),
    importRecipes: () => importFile('recipes/index.js'),
  }
}

async function compile(commit: string, directory: string): Promise<void> {
  const archive = join(directory, 'source.tar')
  const paths = ['.', ':!test', ':!examples', ':!*.md', ':!*.test.*', ':!biome.json']
  execFileSync('git', ['archive', '--output', archive, commit, ...paths])
  execFileSync('tar', ['xf', archive, '-C', directory])
  const files = readdirSync(directory, { recursive: true, encoding: 'utf8' })
  const entryPoints = files.filter((path) => path.endsWith('.ts'))
  await build({ absWorkingDir: directory, entryPoints, outdir: 'dist', target: 'node20' })
  // The releases import its default export, which version 8 lacks.
  mkdirSync(join(directory, 'node_modules'))
  symlinkSync(resolve('node_modules/cross-spawn-7'), join(directory, 'node_modules/cross-spawn'))
  const script = join(directory, 'scripts/renewal-thread.mjs')
  if (!existsSync(script)) return
  const program = `(await import('${pathToFileURL(script)}')).writeRenewalThread(process.cwd())`
  execFileSync(process.execPath, ['--input-type=module', '-e', program], { cwd: directory })
}
