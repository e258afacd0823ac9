/** Locates this installation, whether the command runs from its sources, compiled or bundled. */

import { existsSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'

function findRoot(path: string): string {
  const parent = dirname(path)
  return parent === path || existsSync(join(parent, 'dist/package')) ? parent : findRoot(parent)
}

/** The folder that contains `dist` and `deploy`. */
export const PACKAGE_ROOT = findRoot(fileURLToPath(import.meta.url))
