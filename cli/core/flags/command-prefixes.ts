/** Finds commands by a prefix of their name. */

import type { Command } from 'commander'

/**
 * Top-level commands that take precedence, so that a new command does not make a prefix in a script
 * ambiguous: those of the first release, then the other commands of etcdctl.
 */
const PRECEDENCE = [
  'alarm compaction del elect endpoint get lease lock member move-leader put txn up version watch',
  'auth check completion defrag downgrade make-mirror options role snapshot user',
].map((names) => names.split(' '))

/** Top-level commands that a prefix means only if it matches none that came before them. */
const LAST_CHOICES = [
  'cron leaders locks queue services',
  'certs credentials doctor init register',
  'shards',
].map((names) => names.split(' '))

/** Returns the subcommands that a word may mean: exactly one unless it is unknown or ambiguous. */
export function matchCommands(parent: Command, word: string): Command[] {
  if (word === '') return []
  const filter = (matches: (name: string) => boolean) =>
    parent.commands.filter((one) => [one.name(), ...one.aliases()].some(matches))
  const exact = filter((name) => name === word)
  if (exact.length > 0) return exact
  const found = filter((name) => name.startsWith(word))
  if (parent.parent !== null) return found
  const best = Math.min(...found.map(rank))
  return found.filter((one) => rank(one) === best)
}

/** Of the commands that a prefix matches, it means those with the lowest rank. */
function rank(command: Command): number {
  const find = (groups: string[][]) => groups.findIndex((names) => names.includes(command.name()))
  const preferred = find(PRECEDENCE)
  return preferred >= 0 ? preferred : PRECEDENCE.length + 1 + find(LAST_CHOICES)
}
