/** `npm run demo` completes and loses no write. */

import { expect, test } from '@jest/globals'
import { runProgram } from './run-program.js'

test('the demo survives the loss of an instance and of the leader, and exits with 0', async () => {
  const { stdout, stderr, code } = await runProgram('dist/examples/demo/main.js')
  expect(stderr).toBe('')
  expect(stdout).toMatch(/the dashboard is at http:\/\/127\.0\.0\.1:\d+\/\n/)
  expect(stdout).toMatch(/(blue|green) leads "reconciler" after \d+ ms/)
  expect(stdout).toMatch(/(blue|green) holds "ledger" after \d+ ms/)
  expect(stdout).toMatch(/answered by blue, green\n/)
  expect(stdout).toMatch(/is the leader, writes continue after \d+ ms/)
  expect(stdout).toMatch(/acknowledged writes, 0 lost/)
  expect(stdout).toMatch(/ticks of "invoices" ran, 0 twice/)
  // Colors are only for terminals.
  expect(stdout).not.toContain('\u001b[')
  expect(code).toBe(0)
}, 90_000)
