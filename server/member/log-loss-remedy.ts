/** Tells the operator what to do about a member whose log is damaged or incomplete. */

import { resolve } from 'node:path'
import type { MemberConfig } from '../config/config.js'
import { DATA_LOSS_REMEDY, REPLACEMENT_REMEDY } from '../host/disk/disk-remedy.js'
import type { StateMachine } from '../state/machine.js'

/**
 * Returns sentences of advice that fit the members in the database.
 *
 * @param machine undefined if the database cannot be opened.
 */
export function logLossRemedy(config: MemberConfig, machine: StateMachine | undefined): string {
  if (machine === undefined || machine.appliedIndex === 0) return DATA_LOSS_REMEDY
  const members = machine.members.list()
  const [voter, ...others] = members.filter(({ isLearner }) => !isLearner)
  if (others.length > 0 || (members.length > 1 && voter?.name !== config.name))
    return REPLACEMENT_REMEDY
  const warning = 'This member is the only voter, so do not delete its data.'
  // A backup does not contain the state of an application.
  if (machine.application !== undefined)
    return `${warning} Move its data directory away, and restore a copy of that directory`
  const directories = [config.dataDir, config.walDir].flatMap((path) => (path ? resolve(path) : []))
  const [dataDir, walDir] = directories
  const urls = config.initialAdvertisePeerUrls
  const command = [
    ...['conclave', 'snapshot', 'restore', resolve(dataDir!, 'member', 'db')],
    ...['--skip-hash-check', '--ran-until=now', `--name=${config.name}`],
    `--initial-advertise-peer-urls=${urls.join()}`,
    `--initial-cluster=${urls.map((url) => `${config.name}=${url}`).join()}`,
    `--data-dir=${dataDir}.restored`,
    ...(walDir === undefined ? [] : [`--wal-dir=${walDir}.restored`]),
  ]
  const moves = directories.map((path) => `move ${path} away and ${path}.restored into its place`)
  return `${warning} Restore its database, which may lack the last writes: stop the member, run "${command.map(quote).join(' ')}" as its user, then ${moves.join(', and ')}`
}

function quote(word: string): string {
  return /^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`
}
