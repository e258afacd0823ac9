/** The page on the `conclave` command lists every command. */

import { readFile } from 'node:fs/promises'
import { expect, test } from '@jest/globals'
import { Command } from 'commander'
import { addSnapshotCommands } from '../../cli/cluster/snapshot/commands.js'
import { addClientCommands } from '../../cli/etcd/commands/client-commands.js'

test('docs/reference/commands.md lists every client command', async () => {
  const page = await readFile('docs/reference/commands.md', 'utf8')
  const rowOf = (name: string) => page.split('\n').find((line) => line.startsWith(`| \`${name}`))
  const program = new Command()
  addClientCommands(program, () => async () => {})
  addSnapshotCommands(program, () => async () => {})
  const missing = program.commands.flatMap((command) => {
    const row = rowOf(command.name()) ?? ''
    const names = [command, ...command.commands].map((one) => one.name())
    return names.filter((name) => !row.includes(name))
  })
  expect(program.commands.length).toBeGreaterThan(10)
  expect(missing).toEqual([])
})
