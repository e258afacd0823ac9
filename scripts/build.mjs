/** Writes the files of the package `conclave` to `dist/package`. Run the compiler first. */

import { MANIFEST, ROOT, writePackageFiles } from './package-files.mjs'

await writePackageFiles(MANIFEST, ROOT)
