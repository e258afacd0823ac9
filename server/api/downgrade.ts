/**
 * Maintenance.Downgrade, and the cluster version that it changes.
 *
 * A downgrade is enabled while the replicated cluster version is below {@link CLUSTER_VERSION}. It
 * changes the reported versions only, because the data format does not depend on etcd's version.
 */

import type { Init } from '../../client/wire/codec.js'
import { etcdErrors } from '../../client/wire/etcd-errors.js'
import {
  DowngradeAction,
  type DowngradeInfo,
  type DowngradeRequest,
  type DowngradeResponse,
} from '../../client/wire/generated/rpc.js'
import { RpcError, Status } from '../../client/wire/status.js'
import { CLUSTER_VERSION } from '../config/version.js'
import type { Credentials } from '../member/auth/authentication.js'
import type { Member } from '../member/member.js'
import { proposeCommand } from './propose-command.js'

/** `X.Y`, or `X.Y.Z` with the optional suffixes of a semantic version. */
const VERSION = /^(\d{1,18})\.(\d{1,18})(?:\.\d{1,18}(?:-[\da-z.-]*)?(?:\+[\da-z.-]*)?)?$/i

/** Returns the cluster version, such as `3.7.0`. It is also reported as the storage version. */
export function readClusterVersion({ machine }: Pick<Member, 'machine'>): string {
  return machine.clusterVersion || CLUSTER_VERSION
}

/** Returns whether a downgrade is enabled, and its target. */
export function readDowngradeInfo(member: Pick<Member, 'machine'>): DowngradeInfo {
  const version = readClusterVersion(member)
  const enabled = version !== CLUSTER_VERSION
  return { enabled, targetVersion: enabled ? version : '' }
}

/**
 * Validates, enables or cancels a downgrade. Responds with the cluster version before the call.
 *
 * @throws {RpcError} `wrongDowngradeVersionFormat`, `invalidDowngradeTargetVersion`,
 *   `downgradeInProcess`
 */
export async function downgrade(
  member: Member,
  { action, version }: DowngradeRequest,
  credentials: Credentials,
): Promise<Init<DowngradeResponse>> {
  if (!Object.values(DowngradeAction).includes(action))
    throw new RpcError(Status.UNKNOWN, 'etcdserver: unknown method')
  const isCancel = action === DowngradeAction.CANCEL
  // Without a stored version, the cluster has the version of the release that it runs.
  const target = isCancel ? '' : `${parseVersion(version).join('.')}.0`
  await member.readBarrier()
  member.assertReadable()
  const current = readClusterVersion(member)
  if (!isCancel) assertMayDowngrade(current, target)
  if (action !== DowngradeAction.VALIDATE && target !== member.machine.clusterVersion)
    await proposeCommand(member, { clusterVersion: { version: target } }, credentials)
  return { header: member.header(), version: parseVersion(current).join('.') }
}

function assertMayDowngrade(current: string, target: string): void {
  const [major, minor] = parseVersion(current)
  const isPrevious = target === `${major}.${minor - 1}.0`
  if (current !== CLUSTER_VERSION && (isPrevious || target === current))
    throw etcdErrors.downgradeInProcess.error()
  if (!isPrevious) throw etcdErrors.invalidDowngradeTargetVersion.error()
}

function parseVersion(text: string): [major: number, minor: number] {
  const match = VERSION.exec(text)
  if (match === null) throw etcdErrors.wrongDowngradeVersionFormat.error()
  return [Number(match[1]), Number(match[2])]
}
