/** Runs the lock example. */

import { expect, test } from '@jest/globals'
import { runProgram } from './run-program.js'

test('the resource rejects a write from a worker that was paused and has lost its lock', async () => {
  const { stdout, stderr, code } = await runProgram('dist/examples/lock/main.js')
  expect(stderr).toMatch(
    /^(.*This process lost the lock 'example\/printer'.*\n|\(Use `node .*\n)+$/,
  )
  const [, late, token] = /(\w+) writes with token (\d+): rejected/.exec(stdout)!
  expect(stdout).toContain(`${late} holds the lock with token ${token} and writes`)
  expect(stdout).toContain(`${late} notices that its lock is lost`)
  expect(stdout.trimEnd()).toMatch(/\d+ writes accepted, 0 with an outdated token$/)
  expect(code).toBe(0)
}, 60_000)
