/** The simulation finds each canary. Needs `dist`: run `npm run build` first. */

import { readFileSync } from 'node:fs'
import { expect, test } from '@jest/globals'
import { ROOT, runProgram } from '../../support/packed.js'
import { CANARIES } from './canaries.js'

const LIMIT_MS = 3_600_000

/** Where each search starts: at a seed that has found the bug. If it no longer does, the search goes on. */
const FIRST_SEEDS: Record<string, number> = JSON.parse(
  readFileSync('test/sim/canaries/first-seeds.json', 'utf8'),
)

test.each(CANARIES.map(({ name }) => name))(
  '%s',
  async (name) => {
    const flags = [`--canary=${name}`, `--from=${FIRST_SEEDS[name] ?? 1}`, '--jobs=1']
    const args = ['dist/test/sim/command/main.js', ...flags]
    const { stdout, stderr } = await runProgram(process.execPath, args, {
      cwd: ROOT,
      timeout: LIMIT_MS,
    })
    expect(stdout + stderr).toContain(`${name}: found by seed`)
  },
  LIMIT_MS,
)
