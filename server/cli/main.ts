#!/usr/bin/env node
/**
 * The released path of the `conclave` command, the same in the repository and in the package. It
 * runs the bundle of cli/start.ts.
 */

import { createRequire, enableCompileCache } from 'node:module'
import { fileURLToPath } from 'node:url'

// Node runs what it finds in the cache, so its default, the temporary directory, would let other
// users add code. If the installation is read-only, the command runs without a cache.
enableCompileCache(fileURLToPath(new URL('../../compile-cache', import.meta.url)))

await createRequire(import.meta.url)('../../package/command/main.cjs').finished
