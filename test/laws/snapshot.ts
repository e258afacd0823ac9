/** Snapshots of all that a cluster stores, and their differences. */

import { inspect } from 'node:util'
import { ALL } from '../support/mvcc/store-simulation.js'
import type { ClusterSimulation } from '../support/simulated-cluster/cluster-simulation.js'

/**
 * Has an entry `key <key>` for each key, with its namespace, and `lease <id>` for each lease. The
 * other entries, such as `revision` and `users`, are about the whole cluster.
 */
export type Snapshot = ReadonlyMap<string, string>

/** Reads the state of the leader. @throws if there is none. */
export function takeSnapshot({ machines }: ClusterSimulation): Snapshot {
  const leader = machines.find(({ member }) => member?.isLeader)
  if (leader === undefined) throw new Error('A snapshot needs a leader')
  const { store, lessor, auth, members, alarms, clusterVersion } = leader.member!.machine
  const cluster = {
    revision: store.revision,
    compaction: store.compactRevision,
    users: [auth.isEnabled, auth.revision],
    members: members.list(),
    leader: leader.name,
    alarms: alarms.get(0),
    version: clusterVersion,
  }
  const snapshot = new Map(Object.entries(cluster).map(([name, part]) => [name, inspect(part)]))
  for (const { key, value, modRevision } of store.range(ALL, {}).kvs)
    snapshot.set(`key ${key}`, `${modRevision} ${Buffer.from(value)}`)
  for (const id of lessor.list()) snapshot.set(`lease ${id}`, '')
  return snapshot
}

/** Returns the names of the entries that were added, changed or deleted. */
export function listChanges(before: Snapshot, after: Snapshot): string[] {
  const names = new Set([...before.keys(), ...after.keys()])
  return [...names].filter((name) => before.get(name) !== after.get(name))
}
