/**
 * Finds the copies of a package that the running program may have loaded.
 *
 * After `npm install ../conclave`, which links the package, conclave and the program load different
 * copies of `@grpc/grpc-js` and `node-cron`. The same happens with a package that has separate
 * builds for `import` and `require`. A setting made in one copy has no effect in the others.
 */

import { createRequire } from 'node:module'
import { dirname, join, resolve, sep } from 'node:path'

/**
 * Loads the copies that the program finds from its main script and from the working directory, in
 * their builds for `require` and for `import`. Copies that cannot be loaded are left out.
 */
export function loadProgramCopies<Module extends object>(name: string): Module[] {
  const copies = new Set<Module>()
  const tryLoad = (load: () => Module) => {
    try {
      copies.add(load())
    } catch {
      // The package is not installed there, or is part of a bundle.
    }
  }
  for (const directory of listDirectories())
    tryLoad(() => {
      const load = createRequire(join(directory, 'index.js'))
      const path = load.resolve(name)
      tryLoad(() => load(findImportEntry(name, path, load)))
      return load(path)
    })
  return [...copies]
}

/** Returns the directories from which the program may resolve packages. */
function listDirectories(): string[] {
  const main = resolve(process.argv[1] ?? '.')
  return [dirname(main), main, process.cwd()]
}

/** Returns the package's entry point for `import`. @param path its entry point for `require`. */
function findImportEntry(name: string, path: string, load: NodeJS.Require): string {
  const folder = `${sep}${join('node_modules', name)}${sep}`
  const root = path.slice(0, path.lastIndexOf(folder) + folder.length)
  const { module } = load(join(root, 'package.json')) as { module?: string }
  return module === undefined ? path : join(root, module)
}
