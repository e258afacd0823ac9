#!/usr/bin/env node
/**
 * The released path of the `conclave` command, the same in the repository and in the package. It
 * runs the bundle of cli/start.ts.
 */

import { statSync } from 'node:fs'
import { createRequire, enableCompileCache } from 'node:module'
import { fileURLToPath } from 'node:url'

const dist = fileURLToPath(new URL('../..', import.meta.url))
// Node runs what it finds in the cache, so its default, the temporary directory, would let other
// users add code. The package's owner could not delete a cache that root has written.
if (process.geteuid === undefined || process.geteuid() === statSync(dist).uid)
  enableCompileCache(`${dist}compile-cache`)

await createRequire(import.meta.url)('../../package/command/main.cjs').finished
