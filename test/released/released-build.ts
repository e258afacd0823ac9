/** Builds the released version from the history of this repository. */

import { execFileSync, spawnSync } from 'node:child_process'
import { readdirSync, symlinkSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { build } from 'esbuild'
import type { ServerProgram } from '../process/process-cluster.js'

const RELEASED_COMMIT = 'ce6282c'

/** Whether the released commit is available. A shallow clone does not have it. */
export function hasReleasedCommit(): boolean {
  return spawnSync('git', ['cat-file', '-e', `${RELEASED_COMMIT}^{commit}`]).status === 0
}

/** Compiles the released server into an empty directory. It uses the installed dependencies. */
export async function buildReleasedServer(directory: string): Promise<ServerProgram> {
  if (!hasReleasedCommit())
    throw new Error(`Commit ${RELEASED_COMMIT} is missing: run git fetch --unshallow`)
  const archive = join(directory, 'source.tar')
  const paths = ['client', 'recipes', 'server', 'package.json', 'tsconfig.json']
  execFileSync('git', ['archive', '--output', archive, RELEASED_COMMIT, ...paths])
  execFileSync('tar', ['xf', archive, '-C', directory])
  const entryPoints = readdirSync(directory, { recursive: true, encoding: 'utf8' }).filter(
    (path) => path.endsWith('.ts') && !path.includes('.test.'),
  )
  await build({ absWorkingDir: directory, entryPoints, outdir: 'dist', target: 'node20' })
  symlinkSync(resolve('node_modules'), join(directory, 'node_modules'))
  return {
    program: process.execPath,
    first: [join(directory, 'dist/server/cli/main.js'), 'server'],
  }
}
