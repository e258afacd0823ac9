/** The permissions that a `Coordinator` needs; `recipes/coordinator/keys.ts` has its keys. */

import {
  CoordinatorKeys,
  encodeName,
  ONCE_SUFFIX,
  SHARED_SCOPE,
} from '../../../recipes/internal.js'

/** Access to one key, or to the keys with a prefix. */
export interface Grant {
  readonly access: 'read' | 'readwrite'
  readonly keys: string | { readonly prefix: string }
}

/** The flags that add permissions to a role. */
export interface GrantFlags {
  readonly prefix: string
  readonly queue?: readonly string[]
  readonly topic?: readonly string[]
  readonly shared?: readonly string[]
  readonly sharedJobs?: boolean
  readonly read?: readonly string[]
  readonly write?: readonly string[]
}

const toRead = (prefix: string): Grant => ({ access: 'read', keys: { prefix } })
const toWrite = (prefix: string): Grant => ({ access: 'readwrite', keys: { prefix } })

/** Returns what a service needs for its own names, and for finding other services and the owners of their shards. */
export function listServiceGrants(service: string, prefix: string): Grant[] {
  const { queues: _queues, topics: _topics, ...scoped } = new CoordinatorKeys(prefix)
  const own = Object.values(scoped).map((folder) => toWrite(`${folder}/${service}/`))
  return [...own, toRead(`${scoped.services}/`), toRead(`${scoped.shards}/`)]
}

/** Returns the grants that a service from before 0.8 lacks, each with the one that it follows from. */
export function listLaterGrants(service: string, prefix: string): [from: Grant, added: Grant][] {
  const { leaders, services, shards } = new CoordinatorKeys(prefix)
  return [
    [toWrite(`${leaders}/${service}/`), toWrite(`${shards}/${service}/`)],
    [toRead(`${services}/`), toRead(`${shards}/`)],
  ]
}

/** Returns what the dashboard and the commands need to show all services. */
export function listViewerGrants(prefix: string): Grant[] {
  return [toRead(`${prefix}/`)]
}

/** Returns what the flags name. A name includes the names in parts that start with it. */
export function listFlagGrants(flags: GrantFlags): Grant[] {
  const { queue = [], topic = [], shared = [], read = [], write = [] } = flags
  const keys = new CoordinatorKeys(flags.prefix)
  const forName = (folder: string, name: string) =>
    ['/', ','].map((next) => toWrite(`${folder}/${encodeName(name)}${next}`))
  const forShared = (name: string): Grant[] => {
    const toPath = (folder: string) => `${folder}/${SHARED_SCOPE}/${encodeName(name)}`
    const folders = [keys.locks, keys.leaders, keys.semaphores, keys.limiters, keys.config]
    return [
      ...folders.flatMap((folder) => forName(`${folder}/${SHARED_SCOPE}`, name)),
      ...[keys.config, keys.once].map(
        (one) => ({ access: 'readwrite', keys: toPath(one) }) as const,
      ),
      toWrite(`${toPath(keys.once)},`),
      toWrite(`${toPath(keys.locks)}${ONCE_SUFFIX}/`),
    ]
  }
  return [
    ...queue.flatMap((name) => forName(keys.queues, name)),
    ...topic.flatMap((name) => forName(keys.topics, name)),
    ...shared.flatMap(forShared),
    ...(flags.sharedJobs ? [toWrite(`${keys.cron}/${SHARED_SCOPE}/`)] : []),
    ...read.map(toRead),
    ...write.map(toWrite),
  ]
}
