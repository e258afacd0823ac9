/** Tests that the command has the commands and flags of etcdctl and etcdutl, and their prefixes. */

import { describe, expect, test } from '@jest/globals'
import { conclave } from '../snapshot/workspace.js'
import { ETCD_COMMANDS } from './etcd-commands.js'

describe.each(Object.entries(ETCD_COMMANDS))('%s', (_tool, commands) => {
  test.each(Object.entries(commands))('%s', async (command, flags) => {
    // The first unknown word is reported before anything runs.
    const words = flags
      .split(' ')
      .filter(Boolean)
      .map((flag) => `${flag}=1`)
    const { stderr } = await conclave(...command.split(' '), ...words, '--last')
    expect(stderr).toBe('Error: unknown flag: --last\n')
  })
})

test.each([
  ['a list', 'alarm list'],
  ['c', 'compaction'],
  ['comp', 'compaction'],
  ['compl', 'completion'],
  ['de', 'del'],
  ['def', 'defrag'],
  ['g', 'get'],
  ['p', 'put'],
  ['r l', 'role list'],
  ['s sa', 'snapshot save'],
  ['u', 'up'],
  ['us l', 'user list'],
])('"%s" means "%s"', async (prefix, name) => {
  expect((await conclave(...prefix.split(' '), '--help')).stdout).toContain(
    `Usage: conclave ${name} `,
  )
})

test('an ambiguous prefix lists the commands', async () => {
  expect(await conclave('l')).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('lease, lock'),
  })
})

test('options lists the global flags', async () => {
  const { stdout } = await conclave('options')
  for (const flag of ETCD_COMMANDS.etcdctl['options']!.split(' ')) expect(stdout).toContain(flag)
})
