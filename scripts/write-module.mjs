/** Writes generated modules. */

import { mkdir, rename, writeFile } from 'node:fs/promises'
import { dirname } from 'node:path'

/** Replaces a file in one step, since programs may import it while a package is being packed. */
export async function writeModule(path, code) {
  await mkdir(dirname(path), { recursive: true })
  const temporary = `${path}.${process.pid}.tmp`
  await writeFile(temporary, code)
  await rename(temporary, path)
}
