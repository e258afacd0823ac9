/** The entry points of the package, from `exports` in package.json. */

import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { ROOT } from './paths.mjs'

const { name, exports } = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'))

/** Import name by source file, without its extension: `recipes/index` is `conclave/recipes`. */
export const IMPORT_NAMES = new Map(
  Object.entries(exports).flatMap(([subpath, target]) => {
    const source = target['conclave-source']?.replace(/^\.\/|\.ts$/g, '')
    return source === undefined ? [] : [[source, name + subpath.slice(1)]]
  }),
)
