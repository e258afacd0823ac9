/** Builds released versions from the history of this repository. */

import { execFileSync, spawnSync } from 'node:child_process'
import { mkdtempSync, readdirSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { build } from 'esbuild'
import type { ServerProgram } from '../support/processes/process-cluster.js'
import { describeWithTools } from '../support/skip.js'

/** The released commits, by the format of their data directories. */
export const RELEASES = { format1: 'ce6282c', format2: 'a67ecdd5' } as const

/** A released version, compiled into a temporary directory. */
export interface ReleasedBuild {
  readonly server: ServerProgram
  /** Imports its `conclave`. The type is today's: use only what the release had. */
  importClient(): Promise<typeof import('../../client/index.js')>
  /** Imports its `conclave/recipes`. The type is today's: use only what the release had. */
  importRecipes(): Promise<typeof import('../../recipes/index.js')>
  remove(): void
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

/** Compiles a released commit. It uses the installed dependencies. */
export async function buildRelease(commit: string): Promise<ReleasedBuild> {
  const directory = mkdtempSync(join(tmpdir(), 'conclave-released-'))
  const archive = join(directory, 'source.tar')
  const paths = ['client', 'recipes', 'server', 'package.json', 'tsconfig.json']
  execFileSync('git', ['archive', '--output', archive, commit, ...paths])
  execFileSync('tar', ['xf', archive, '-C', directory])
  const entryPoints = readdirSync(directory, { recursive: true, encoding: 'utf8' }).filter(
    (path) => path.endsWith('.ts') && !path.includes('.test.'),
  )
  await build({ absWorkingDir: directory, entryPoints, outdir: 'dist', target: 'node20' })
  symlinkSync(resolve('node_modules'), join(directory, 'node_modules'))
  const importFile = (path: string) => import(pathToFileURL(join(directory, 'dist', path)).href)
  return {
    server: {
      program: process.execPath,
      first: [join(directory, 'dist/server/cli/main.js'), 'server'],
    },
    importClient: () => importFile('client/index.js'),
    importRecipes: () => importFile('recipes/index.js'),
    remove: () => rmSync(directory, { recursive: true, force: true }),
  }
}
