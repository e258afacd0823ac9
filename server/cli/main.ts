#!/usr/bin/env node
/**
 * The released path of the `conclave` command, the same in the repository and in the package. It
 * runs the bundle of cli/start.ts, which starts a third faster than its modules.
 */

await import(new URL('../../package/esm/main.js', import.meta.url).href)
