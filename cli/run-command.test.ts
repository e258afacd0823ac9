/** The command as a whole. */

import { expect, test } from '@jest/globals'
import { runInProcess } from '../test/support/tools/own-command.js'

test.each([
  ['c', 'compaction'],
  ['cr', 'cron'],
  ['cre', 'credentials'],
  ['do', 'downgrade'],
  ['doc', 'doctor'],
  ['i', 'import'],
  ['in', 'init'],
  ['r', 'role'],
])('the prefix %s means %s: later commands leave it unambiguous', async (prefix, command) => {
  const { stdout } = await runInProcess([prefix, '--help'])
  expect(stdout).toMatch(new RegExp(`^Usage: conclave ${command} `))
})

test('a prefix of server fails, because it starts no member', async () => {
  const { code, stderr } = await runInProcess(['serv'])
  expect(stderr).toContain("'server' must be the first word, in full")
  expect(code).not.toBe(0)
})
