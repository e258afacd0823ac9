/**
 * Builds the package after `npm ci` and before `npm pack`. npm 11 also runs this script when it
 * links the folder.
 */

import { spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'

const isPacking = ['pack', 'publish'].includes(process.env.npm_command)

if (['typescript', 'rolldown', 'vite'].every((tool) => existsSync(`node_modules/${tool}`))) {
  // The standard output of `npm pack` is the name of the file.
  const options = { shell: true, stdio: ['ignore', 2, 2] }
  process.exitCode = spawnSync('npm run build:package', options).status ?? 1
} else if (!existsSync('dist/package') || (isPacking && existsSync('tsconfig.json'))) {
  console.error(
    `Could not build conclave: its compiler is missing. Run \`npm ci --include=dev\` in ${process.cwd()}.`,
  )
  process.exitCode = 1
}
