/**
 * Decides which names may share a lease.
 *
 * A user can renew a lease, revoke it or put a key on it only if it may write all of its keys. When
 * it loses the permission for one name, it therefore loses everything on the same lease. So names
 * share leases only within a group, whose permissions are usually granted and revoked together.
 */

import type { Keyspace } from '../../../client/index.js'
import { ClientMap } from '../../../client/internal.js'

/** The group of all names on a client without a user, which has no permission to lose. */
export const DEFAULT_GROUP = ''

/** Upper bound on a client's groups of each kind. All later names of that kind form one group. */
const GROUPS_MAX = 64
/** A coordinator's shared scope, and the first part of a name in it. Shared jobs have no name. */
const SHARED_PATH = /\/@shared(?:$|\/([^/,@]+))/

const knownGroups = new ClientMap<Set<string>>()

/** Returns the group of a queue. Names in parts belong to the group of their first part. */
export function getQueueLeaseGroup(client: Keyspace, name: string): string {
  if (!client.hasUser) return DEFAULT_GROUP
  return addGroup(client, 'queue', name.replace(/,[^/]*$/, '')) ?? 'other queues'
}

/** Returns the group of any other recipe: its shared name, or else the folder that it is in. */
export function getLeaseGroup(client: Keyspace, name: string): string {
  if (!client.hasUser) return DEFAULT_GROUP
  const [scope, sharedName] = SHARED_PATH.exec(name) ?? []
  if (sharedName) return addGroup(client, 'shared', sharedName) ?? 'other shared names'
  if (scope) return 'shared jobs'
  return (
    addGroup(client, 'folder', toFolder(name)) ??
    addGroup(client, 'top folder', name.slice(0, name.indexOf('/', 1) + 1)) ??
    'other folders'
  )
}

/** Returns a path without its last segment, or the path itself if it has only one. */
export function toFolder(path: string): string {
  const end = path.lastIndexOf('/', path.length - 2)
  return end > 0 ? path.slice(0, end) : path
}

/** Returns undefined if the group is new, and there are too many of its kind. */
function addGroup(client: Keyspace, kind: string, name: string): string | undefined {
  const known = knownGroups.get(client, kind) ?? knownGroups.set(client, kind, new Set())
  if (known.size < GROUPS_MAX) known.add(name)
  return known.has(name) ? `${kind} ${name}` : undefined
}
