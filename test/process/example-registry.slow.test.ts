/** Runs the service discovery example. */

import { expect, test } from '@jest/globals'
import { runProgram } from './run-program.js'

test('all instances are replaced without a failed request', async () => {
  const { stdout, stderr, code } = await runProgram('dist/examples/registry/main.js')
  expect(stderr).toBe('')
  expect(stdout).toMatch(/\d+ requests served by .*dot, eve, fay; 0 failed/)
  expect(stdout).toMatch(/change {2}ann is draining/)
  expect(stdout).toMatch(/its connection closes:.*down {4}dot/s)
  expect(code).toBe(0)
}, 90_000)
