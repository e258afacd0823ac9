/**
 * The checks of etcd's `--strict-reconfig-check`, made by the member that has received the request.
 *
 * After the change, the members that have ever been started must form a majority, and this member
 * must have been connected to a majority for a while. Members have a name once they have been
 * started.
 */

import { etcdErrors } from '../../../client/wire/etcd-errors.js'
import type { MemberRecord } from '../../../client/wire/generated/command.js'

/** The cluster as one member sees it. */
export interface ClusterHealth {
  readonly selfId: bigint
  /** All members, learners included. */
  readonly members: readonly MemberRecord[]
  /** Whether this member is connected to the given one. */
  readonly isConnected: (id: bigint) => boolean
  /** Whether the connection has lasted for `PEER_HEALTHY_AFTER_MS`. */
  readonly isStable: (id: bigint) => boolean
}

const majority = (count: number): number => Math.floor(count / 2) + 1
const isStarted = ({ name }: MemberRecord): boolean => name !== ''
const listVoters = ({ members }: ClusterHealth) => members.filter(({ isLearner }) => !isLearner)

function countStableVoters(health: ClusterHealth): number {
  return listVoters(health).filter(({ ID }) => ID === health.selfId || health.isStable(ID)).length
}

/**
 * Checks whether a member may be added.
 *
 * @throws {RpcError} `memberNotEnoughStarted`, `unhealthy`
 */
export function assertMayAdd(health: ClusterHealth, isLearner: boolean): void {
  const voters = listVoters(health)
  const started = voters.filter(isStarted).length
  const required = majority(voters.length + 1)
  // A cluster with a single member may always be extended to two.
  const isFirstGrowth = voters.length === 1 && started === 1
  if (!isLearner && !isFirstGrowth && started < required)
    throw etcdErrors.memberNotEnoughStarted.error()
  if (voters.length > 1 && countStableVoters(health) < required) throw etcdErrors.unhealthy.error()
}

/**
 * Checks whether a learner may be promoted. The learner counts as started.
 *
 * @throws {RpcError} `memberNotEnoughStarted`
 */
export function assertMayPromote(health: ClusterHealth): void {
  const voters = listVoters(health)
  const started = 1 + voters.filter(isStarted).length
  if (started < majority(voters.length + 1)) throw etcdErrors.memberNotEnoughStarted.error()
}

/**
 * Checks whether a member may be removed.
 *
 * @throws {RpcError} `memberNotEnoughStarted`, `unhealthy`
 */
export function assertMayRemove(health: ClusterHealth, id: bigint): void {
  if (health.members.some(({ ID, isLearner }) => ID === id && isLearner)) return
  const voters = listVoters(health)
  const rest = voters.filter(({ ID }) => ID !== id)
  if (rest.filter(isStarted).length < majority(rest.length))
    throw etcdErrors.memberNotEnoughStarted.error()
  // Removing a disconnected member does not reduce the number of connected ones.
  if (id !== health.selfId && !health.isConnected(id)) return
  if (countStableVoters(health) - 1 < majority(voters.length - 1))
    throw etcdErrors.unhealthy.error()
}
