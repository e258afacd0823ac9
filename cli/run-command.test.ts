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
