/** Names, arguments, flags and help texts of the client commands. */

import type { Command } from 'commander'
import { parseCount } from '../../../server/config/go-values.js'
import { CLUSTER_VERSION, CONCLAVE_VERSION } from '../../../server/config/version.js'
import type { Action, Runner } from '../../core/cli-context.js'
import { ExitCode } from '../../core/cli-error.js'
import { AT_FLAG_HELP } from '../../core/flags/at-flag.js'
import { createLockTimeout, parseLengthMs } from '../../core/flags/flag-builders.js'
import { createFlagParser, createSwitch } from '../../core/flags/flag-values.js'
import { authDisable, authEnable, authStatus } from './auth.js'
import { addDelFlags, del } from './del.js'
import { addGetFlags, get } from './get.js'
import { leaseGrant, leaseKeepAlive, leaseList, leaseRevoke, leaseTimeToLive } from './lease.js'
import { alarmDisarm, alarmList, compaction, createDowngradeAction } from './maintenance.js'
import { memberAdd, memberList, memberPromote, memberRemove, memberUpdate } from './member.js'
import { addPutFlags, put } from './put.js'
import {
  roleAdd,
  roleDelete,
  roleGet,
  roleGrantPermission,
  roleList,
  roleRevokePermission,
} from './role.js'
import { txn } from './txn.js'
import {
  userAdd,
  userDelete,
  userGet,
  userGrantRole,
  userList,
  userPasswd,
  userRevokeRole,
} from './user.js'
import { addWatchFlags, watch } from './watch.js'

const CLUSTER_FLAG = ['--cluster', 'Use all members of the cluster, not only --endpoints'] as const

/** Adds all client commands to the program. */
export function addClientCommands(program: Command, run: Runner): void {
  const add: AddSubcommand = (parent, name, usage, text) =>
    parent.command(name).usage(usage).description(text).argument('[words...]')
  const addGroup = (name: string, text: string) =>
    program.command(name).usage('<command>').description(text).helpCommand(false)

  program.commandsGroup('Keys:')
  addKeyCommands(add, program, run)

  program.commandsGroup('Coordination:')
  addLeaseCommands(add, addGroup('lease', 'Manage leases'), run)
  add(
    program,
    'lock',
    '[options] <name> [command...]',
    'Hold a lock until interrupted, or while a command runs',
  )
    .option('--ttl <seconds>', 'Lease TTL in seconds', createFlagParser('ttl', parseCount))
    .option(
      '--wait <time>',
      `Exit with ${ExitCode.LOCK_BUSY} if the lock is still held after this time; 0 tries once (default: no limit)`,
      createFlagParser('wait', parseLengthMs),
    )
    .action(run(loadOnRun(async () => (await import('./lock.js')).lock)))
  add(
    program,
    'elect',
    '[options] <name> [proposal]',
    'Campaign for leadership, or observe leaders',
  )
    .option('-l, --listen', 'Observe the election')
    .action(run(loadOnRun(async () => (await import('./elect.js')).elect)))

  program.commandsGroup('Cluster:')
  addMemberCommands(add, addGroup('member', 'Manage the members of the cluster'), run)
  add(program, 'move-leader', '[options] <id>', 'Transfer leadership to another member').action(
    run(loadOnRun(async () => (await import('./move-leader.js')).moveLeader)),
  )
  addEndpointCommands(add, addGroup('endpoint', 'Check the health and status of endpoints'), run)
  add(program, 'defrag', '[options]', 'Return free space in the database to the file system')
    .addOption(createSwitch(...CLUSTER_FLAG))
    .option('--data-dir <path>', 'Defragment the data directory of a stopped member')
    .addOption(createLockTimeout())
    .action(run(loadOnRun(async () => (await import('./defrag.js')).defrag)))
  const alarm = addGroup('alarm', 'Manage alarms')
  add(alarm, 'list', '[options]', 'List the alarms').action(run(alarmList))
  add(alarm, 'disarm', '[options]', 'Disarm all alarms').action(run(alarmDisarm))
  addDowngradeCommands(add, addGroup('downgrade', 'Lower the cluster version'), run)
  add(program, 'version', '[options]', 'Print the version').action(
    run(version, { skipsPrompt: true }),
  )

  program.commandsGroup('Authentication:')
  const auth = addGroup('auth', 'Enable or disable authentication')
  add(auth, 'enable', '[options]', 'Enable authentication').action(run(authEnable))
  add(auth, 'disable', '[options]', 'Disable authentication').action(run(authDisable))
  add(auth, 'status', '[options]', 'Print whether it is enabled').action(run(authStatus))
  addUserCommands(add, addGroup('user', 'Manage users'), run)
  addRoleCommands(add, addGroup('role', 'Manage roles and their permissions'), run)
}

type AddSubcommand = (parent: Command, name: string, usage: string, text: string) => Command

/** Delays loading a module with many dependencies until its command runs. */
function loadOnRun<Options>(load: () => Promise<Action<Options>>): Action<Options> {
  return async (...call) => (await load())(...call)
}

function addKeyCommands(add: AddSubcommand, program: Command, run: Runner): void {
  const putText = 'Write a key; without [value], the value is read from standard input'
  addPutFlags(add(program, 'put', '[options] <key> [value]', putText)).action(run(put))
  addGetFlags(add(program, 'get', '[options] <key> [range_end]', 'Read a key or a range of keys'))
    .option('--at <time>', AT_FLAG_HELP)
    .action(run(get))
  addDelFlags(
    add(program, 'del', '[options] <key> [range_end]', 'Delete a key or a range of keys'),
  ).action(run(del))
  add(program, 'txn', '[options]', 'Run a transaction from standard input')
    .option('-i, --interactive', 'Prompt for each part')
    .action(run(txn))
  addWatchFlags(
    add(program, 'watch', '[options] <key> [range_end] [-- command...]', 'Print changes to keys'),
  ).action(run(watch))
  add(program, 'compaction', '[options] <revision>', 'Remove the history before a revision')
    .option('--physical', 'Wait until the history has been removed from the database')
    .action(run(compaction))
}

function addLeaseCommands(add: AddSubcommand, lease: Command, run: Runner): void {
  add(lease, 'grant', '<seconds>', 'Create a lease').action(run(leaseGrant))
  add(lease, 'revoke', '<id>', 'Revoke a lease and delete its keys').action(run(leaseRevoke))
  add(lease, 'timetolive', '[options] <id>', 'Print the remaining TTL of a lease')
    .option('--keys', 'Print the keys attached to the lease')
    .action(run(leaseTimeToLive))
  add(lease, 'list', '[options]', 'List all leases').action(run(leaseList))
  add(lease, 'keep-alive', '[options] <id>', 'Renew a lease until it expires or is revoked')
    .option('--once', 'Renew the lease once and exit')
    .action(run(leaseKeepAlive))
}

function addMemberCommands(add: AddSubcommand, member: Command, run: Runner): void {
  const peerUrls = ['--peer-urls <urls>', 'Comma-separated peer URLs of the member'] as const
  add(member, 'list', '[options]', 'List the members')
    .option('--consistency <l|s>', 'l: linearizable; s: serializable', 'l')
    .action(run(memberList))
  add(member, 'add', '[options] <name>', 'Add a member, and print the settings to start it with')
    .option(...peerUrls)
    .option('--learner', 'Add the member as a learner, without a vote')
    .action(run(memberAdd))
  add(member, 'remove', '[options] <id>', 'Remove a member').action(run(memberRemove))
  add(member, 'update', '[options] <id>', 'Change the peer URLs of a member')
    .option(...peerUrls)
    .action(run(memberUpdate))
  add(member, 'promote', '[options] <id>', 'Give a learner a vote').action(run(memberPromote))
}

function addDowngradeCommands(add: AddSubcommand, downgrade: Command, run: Runner): void {
  add(downgrade, 'validate', '<version>', 'Check the target version').action(
    run(createDowngradeAction('VALIDATE')),
  )
  add(downgrade, 'enable', '<version>', 'Start a downgrade').action(
    run(createDowngradeAction('ENABLE')),
  )
  add(downgrade, 'cancel', '[options]', 'Cancel the downgrade').action(
    run(createDowngradeAction('CANCEL')),
  )
}

function addEndpointCommands(add: AddSubcommand, endpoint: Command, run: Runner): void {
  add(endpoint, 'health', '[options]', 'Check that each endpoint can commit a proposal')
    .addOption(createSwitch(...CLUSTER_FLAG))
    .action(run(loadOnRun(async () => (await import('./endpoint.js')).endpointHealth)))
  add(endpoint, 'status', '[options]', 'Print the version, database size, leader and Raft state')
    .addOption(createSwitch(...CLUSTER_FLAG))
    .action(run(loadOnRun(async () => (await import('./endpoint.js')).endpointStatus)))
  add(endpoint, 'hashkv', '[options]', 'Print a hash of the keys and their history')
    .addOption(createSwitch(...CLUSTER_FLAG))
    .option('--rev <n>', 'Hash up to this revision', createFlagParser('rev', parseCount))
    .action(run(loadOnRun(async () => (await import('./endpoint.js')).endpointHashKv)))
}

function addUserCommands(add: AddSubcommand, user: Command, run: Runner): void {
  const interactive = createSwitch(
    '--interactive',
    'With =false, read the password from standard input without prompts',
  ).default(true, 'true')
  add(user, 'add', '[options] <name[:password]>', 'Add a user')
    .addOption(interactive)
    .option('--new-user-password <password>', 'Password of the new user')
    .addOption(createSwitch('--no-password', 'Allow authentication only by client certificate'))
    .action(run(userAdd, { skipsPrompt: true }))
  add(user, 'delete', '<name>', 'Delete a user').action(run(userDelete))
  add(user, 'get', '[options] <name>', 'Print the roles of a user')
    .option('--detail', 'Print the permissions of each role')
    .action(run(userGet))
  add(user, 'list', '[options]', 'List all users').action(run(userList))
  add(user, 'passwd', '[options] <name>', 'Change the password of a user')
    .addOption(interactive)
    .action(run(userPasswd, { skipsPrompt: true }))
  add(user, 'grant-role', '<name> <role>', 'Grant a role to a user').action(run(userGrantRole))
  add(user, 'revoke-role', '<name> <role>', 'Revoke a role from a user').action(run(userRevokeRole))
}

function addRoleCommands(add: AddSubcommand, role: Command, run: Runner): void {
  const addWithRange = (name: string, usage: string, text: string) =>
    add(role, name, `[options] ${usage} <key> [range_end]`, text)
      .option('--prefix', 'All keys that start with <key>')
      .option('--from-key', 'All keys that are greater than or equal to <key>')
  add(role, 'add', '<name>', 'Add a role').action(run(roleAdd))
  add(role, 'delete', '<name>', 'Delete a role').action(run(roleDelete))
  add(role, 'get', '<name>', 'Print the permissions of a role').action(run(roleGet))
  add(role, 'list', '[options]', 'List all roles').action(run(roleList))
  addWithRange('grant-permission', '<name> <type>', 'Grant read, write or readwrite').action(
    run(roleGrantPermission),
  )
  addWithRange('revoke-permission', '<name>', 'Revoke a permission').action(
    run(roleRevokePermission),
  )
}

const version: Action<unknown> = async (context) => {
  const api = CLUSTER_VERSION.split('.').slice(0, 2).join('.')
  context.print([`conclave version: ${CONCLAVE_VERSION}`, `API version: ${api}`])
  return ExitCode.SUCCESS
}
