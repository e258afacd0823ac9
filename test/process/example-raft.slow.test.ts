/** Runs the example of a replicated store. */

import { expect, test } from '@jest/globals'
import { runProgram } from './run-program.js'

test('the store counts every increment once although its leader is killed', async () => {
  const { stdout, code } = await runProgram('dist/examples/raft/main.js')
  expect(stdout).toMatch(/^Killed the leader (.) with SIGKILL .*\nStarted \1 again$/m)
  expect(stdout).toMatch(/^Counters: a=(9\d\d) b=\1 c=\1$/m)
  expect(stdout).toContain('No increment was lost or counted twice.')
  expect(code).toBe(0)
}, 90_000)
