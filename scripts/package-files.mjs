/**
 * Turns the compiler's output in `dist` into the files that a package ships: ES modules, CommonJS
 * for loaders that cannot require those (such as Jest), one set of declarations for both, and the
 * command. A few large files load three times faster than hundreds of small ones.
 */

import { readFile, rm, writeFile } from 'node:fs/promises'
import { isBuiltin } from 'node:module'
import { basename, dirname, join, relative, resolve, sep } from 'node:path'
import { fileURLToPath } from 'node:url'
import { build } from 'rolldown'
import { writeDashboardPage } from './dashboard-page.mjs'
import { writeDeclarations } from './declarations.mjs'
import { describeIncluded } from './included-packages.mjs'
import { writeRenewalThread } from './renewal-thread.mjs'

/** Root of the repository. */
export const ROOT = resolve(fileURLToPath(import.meta.url), '../..')
/** The manifest of `conclave`. Its `exports` are the entry points of both packages. */
export const MANIFEST = JSON.parse(await readFile(join(ROOT, 'package.json'), 'utf8'))
/** The condition in `exports` that names the source of an entry point. */
export const SOURCE = 'conclave-source'

const DIST = join(ROOT, 'dist')
const ERRORS = join(DIST, 'client/errors.js')
/** Stays a file of its own, because it must run before the packages that its importers load. */
const PRELUDE = 'bundled-require.js'
/** Only grpc-js's debugging and load reporting services load this package, and nothing starts them. */
const UNUSED_PACKAGE = '@grpc/proto-loader'
/**
 * Packages that the command includes. Their copies load in a third of the time that the installed
 * files need, and CommonJS would not find the default export of `p-retry`, an ES module.
 */
const COMMAND_PACKAGES = ['@grpc/grpc-js', 'commander', 'p-retry', 'protobufjs']
/** Saves a fifth of the size. Stack traces keep their lines, and the names of functions and classes. */
const SHORT_VARIABLES = {
  mangle: { keepNames: { function: true, class: true } },
  compress: false,
  codegen: { removeWhitespace: false },
}
/** Id of a module without code. */
const EMPTY = '\0empty'
/** Upper bound on the modules of a chunk that is named after one of them. */
const SMALL_CHUNK_MODULES = 5

/**
 * Writes the files that a manifest names to `dist/package` in a directory. Imported packages that
 * the manifest does not depend on are included, with their licenses and a bill of materials.
 *
 * @param {(name: string, importer: string) => boolean} isIncluded whether to include a package
 *   although the manifest depends on it. `importer` is a path such as `client/index.js`.
 */
export async function writePackageFiles(manifest, directory, isIncluded = () => false) {
  const out = join(directory, 'dist/package')
  await rm(out, { recursive: true, force: true })
  await writeRenewalThread(ROOT)
  const pageModules = await writeDashboardPage(ROOT)
  const entries = Object.fromEntries(
    Object.entries(manifest.exports)
      .filter(([, targets]) => typeof targets === 'object')
      .map(([path, targets]) => [
        basename(targets.default, '.js'),
        join(DIST, MANIFEST.exports[path][SOURCE].replace(/\.ts$/, '.js')),
      ]),
  )
  const { dependencies, optionalDependencies, peerDependencies } = manifest
  const installed = { ...dependencies, ...optionalDependencies, ...peerDependencies }
  const included = new Set()
  const resolvePackage = (id, importer) => {
    const name = toPackageName(id)
    if (isBuiltin(id) || (name in installed && !isIncluded(name, relative(DIST, importer))))
      return id
    included.add(id)
    return join(out, 'vendor', `${toFileName(id)}.cjs`)
  }
  const [commandModules] = await Promise.all([
    manifest.bin ? writeCommand(join(out, 'command'), resolvePackage) : [],
    writeModules(entries, join(out, 'cjs'), 'cjs', resolvePackage),
    writeModules(entries, join(out, 'esm'), 'esm', resolvePackage),
    writeDeclarations(entries, DIST, join(out, 'types')),
  ])
  const vendorModules = await writeIncluded([...included].sort(), join(out, 'vendor'))
  await describeIncluded(manifest, [...commandModules, ...vendorModules, ...pageModules], out)
}

/**
 * Bundles the command, as CommonJS, which Node loads faster. It shares no file with the library:
 * each subcommand would split the library's chunks, and load code that only the library exports.
 */
function writeCommand(dir, resolvePackage) {
  const resolveOthers = (id, importer) =>
    importer.startsWith(DIST) && !COMMAND_PACKAGES.includes(toPackageName(id))
      ? resolvePackage(id, importer)
      : undefined
  return writeModules({ main: join(DIST, 'cli/start.js') }, dir, 'cjs', resolveOthers)
}

/**
 * Names a chunk for stack traces: after its layer and its largest folders, as in
 * `recipes-queue-cron-core`. The bundler's own name is that of one module, which fits only a small chunk.
 */
function nameChunk({ name, moduleIds, isDynamicEntry }) {
  const paths = moduleIds.filter((id) => id.startsWith(DIST)).map((id) => relative(DIST, id))
  if (isDynamicEntry || paths.length <= SMALL_CHUNK_MODULES) return name
  const counts = new Map()
  for (const path of paths) {
    const folder = dirname(path).split(sep, 2).join('-')
    counts.set(folder, (counts.get(folder) ?? 0) + 1)
  }
  const folders = [...counts.keys()].sort((a, b) => counts.get(b) - counts.get(a))
  return [...new Set(folders.slice(0, 3).join('-').split('-'))].join('-')
}

/**
 * Bundles our modules and returns their paths. Entry points share modules through `chunks`.
 *
 * @param resolvePackage returns what to import for a package, or undefined to bundle it.
 */
async function writeModules(input, dir, format, resolvePackage) {
  const extension = format === 'esm' ? 'js' : 'cjs'
  const prelude = join(dir, PRELUDE)
  const plugin = {
    name: 'imports',
    resolveId(id, importer) {
      if (basename(id) === PRELUDE)
        return format === 'esm' ? { id: prelude, external: 'absolute' } : EMPTY
      if (importer === undefined || /^[.#]/.test(id)) return null
      const imported = resolvePackage(id, importer)
      return imported === undefined ? null : { id: imported, external: 'absolute' }
    },
    renderChunk(code, { fileName }) {
      // Files of the package outside of the bundle are imported by their relative path.
      return code.replace(/(?<=from |import |import\(|require\()"(?:[^"\\]|\\.)+"/g, (quoted) => {
        if (!quoted.startsWith(JSON.stringify(dirname(dir)).slice(0, -1))) return quoted
        const path = relative(dirname(join(dir, fileName)), JSON.parse(quoted)).replaceAll(
          '\\',
          '/',
        )
        return JSON.stringify(path.startsWith('.') ? path : `./${path}`)
      })
    },
  }
  const modules = await bundle(input, [plugin], {
    dir,
    format,
    entryFileNames: `[name].${extension}`,
    chunkFileNames: (chunk) => `chunks/${nameChunk(chunk)}.${extension}`,
    // A program's bundler drops unused files whole, so the errors come without the rest of the client.
    codeSplitting: { groups: [{ name: 'errors', test: (id) => id === ERRORS }] },
    ...(format === 'cjs' && { minify: SHORT_VARIABLES }),
  })
  if (format === 'esm') {
    const code = await readFile(join(DIST, 'client/host', PRELUDE), 'utf8')
    await writeFile(prelude, code.replace(/^\/\/# sourceMappingURL=.*/m, ''))
  }
  return modules
}

/** Writes other packages as CommonJS, which both of our formats can load. Returns their modules. */
async function writeIncluded(ids, dir) {
  const input = Object.fromEntries(ids.map((id) => [toFileName(id), id]))
  const names = { entryFileNames: 'chunks/[name].cjs', chunkFileNames: 'chunks/[name].cjs' }
  const modules = await bundle(input, [], { dir, format: 'cjs', ...names })
  // An `import` scans a CommonJS file for its exports, which is slow. A short file lists them.
  for (const [file, id] of Object.entries(input)) {
    const exported = Object.keys(await import(id)).filter((name) =>
      /^(?!default$|__)\w+$/.test(name),
    )
    const lines = exported.map((name) => `exports.${name} = all.${name}\n`)
    const code = `const all = require('./chunks/${file}.cjs')\n${lines.join('')}`
    await writeFile(join(dir, `${file}.cjs`), code)
  }
  return modules
}

/** Writes a bundle, and returns the paths of its modules. */
async function bundle(input, plugins, output) {
  const emptyModules = {
    name: 'empty-modules',
    resolveId: (id) => (id === UNUSED_PACKAGE ? EMPTY : null),
    load: (id) => (id === EMPTY ? '' : null),
  }
  const { output: chunks } = await build({
    input,
    cwd: ROOT,
    platform: 'node',
    tsconfig: false,
    plugins: [emptyModules, ...plugins],
    preserveEntrySignatures: 'strict',
    checks: { pluginTimings: false },
    onLog(level, { message }) {
      if (level === 'warn') throw new Error(message)
    },
    output: {
      // Stack traces keep the names of classes and functions.
      keepNames: true,
      minifyInternalExports: false,
      comments: { legal: true, annotation: true, jsdoc: false },
      // `import()` throws in Jest.
      dynamicImportInCjs: false,
      ...output,
    },
  })
  return chunks.flatMap(({ moduleIds }) => moduleIds)
}

function toPackageName(id) {
  return /^(@[^/]+\/)?[^/]+/.exec(id)[0]
}

function toFileName(id) {
  return id.replace('@', '').replaceAll('/', '-')
}
