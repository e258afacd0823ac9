/** Names, flags and help texts of the commands of `ETCDCTL_API=2 etcdctl`. */

import type { Command } from 'commander'
import { GoSyntaxError, parseCount } from '../../../server/config/go-values.js'
import type { Runner } from '../../core/cli-context.js'
import { createFlagParser } from '../../core/flags/flag-values.js'
import type { Verb, VerbFlags } from './verbs.js'

/** Adds the commands to the program. They work on v3 keys, and need no `--enable-v2`. */
export function addV2Commands(program: Command, run: Runner): void {
  const add = (verb: Verb, usage: string, text: string) =>
    program
      .command(verb)
      .usage(`[options] ${usage}`.trim())
      .description(text)
      .argument('[words...]')
      .action(
        run<VerbFlags>(async (...call) => (await import('./verbs.js')).runVerb(verb, ...call)),
      )
  const addWithOutput: typeof add = (...words) =>
    add(...words).option('-o, --output <format>', 'Output format: simple, extended or json')
  const addWrite: typeof add = (...words) =>
    addWithOutput(...words).option(...toCountFlag('ttl', 'Time to live in seconds'))

  program.commandsGroup('Directories (v2 commands):')
  addWrite('set', '<key> [value]', 'Write a key')
    .option('--swap-with-value <value>', 'Only if the key has this value')
    .option(...toCountFlag('swap-with-index', 'Only if the key was modified at this index'))
  addWrite('mk', '<key> [value]', 'Create a key that does not exist').option(
    '--in-order',
    'Create a numbered key in the directory <key>',
  )
  addWrite('update', '<key> [value]', 'Change an existing key')
  addWithOutput('rm', '<key>', 'Delete a key or a directory')
    .option('--dir', 'Also delete an empty directory')
    .option('-r, --recursive', 'Also delete a directory with its contents')
    .option('--with-value <value>', 'Only if the key has this value')
    .option(...toCountFlag('with-index', 'Only if the key was modified at this index'))
  addWrite('mkdir', '<key>', 'Create a directory')
  addWrite('setdir', '<key>', 'Create a directory, or replace a key with one')
  addWrite('updatedir', '<key>', 'Change the time to live of a directory')
  addWithOutput('rmdir', '<key>', 'Delete an empty directory or a key')
  addWithOutput('ls', '[key]', 'List a directory')
    .option('-r, --recursive', 'Also list subdirectories')
    .option('--sort', 'Sort by name')
    .option('-p, --slash', 'Append / to directories')
    .option('-q, --quorum', 'Linearizable read')
  add('exec-watch', '<key> -- <command...>', 'Run a command for each change')
    .option('-r, --recursive', 'Also watch the keys below <key>')
    .option(...toCountFlag('after-index', 'Start after this index'))
  add('cluster-health', '', 'Check the health of all members').option(
    '-f, --forever',
    'Repeat every 10 seconds',
  )
}

function toCountFlag(name: string, text: string) {
  const parse = (word: string) => {
    if (word.startsWith('-')) throw new GoSyntaxError('must not be negative')
    return parseCount(word)
  }
  return [`--${name} <n>`, text, createFlagParser(name, parse)] as const
}
