/** Decides with the model of users whether the caller of a committed write may execute it. */

import { NO_BYTES } from '../../client/wire/codec.js'
import type { EtcdErrorName } from '../../client/wire/etcd-errors.js'
import type { Command } from '../../client/wire/generated/command.js'
import type { RequestOp } from '../../client/wire/generated/rpc.js'
import type { Call } from '../support/model/call.js'
import type { Model } from '../support/model/model.js'
import { bytesOf } from '../support/model/requests.js'
import type { Access, KeyRange, ModelUsers } from '../support/model/users.js'
import { collectPuts } from './call-parts.js'

/** A permission that a call needs. */
export type Need = readonly [access: Access, keys: KeyRange]

/** Returns the permissions that a call needs, except those for the keys of leases. */
export function listNeeds({ kind, request }: Call): Need[] {
  if (kind === 'range') return listOperationNeeds({ requestRange: request })
  if (kind === 'put') return listOperationNeeds({ requestPut: request })
  if (kind === 'deleteRange') return listOperationNeeds({ requestDeleteRange: request })
  return kind === 'txn' ? listOperationNeeds({ requestTxn: request }) : []
}

/**
 * Returns the error with which members must reject a call; undefined if it is permitted.
 *
 * @param command contains the call, alone or in a pipeline batch.
 * @param call undefined for a change to users or roles.
 */
export function findDenial(
  users: ModelUsers,
  model: Model,
  { username, authRevision, isInternal, pipeline }: Command,
  call: Call | undefined,
): EtcdErrorName | undefined {
  if (!users.isEnabled || isInternal) return undefined
  if (authRevision === 0) return 'userEmpty'
  const isRoot = users.isRoot(username)
  if (call === undefined || call.kind === 'compaction')
    return isRoot ? undefined : 'permissionDenied'
  const needs = [...listNeeds(call), ...(isRoot ? [] : listLeaseNeeds(call, model))]
  if (needs.length === 0) return undefined
  // A pipeline continues after all changes except a new password.
  const revisionMin = pipeline ? (users.find(username)?.revision ?? 0) : users.revision
  if (authRevision < revisionMin) return 'authOldRevision'
  return needs.every((need) => users.allowsRange(username, ...need))
    ? undefined
    : 'permissionDenied'
}

function listOperationNeeds(op: Partial<RequestOp>): Need[] {
  if (op.requestRange) return [['read', op.requestRange]]
  if (op.requestTxn) {
    const { compare, success, failure } = op.requestTxn
    const compared = compare.map((keys): Need => ['read', keys])
    return [...compared, ...[...success, ...failure].flatMap(listOperationNeeds)]
  }
  const write = op.requestPut ?? op.requestDeleteRange
  if (write === undefined) return []
  const accesses: Access[] = write.prevKv ? ['write', 'read'] : ['write']
  return accesses.map((access) => [access, { rangeEnd: NO_BYTES, ...write }])
}

function listLeaseNeeds(call: Call, model: Model): Need[] {
  const leases =
    call.kind === 'leaseRevoke' ? [call.request.ID] : collectPuts(call).map(({ lease }) => lease)
  return leases
    .flatMap((id) => (id === 0n ? [] : model.leaseKeys(id)))
    .map((key) => ['write', { key: bytesOf(key), rangeEnd: NO_BYTES }])
}
