/** The simulation finds each canary. Needs `dist`: run `npm run build` first. */

import { expect, test } from '@jest/globals'
import { ROOT, runProgram } from '../../support/packed.js'
import { CANARIES } from './canaries.js'

const LIMIT_MS = 3_600_000

test.each(CANARIES.map(({ name }) => name))(
  '%s',
  async (name) => {
    const args = ['dist/test/sim/command/main.js', `--canary=${name}`, '--jobs=1']
    const { stdout, stderr } = await runProgram(process.execPath, args, {
      cwd: ROOT,
      timeout: LIMIT_MS,
    })
    expect(stdout + stderr).toContain(`${name}: found by seed`)
  },
  LIMIT_MS,
)
