/** Runs the files in two pools of workers at once. background.mjs describes the second. */

import { mkdtempSync, rmSync } from 'node:fs'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { isBackgroundFile } from './background.mjs'

const Runner = createRequire(import.meta.url)('jest-runner').default

// See test/support/processes/environment.ts.
if (process.env.NODE_EXTRA_CA_CERTS) process.env.REGISTRY_CA_CERTS = process.env.NODE_EXTRA_CA_CERTS
delete process.env.NODE_EXTRA_CA_CERTS

// Test files share what they build here.
const directory = mkdtempSync(join(tmpdir(), 'conclave-run-'))
process.env.TEST_RUN_DIR = directory
process.once('exit', () => rmSync(directory, { recursive: true, force: true }))

export default class TwoPools extends Runner {
  async runTests(tests, watcher, options) {
    if (options.serial) return super.runTests(tests, watcher, options)
    const background = tests.filter(({ path }) => isBackgroundFile(path))
    const others = tests.filter((test) => !background.includes(test))
    const pools = [others, background].filter((pool) => pool.length > 0)
    await Promise.all(pools.map((pool) => super.runTests(pool, watcher, options)))
  }
}
