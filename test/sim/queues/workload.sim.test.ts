/** Runs the queue workload of `npm run sim`. Needs `dist`: run `npm run build` first. */

import { expect, test } from '@jest/globals'
import { byDepth, FIRST_SEED, IS_FULL } from '../../support/depth.js'
import { ROOT, runProgram } from '../../support/packed.js'

/** The seeds need minutes of CPU time, and CI runs them with a low priority. */
const LIMIT_MS = 3_600_000

test(
  'a queue keeps its guarantees while its dispatchers fail',
  async () => {
    const args = [
      'dist/test/sim/command/main.js',
      '--workload=queue',
      '--jobs=1',
      `--from=${FIRST_SEED}`,
      `--seeds=${byDepth(3, 50)}`,
    ]
    const options = { cwd: ROOT, timeout: LIMIT_MS }
    const { stdout, stderr, code } = await runProgram(process.execPath, args, options)
    const output = stdout + stderr
    if (code !== 0) throw new Error(output)
    if (!IS_FULL) return
    for (const count of ['(kill|pause|cut)Dispatcher', 'item results', 'items upserted'])
      expect(output).toMatch(new RegExp(`${count} +[1-9]`))
  },
  LIMIT_MS,
)
