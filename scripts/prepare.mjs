/**
 * Builds the package when npm installs this folder, a link to it or a clone of it, or packs it.
 * For a link and for `npm pack`, npm does not install the folder's dependencies, so this does.
 */

import { spawnSync } from 'node:child_process'
import { existsSync, realpathSync } from 'node:fs'

/** Flags of the calling npm that would send the work elsewhere, or leave a part of it out. */
const CALLER_FLAGS = /^npm_config_(local_prefix|global|location|dry_run|json|package_lock)$/i

const { npm_command: command, npm_config_local_prefix: project = '.' } = process.env
const root = realpathSync('.')
const isPacking = command === 'pack' || command === 'publish'
const isOwnInstall = process.env.npm_config_global !== 'true' && realpathSync(project) === root
const isUsable = existsSync('dist/package') && existsSync('node_modules')

// An unpacked package has nothing to build.
if (!existsSync('tsconfig.json')) process.exit(0)
// npm 10 runs this script even for `npm pack --ignore-scripts`.
if (isPacking && process.env.npm_config_ignore_scripts === 'true') process.exit(0)
if (['typescript', 'rolldown', 'vite'].every((tool) => existsSync(`node_modules/${tool}`)))
  npm('run build:package')
else if (isPacking || !(isOwnInstall || isUsable)) npm('ci --include=dev --no-audit --no-fund')
else if (!isUsable)
  console.error(
    `conclave is not built, because its compiler is missing. Run \`npm ci\` in ${root}.`,
  )

/** Runs an npm command that builds, and exits if it fails. `npm ci` runs this script again. */
function npm(args) {
  const variables = Object.entries(process.env).filter(([name]) => !CALLER_FLAGS.test(name))
  // The standard output of `npm pack` is the name of the file.
  const options = { shell: true, env: Object.fromEntries(variables), stdio: ['ignore', 2, 2] }
  if (spawnSync(`npm ${args}`, options).status === 0 && existsSync('dist/package')) return
  console.error(
    `Could not build conclave: \`npm ${args}\` failed. Run \`npm ci\` in ${root}, then try again.`,
  )
  process.exit(1)
}
