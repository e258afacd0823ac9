/**
 * `conclave credentials`: gives a service a user, the least role, and the variables to connect with.
 *
 * With the folder of `conclave init`, it connects as that folder's root and writes files there.
 * Without one, it connects like any other command and prints the variables.
 */

import { resolve } from 'node:path'
import type { Client } from '../../../client/index.js'
import { checkName, checkSegment, hasCode, readUsers } from '../../../recipes/internal.js'
import type { CliContext } from '../../core/cli-context.js'
import { badArguments, CliError, ExitCode, toCliError } from '../../core/cli-error.js'
import { withFileErrors } from '../snapshot/file-errors.js'
import { connectAsRoot } from './admin-files.js'
import { ClusterFolder, DAY_MS } from './cluster-folder.js'
import { type LimitFlags, toLimits } from './limit-flags.js'
import { formatDeployCommand, formatForwardCommand, formatSecretCommand } from './next-steps.js'
import {
  type Grant,
  type GrantFlags,
  listFlagGrants,
  listServiceGrants,
  listViewerGrants,
} from './permissions.js'
import { createPassword, POD_MOUNT_PATH, ServiceFolder } from './service-folder.js'
import { ServiceUser, type UserKind } from './service-user.js'
import { formatVariables, quote } from './variables.js'

/** Flags of `credentials`. */
export interface CredentialsFlags extends GrantFlags, LimitFlags {
  readonly dir: string
  readonly days: number
  readonly viewer?: boolean
  readonly revoke?: boolean
  readonly mountPath?: string
}

/** One run of the command. */
interface Call {
  readonly context: CliContext
  readonly name: string
  readonly flags: CredentialsFlags
  /** The permissions that the flags name. */
  readonly grants: readonly Grant[]
  readonly client: Client
  readonly user: ServiceUser
  readonly state: Awaited<ReturnType<ServiceUser['read']>>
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
  const grants = listFlagGrants(flags)
  const hasFolder = isGiven('dir') || ClusterFolder.exists(flags.dir)
  const cluster = hasFolder ? await ClusterFolder.open(flags.dir) : undefined
  if (cluster === undefined) await context.prepareConnection()
  const client = cluster ? connectAsRoot(context, cluster, isGiven('endpoints')) : context.client
  try {
    const user = new ServiceUser(client, name)
    const state = await user.read().catch((error) => explainFailure(error, cluster, flags.dir))
    const call = { context, client, name, flags, grants, user, state, cluster }
    await withFileErrors(`write ${flags.dir}`, () =>
      flags.revoke ? revoke(call, isGiven('prefix')) : grant(call),
    )
    if (cluster === undefined && !flags.revoke) await warnIfOpen(context)
  } finally {
    client.close()
  }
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

function explainFailure(error: unknown, cluster: ClusterFolder | undefined, dir: string): never {
  const { message, exitCode } = toCliError(error)
  const { namespace } = cluster?.info ?? {}
  const start = `Start the members with "${formatDeployCommand(dir)}"`
  const remedy =
    cluster === undefined
      ? `There is no folder ${dir}: give the one that init has written with --dir, or the cluster with --endpoints and --user root`
      : namespace === undefined
        ? `${start}, and check that this machine reaches their port 2379`
        : `${start}, and keep "${formatForwardCommand(namespace)}" running`
  throw new CliError(exitCode, `could not read the users: ${message}\n${remedy}.`)
}

async function grant(call: Call): Promise<void> {
  const { context, name, flags, grants, user, state, cluster } = call
  const kind = chooseKind(call)
  const folder = cluster && new ServiceFolder(cluster, name)
  const stored = (await folder?.read())?.['CONCLAVE_PASSWORD']
  const password = stored ?? (state.exists ? undefined : createPassword())
  // The files come first, so that no failure leaves a user whose password is lost.
  if (password !== undefined)
    await folder?.write({ password, validMs: flags.days * DAY_MS, mountPath: flags.mountPath })
  const own =
    kind === 'viewer' ? listViewerGrants(flags.prefix) : listServiceGrants(name, flags.prefix)
  await user.grant(kind, [...own, ...grants])
  if (password !== undefined && (await user.setPassword(password)))
    context.printError([
      `Warning: ${name} had another password, and now has the one in its folder.`,
    ])
  await user.assignRole(kind)
  await setLimits(call)
  const done = `${state.exists ? 'Updated' : 'Created'} the user ${name} with the role ${kind}:${name}.`
  if (password === undefined)
    context.printError([
      done,
      `It keeps its password${folder ? `, which is not in ${folder.path}, so no files were written` : ''}. For a new one, run the command with --revoke, and then again.`,
    ])
  else if (folder === undefined) printVariables(call, password, done)
  else
    context.print([
      `${done} Its files are in ${folder.path}.`,
      ...(await folder.describeKeptEndpoints()),
      ...describeUse(folder, name, cluster!, flags.mountPath),
    ])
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

function chooseKind({ name, flags, grants, state }: Call): UserKind {
  const kind = state.kind ?? (flags.viewer ? 'viewer' : 'service')
  if (flags.viewer && kind === 'service')
    throw badArguments(`${name} is a service and may write: choose another name for the viewer`)
  if (kind === 'viewer' && grants.some(({ access }) => access !== 'read'))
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

function printVariables({ context, name }: Call, password: string, done: string): void {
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

/** Returns no grants if the whole user is meant. A prefix means that only if the user has no other. */
async function listRevokedGrants(call: Call, hasPrefix: boolean): Promise<readonly Grant[]> {
  const { name, flags, grants, user, state } = call
  if (grants.length > 0 || !hasPrefix || state.kind === undefined) return grants
  const isViewer = state.kind === 'viewer'
  const usesOther = (await user.listFirstKeys(state.kind)).some(
    (key) => !key.startsWith(`${flags.prefix}/`) && (isViewer || key.endsWith(`/locks/${name}/`)),
  )
  if (!usesOther) return []
  return isViewer ? listViewerGrants(flags.prefix) : listServiceGrants(name, flags.prefix)
}

async function revoke(call: Call, hasPrefix: boolean): Promise<void> {
  const { context, name, flags, user, state, cluster } = call
  const grants = await listRevokedGrants(call, hasPrefix)
  const [limit] = Object.keys(toLimits(flags))
  if (limit !== undefined)
    throw badArguments(`--revoke does not take a limit away: use --max-${limit}=default without it`)
  if (flags.viewer && (state.kind ? state.kind !== 'viewer' : state.exists))
    throw badArguments(
      `${name} is not a viewer, so nothing was changed: check the name, or leave out --viewer`,
    )
  const folder = cluster && new ServiceFolder(cluster, name)
  if (grants.length > 0) {
    if (state.kind === undefined || !(await user.revoke(state.kind, grants)))
      throw new CliError(ExitCode.ERROR, `${name} has none of these permissions: check the names`)
    context.print([`Took the permissions from ${name}.`])
    return
  }
  const hasFiles = (await folder?.read().catch(() => undefined)) !== undefined
  if (!state.exists && state.kind === undefined && !hasFiles)
    throw new CliError(ExitCode.ERROR, `there is no user ${name}: see "conclave user list"`)
  await user.delete()
  if (hasFiles) for (const line of await folder!.remove()) context.printError([line])
  context.print([
    `Deleted the user ${name}${hasFiles ? `, its role and ${folder!.path}` : ' and its role'}.`,
  ])
}
