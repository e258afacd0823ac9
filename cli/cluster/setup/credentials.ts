/**
 * `conclave credentials`: gives a service a user, the least role, and the variables to connect with.
 *
 * With the folder of `conclave init`, it connects as that folder's root and writes files there.
 * Without one, it connects like any other command and prints the variables.
 */

import { resolve } from 'node:path'
import type { Client, Permission } from '../../../client/index.js'
import { readUsers } from '../../../doctor/internal.js'
import { checkName, checkSegment, hasCode } from '../../../recipes/internal.js'
import type { CliContext } from '../../core/cli-context.js'
import { badArguments, CliError, ExitCode, toCliError } from '../../core/cli-error.js'
import { withFileErrors } from '../snapshot/file-errors.js'
import { connectAsRoot } from './admin-files.js'
import { ClusterFolder, DAY_MS } from './cluster-folder.js'
import { describeChanges } from './grant-set.js'
import { type LimitFlags, toLimits } from './limit-flags.js'
import {
  DEPLOYMENT_HINT,
  formatDeployCommand,
  formatRootCommand,
  formatSecretCommand,
} from './next-steps.js'
import { type GrantFlags, listFlagGrants } from './permissions.js'
import { createPassword, POD_MOUNT_PATH, ServiceFolder } from './service-folder.js'
import { ServiceUser, type UserKind } from './service-user.js'
import { formatVariables, quote } from './variables.js'
import {
  addPermissions,
  describeLeftovers,
  describeLiteralStars,
  namesPermissions,
  type PermissionRequest,
  removePermissions,
  removeStars,
} from './wanted-permissions.js'

/** Flags of `credentials`. */
export interface CredentialsFlags extends GrantFlags, LimitFlags {
  readonly dir: string
  readonly days: number
  readonly viewer?: boolean
  readonly revoke?: boolean
  readonly newPassword?: boolean
  readonly mountPath?: string
}

/** One run of the command. */
interface Call extends PermissionRequest {
  readonly context: CliContext
  readonly flags: CredentialsFlags
  readonly client: Client
  readonly user: ServiceUser
  readonly cluster: ClusterFolder | undefined
}

/** Runs `credentials`. @param isGiven whether a flag is on the command line. */
export async function credentials(
  context: CliContext,
  words: readonly string[],
  flags: CredentialsFlags,
  isGiven: (flag: string) => boolean,
): Promise<number> {
  const name = parseName(words)
  checkName(flags.prefix, '--prefix')
  // Refuses invalid names before anything is sent.
  listFlagGrants(flags)
  if (flags.revoke && (flags.newPassword || flags.mountPath !== undefined || isGiven('days')))
    throw badArguments(
      '--revoke writes no files: leave out --new-password, --mount-path and --days',
    )
  const hasFolder = isGiven('dir') || ClusterFolder.exists(flags.dir)
  const cluster = hasFolder ? await ClusterFolder.open(flags.dir) : undefined
  if (cluster === undefined) await context.prepareConnection()
  await using client = cluster
    ? connectAsRoot(context, cluster, isGiven('endpoints'))
    : context.client
  const user = new ServiceUser(client, name)
  const state = await user
    .read()
    .catch((error) => explainFailure(error, context, cluster, flags.dir))
  const call = {
    context,
    client,
    name,
    flags: removeStars(flags, flags.revoke ? state.permissions : []),
    hasPrefix: isGiven('prefix'),
    user,
    state,
    cluster,
  }
  await withFileErrors(`write ${flags.dir}`, () => (flags.revoke ? revoke(call) : grant(call)))
  if (!flags.revoke) context.printError(describeLiteralStars(flags))
  if (cluster === undefined && !flags.revoke) await warnIfOpen(context)
  return ExitCode.SUCCESS
}

function parseName(words: readonly string[]): string {
  const [name] = words
  if (name === undefined || words.length > 1)
    throw badArguments(
      'credentials needs the name of one service, as in: conclave credentials orders',
    )
  checkSegment(name, 'The name of a service')
  if (name === 'root' || name.startsWith('@'))
    throw badArguments(
      `a service cannot be named ${name}: choose a name that is not root and does not start with @`,
    )
  quote(name)
  return name
}

function explainFailure(
  error: unknown,
  { options }: CliContext,
  cluster: ClusterFolder | undefined,
  dir: string,
): never {
  const { message, exitCode } = toCliError(error)
  const start = `Start the members with "${formatDeployCommand(dir)}"`
  const remedy =
    cluster === undefined
      ? `There is no folder ${dir}: give the one that init has written with --dir, or the cluster with --endpoints and --user root`
      : cluster.info.platform !== 'kubernetes'
        ? `${start}, and check that this machine reaches their port 2379`
        : options.forwardedPorts
          ? `See what is wrong with "${formatRootCommand(cluster.info, dir, 'doctor')}"`
          : `${start}, and reach them with "${formatRootCommand(cluster.info, dir, 'credentials …')}"`
  throw new CliError(exitCode, `could not read the users: ${message}\n${remedy}.`)
}

async function grant(call: Call): Promise<void> {
  const { context, name, flags, hasPrefix, user, state, cluster } = call
  const kind = chooseKind(call)
  const isSetUp = state.exists && !hasPrefix && !flags.viewer && !namesPermissions(call)
  const hasLimits = Object.keys(toLimits(flags)).length > 0
  // An operator may have given the user other roles, which limits and passwords leave as they are.
  const keepsRoles = isSetUp && (hasLimits || flags.newPassword === true)
  if (flags.newPassword && !state.exists) throw createNoUserError(name)
  const wanted = keepsRoles ? state.permissions : addPermissions(call, kind)
  const folder = cluster && new ServiceFolder(cluster, name)
  const stored = (await folder?.read())?.['CONCLAVE_PASSWORD']
  const needsPassword = flags.newPassword || (!state.exists && stored === undefined)
  const password = needsPassword ? createPassword() : stored
  // The files come first, so that no failure leaves a user whose password is lost.
  if (password !== undefined)
    await folder?.write({ password, validMs: flags.days * DAY_MS, mountPath: flags.mountPath })
  if (!keepsRoles) await user.setPermissions(kind, wanted)
  if (password !== undefined && (await user.setPassword(password)) && !flags.newPassword)
    context.printError([
      `Warning: ${name} had another password, and now has the one in its folder.`,
    ])
  if (!keepsRoles && !state.hasRole) await user.assignRole(kind)
  await setLimits(call)
  const role = keepsRoles && !state.hasRole ? '' : ` with the role ${kind}:${name}`
  const done = `${state.exists ? 'Updated' : 'Created'} the user ${name}${role}.`
  const changes = describeGrant(call, wanted)
  if (password === undefined) context.printError([done, ...changes, describeMissingFiles(folder)])
  else if (folder === undefined) printVariables(call, password, done, changes)
  else {
    context.print([
      `${done} Its files are in ${folder.path}.`,
      ...changes,
      ...(await folder.describeKeptEndpoints()),
      ...describeUse(folder, name, cluster!, flags.mountPath),
    ])
    context.printError(folder.describeForeignCertificate())
  }
}

function describeGrant({ flags, state }: Call, wanted: readonly Permission[]): string[] {
  const changes = describeChanges(state.permissions, wanted)
  return [
    ...(changes.length > 0 ? changes : ['Its permissions are unchanged.']),
    ...Object.entries(toLimits(flags)).map(
      ([limit, value]) => `Its limit on ${limit} is now ${value || 'the default'}.`,
    ),
    ...(flags.newPassword
      ? ['Its old password no longer works. Give its instances the new one, and restart them.']
      : []),
  ]
}

function describeMissingFiles(folder: ServiceFolder | undefined): string {
  const kept = folder ? `, which is not in ${folder.path}, so no files were written` : ''
  return `It keeps its password${kept}. To get ${folder ? 'files' : 'a new one'}, add --new-password. The user then keeps its permissions and limits, and its old password stops working.`
}

function createNoUserError(name: string): CliError {
  return new CliError(ExitCode.ERROR, `there is no user ${name}: see "conclave user list"`)
}

async function setLimits({ context, client, flags, user }: Call): Promise<void> {
  const limits = toLimits(flags)
  if (Object.keys(limits).length === 0) return
  await user.setLimits(limits)
  if (!(await readUsers(client)).isIsolated)
    context.printError([
      'Warning: the limits are stored, but have no effect yet. They need authentication, and conclave members that run with --isolate-users.',
    ])
}

function chooseKind({ name, flags, state }: Call): UserKind {
  const kind = state.kind ?? (flags.viewer ? 'viewer' : 'service')
  if (flags.viewer && kind === 'service')
    throw badArguments(`${name} is a service and may write: choose another name for the viewer`)
  if (kind === 'viewer' && listFlagGrants(flags).some(({ access }) => access !== 'read'))
    throw badArguments(`the viewer ${name} may only read: add permissions to it with --read only`)
  return kind
}

function describeUse(
  folder: ServiceFolder,
  name: string,
  cluster: ClusterFolder,
  mountPath?: string,
): string[] {
  const start = (path: string) => `  node --env-file=${quote(path)} service.mjs`
  if (cluster.info.platform === 'kubernetes')
    return [
      "Store them in the service's namespace:",
      `  ${formatSecretCommand(folder.path, name)}`,
      `Mount that Secret at ${mountPath ?? POD_MOUNT_PATH}, and start the program with:`,
      start(`${mountPath ?? POD_MOUNT_PATH}/conclave.env`),
      DEPLOYMENT_HINT,
    ]
  return mountPath === undefined
    ? [
        'Start a program with its variables:',
        start(folder.envPath),
        'To use them on another machine, add --mount-path <folder there>.',
      ]
    : [
        `Copy them to ${mountPath} on the service's machine, and start the program with:`,
        start(`${mountPath}/conclave.env`),
      ]
}

function printVariables(
  { context, name }: Call,
  password: string,
  done: string,
  changes: readonly string[],
): void {
  const { endpoints, cacert, cert } = context.options
  const text = formatVariables({
    CONCLAVE_ENDPOINTS: endpoints.join(),
    ...(cacert && { CONCLAVE_CACERT: resolve(cacert) }),
    CONCLAVE_USER: name,
    CONCLAVE_PASSWORD: password,
  })
  context.print([text.trimEnd()])
  context.printError([
    `${done} Save the variables: the password cannot be shown again.`,
    ...changes,
    ...(cert ? ['Add CONCLAVE_CERT and CONCLAVE_KEY for a client certificate of its own.'] : []),
  ])
}

async function warnIfOpen(context: CliContext): Promise<void> {
  const status = await context.client.auth.status().catch((error) => {
    if (!hasCode(error, 'unimplemented')) throw error
  })
  if (status?.enabled === false)
    context.printError([
      'Warning: authentication is disabled, so every client may do everything. Add the user root, and run "conclave auth enable".',
    ])
}

async function revoke(call: Call): Promise<void> {
  const { context, name, flags, user, state, cluster } = call
  const [limit] = Object.keys(toLimits(flags))
  if (limit !== undefined)
    throw badArguments(`--revoke does not take a limit away: use --max-${limit}=default without it`)
  if (flags.viewer && (state.kind ? state.kind !== 'viewer' : state.exists))
    throw badArguments(
      `${name} is not a viewer, so nothing was changed: check the name, or leave out --viewer`,
    )
  const folder = cluster && new ServiceFolder(cluster, name)
  const rest = removePermissions(call)
  if (rest !== undefined) {
    await user.setPermissions(state.kind!, rest)
    context.print([
      `Took the permissions from ${name}.`,
      ...describeChanges(state.permissions, rest),
      ...describeLeftovers(call, rest),
    ])
    return
  }
  const hasFiles = (await folder?.read().catch(() => undefined)) !== undefined
  if (!state.exists && state.kind === undefined && !hasFiles) throw createNoUserError(name)
  await user.delete()
  if (hasFiles) for (const line of await folder!.remove()) context.printError([line])
  context.print([
    `Deleted the user ${name}${hasFiles ? `, its role and ${folder!.path}` : ' and its role'}.`,
  ])
}
