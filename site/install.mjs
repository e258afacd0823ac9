/** Installs the packages that a build of the site needs, unless they are there. */

import { spawnSync } from 'node:child_process'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { ROOT, SITE } from './paths.mjs'

/** A copy of the lock file, written after its packages were installed. */
const INSTALLED = join(SITE, 'node_modules/.installed-lock.json')

/** Installs the generator, and again after its lock file has changed. Throws if npm fails. */
export function installPackages() {
  // The API reference shows types of Node and of conclave's dependencies.
  if (!existsSync(join(ROOT, 'node_modules'))) install(ROOT)
  const lock = readFileSync(join(SITE, 'package-lock.json'), 'utf8')
  if (existsSync(INSTALLED) && readFileSync(INSTALLED, 'utf8') === lock) return
  install(SITE)
  writeFileSync(INSTALLED, lock)
}

function install(cwd) {
  console.log(`Installing packages in ${cwd}`)
  const command = 'npm ci --include=dev --ignore-scripts'
  // On Windows, npm is a batch file, which only a shell can run.
  if (spawnSync(command, { cwd, shell: true, stdio: 'inherit' }).status !== 0)
    throw new Error(`\`${command}\` failed in ${cwd}. Check that npm can reach its registry.`)
}
