/** Computes the permissions that a user should have, from those that it has and the typed flags. */

import type { Permission } from '../../../client/index.js'
import { badArguments, CliError, ExitCode } from '../../core/cli-error.js'
import { describePermission, findReader, includes, subtract, toPermission } from './grant-set.js'
import {
  type Grant,
  type GrantFlags,
  listFlagGrants,
  listLaterGrants,
  listServiceGrants,
  listViewerGrants,
} from './permissions.js'
import type { UserKind, UserState } from './service-user.js'

/** What a run of `credentials` says about permissions. */
export interface PermissionRequest {
  readonly name: string
  readonly flags: GrantFlags
  /** Whether `--prefix` is on the command line. */
  readonly hasPrefix: boolean
  readonly state: UserState
}

/**
 * Removes the star from the prefixes in the form that the command prints, such as `config/*`. A star
 * alone stays, since that would allow everything.
 *
 * @param revocable the user's permissions. Of a prefix with and without its star, each one that is
 *   among them is returned.
 */
export function removeStars<T extends GrantFlags>(flags: T, revocable: readonly Permission[]): T {
  const remove = (access: Grant['access'], prefixes: readonly string[] = []) =>
    prefixes.flatMap((typed) => {
      const plain = typed.replace(/(?<=.)\*$/s, '')
      const held = [...new Set([typed, plain])].filter((prefix) =>
        includes(revocable, toPermission({ access, keys: { prefix } })),
      )
      return held.length > 0 ? held : plain
    })
  return { ...flags, read: remove('read', flags.read), write: remove('readwrite', flags.write) }
}

/** Warns of each star in the flags that looks like a wildcard, but is part of a name. */
export function describeLiteralStars(flags: GrantFlags): string[] {
  return (['queue', 'topic', 'shared', 'read', 'write'] as const).flatMap((flag) =>
    (flags[flag] ?? [])
      .filter((text) => (flag === 'read' || flag === 'write' ? /^\*$|\*[^*]/ : /\*/).test(text))
      .map(
        (text) =>
          `Warning: the star in --${flag} '${text}' is no wildcard, and matches only a star. Name each one that you mean.`,
      ),
  )
}

/** Whether a flag other than `--prefix` names permissions. */
export function namesPermissions({ flags }: PermissionRequest): boolean {
  return listFlagGrants(flags).length > 0
}

/**
 * Returns the permissions after a grant. A user gets its own names when it is set up, and under each
 * prefix that is named. One from an earlier release gets those that were added since.
 *
 * @throws {CliError} if it is unclear under which prefix a name is meant.
 */
export function addPermissions(request: PermissionRequest, kind: UserKind): Permission[] {
  const { flags, hasPrefix, state } = request
  const used = listUsedPrefixes(request)
  // The user gets the role last, so without it, an earlier run may have stopped halfway.
  const isNew = kind === 'viewer' ? state.permissions.length === 0 : !state.hasRole
  const unfinished = isNew ? (used.length > 0 ? used : [flags.prefix]) : []
  const own = (hasPrefix ? [flags.prefix] : unfinished).flatMap((prefix) =>
    listOwn(request, kind, prefix),
  )
  const later = used
    .flatMap((prefix) => listLaterGrants(request.name, prefix))
    .filter(([from]) => includes(state.permissions, toPermission(from)))
    .map(([, added]) => toPermission(added))
  return subtract([...state.permissions, ...own, ...later, ...listNamed(request)], [])
}

/**
 * Returns the permissions after `--revoke`; undefined if the whole user is meant. A prefix means that
 * only if the user has no other.
 *
 * @throws {CliError} if the user has none of the permissions.
 */
export function removePermissions(request: PermissionRequest): Permission[] | undefined {
  const { name, flags, hasPrefix, state } = request
  const { kind, permissions } = state
  const isOwn = !namesPermissions(request)
  if (isOwn && (!hasPrefix || kind === undefined)) return undefined
  const named = isOwn ? listOwn(request, kind!, flags.prefix) : listNamed(request)
  const writes = named.filter(({ access }) => access === 'readwrite')
  const rest = subtract(permissions, [
    ...named,
    ...writes.map((one): Permission => ({ ...one, access: 'write' })),
  ])
  if (rest.length === permissions.length)
    throw new CliError(
      ExitCode.ERROR,
      `${name} has none of these permissions, so nothing was changed: ${adviseOn(request, named)}`,
    )
  const isLast = kind === 'viewer' ? rest.length === 0 : isOnlyPrefix(request)
  return isOwn && isLast ? undefined : rest
}

/** Says which of the revoked keys the user can still read, and which permissions it did not have. */
export function describeLeftovers(
  request: PermissionRequest,
  rest: readonly Permission[],
): string[] {
  const readers = subtract(request.state.permissions, rest).flatMap(
    (removed) => findReader(rest, removed) ?? [],
  )
  const { name, state } = request
  return [
    ...subtract(readers, []).map(
      (one) => `${name} may still ${describePermission(one)}, which was granted separately.`,
    ),
    ...subtract(listNamed(request), state.permissions).map(
      (one) => `${name} had no permission to ${describePermission(one)}.`,
    ),
  ]
}

function adviseOn({ state }: PermissionRequest, named: readonly Permission[]): string {
  const [other] = named.flatMap((one) => findReader(state.permissions, one) ?? [])
  if (other !== undefined)
    return `it may ${describePermission(other)}. Name that permission as it was granted`
  return state.kind === undefined ? 'check its name' : 'check the names and --prefix'
}

function isOnlyPrefix(request: PermissionRequest): boolean {
  const [first, ...others] = listUsedPrefixes(request)
  return first === request.flags.prefix && others.length === 0
}

function listOwn({ name }: PermissionRequest, kind: UserKind, prefix: string): Permission[] {
  const grants = kind === 'viewer' ? listViewerGrants(prefix) : listServiceGrants(name, prefix)
  return grants.map(toPermission)
}

/** Without `--prefix`, the name of a queue is one under the prefix that the service uses. */
function listNamed(request: PermissionRequest): Permission[] {
  const { name, flags, hasPrefix } = request
  const used = listUsedPrefixes(request)
  const keepsPrefix = hasPrefix || used.length === 0 || used.includes(flags.prefix)
  const needsPrefix = listFlagGrants({ ...flags, read: [], write: [] }).length > 0
  if (!keepsPrefix && needsPrefix && used.length > 1)
    throw badArguments(`${name} uses the prefixes ${used.join(' and ')}: choose one with --prefix`)
  return listFlagGrants(keepsPrefix ? flags : { ...flags, prefix: used[0]! }).map(toPermission)
}

/** Returns the prefixes under which a service may take its own locks and register itself. */
function listUsedPrefixes(request: PermissionRequest): string[] {
  const { name, state } = request
  const ending = `/services/${name}/`
  return state.permissions.flatMap(({ access, key }) => {
    const text = Buffer.from(key).toString()
    if (access !== 'readwrite' || !text.endsWith(ending)) return []
    const prefix = text.slice(0, -ending.length)
    const locks = toPermission({ access, keys: { prefix: `${prefix}/locks/${name}/` } })
    // A run that has stopped halfway may have granted only the first.
    return !state.hasRole || includes(state.permissions, locks) ? prefix : []
  })
}
