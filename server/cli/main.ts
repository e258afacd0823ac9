#!/usr/bin/env node
/**
 * The path of the `conclave` command, the same in the repository and in the package. The package
 * has the rest of the command only as a bundle.
 */

import { existsSync } from 'node:fs'

const isCompiled = existsSync(new URL('start.js', import.meta.url))
await import(isCompiled ? './start.js' : '../../package/esm/main.js')
