/**
 * Packs `conclave-client`: the entry points of `conclave` that do not need the server. Run the
 * compiler first. Arguments go to `npm pack`, which writes to the working directory by default.
 */

import { execFileSync } from 'node:child_process'
import { copyFile, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { MANIFEST, ROOT, SOURCE, writePackageFiles } from './package-files.mjs'

/**
 * The client's own copy of this package is included, because one of its dependencies has an install
 * script. The adapter for it uses the copy of the program.
 */
const GRPC = '@grpc/grpc-js'

const pick = (object, names) => Object.fromEntries(names.map((name) => [name, object[name]]))

const exports = Object.entries(MANIFEST.exports).flatMap(([path, targets]) => {
  if (typeof targets === 'string') return [[path, targets]]
  const { [SOURCE]: source, ...built } = targets
  return /^\.\/(server|testing)\//.test(source) ? [] : [[path, built]]
})

const manifest = {
  name: 'conclave-client',
  description: 'The client, recipes, adapters and dashboard of conclave, without the server',
  ...pick(MANIFEST, ['version', 'keywords', 'license', 'type', 'engines', 'main', 'types']),
  ...pick(MANIFEST, ['typesVersions', 'sideEffects']),
  exports: Object.fromEntries(exports),
  dependencies: pick(MANIFEST.dependencies, ['eventemitter3', 'node-cron', 'protobufjs']),
  peerDependencies: { ...MANIFEST.peerDependencies, [GRPC]: '^1.9.0' },
  peerDependenciesMeta: { ...MANIFEST.peerDependenciesMeta, [GRPC]: { optional: true } },
}

const README = `# conclave-client

${manifest.description}. It works with conclave and with etcd.

The manual is in the folder \`docs\` of the package \`conclave\`. Where it imports from \`conclave\` or \`conclave/recipes\`, import from \`conclave-client\` or \`conclave-client/recipes\`.
`

const directory = await mkdtemp(join(tmpdir(), 'conclave-client-'))
try {
  const isIncluded = (name, importer) => name === GRPC && importer.startsWith('client')
  await writePackageFiles(manifest, directory, isIncluded)
  await writeFile(join(directory, 'package.json'), `${JSON.stringify(manifest, null, 2)}\n`)
  await writeFile(join(directory, 'README.md'), README)
  for (const file of ['LICENSE', 'NOTICE']) await copyFile(join(ROOT, file), join(directory, file))
  const args = ['pack', directory, '--loglevel=warn', ...process.argv.slice(2)]
  execFileSync('npm', args, { stdio: 'inherit', shell: process.platform === 'win32' })
} finally {
  await rm(directory, { recursive: true, force: true })
}
