/** Selects the fields of requests and responses that the audit log may contain. */

import type { LogFields } from '../../../client/host/log.js'
import type { Init } from '../../../client/wire/codec.js'
import { Type } from '../../../client/wire/generated/auth.js'
import type * as rpc from '../../../client/wire/generated/rpc.js'
import { AlarmAction, AlarmType, DowngradeAction } from '../../../client/wire/generated/rpc.js'
import { describeRange, LOGGED_BYTES_MAX } from './describe-request.js'

/** A record lists at most this many writes of a transaction, and counts the others. */
const TXN_WRITES_MAX = 1024

/** The fields that are read from any response. */
export type AuditedResponse = Init<
  rpc.TxnResponse & rpc.DeleteRangeResponse & rpc.MemberAddResponse
>

type Describe = (request: never, response: AuditedResponse | undefined) => LogFields

const describeMember = ({ ID }: { ID: bigint }) => ({ member: ID.toString(16) })
const describeLease = ({ ID }: { ID: bigint }) => ({ lease: formatLease(ID) })
const describeUser = ({ name }: { name: string }) => ({ targetUser: clip(name) })

const DESCRIBERS: Readonly<Record<string, Describe>> = {
  Range: describeRange,
  Put: (put: rpc.PutRequest) => ({ ...describeRange(put), lease: formatLease(put.lease) }),
  DeleteRange: (range: rpc.DeleteRangeRequest, response) => ({
    ...describeRange(range),
    deleted: response?.deleted,
  }),
  Txn: describeTxn,
  Compact: ({ revision }: rpc.CompactionRequest) => ({ compactRevision: revision }),
  LeaseGrant: ({ ID, TTL }: rpc.LeaseGrantRequest) => ({ lease: formatLease(ID), ttlSeconds: TTL }),
  LeaseRevoke: describeLease,
  HangUp: describeLease,
  Alarm: ({ action, alarm, memberID }: rpc.AlarmRequest) => ({
    action: findName(AlarmAction, action),
    alarm: findName(AlarmType, alarm),
    member: memberID.toString(16),
  }),
  UserAdd: describeUser,
  UserDelete: describeUser,
  UserChangePassword: describeUser,
  UserGrantRole: ({ user, role }: rpc.AuthUserGrantRoleRequest) => ({
    targetUser: clip(user),
    role: clip(role),
  }),
  UserRevokeRole: ({ name, role }: rpc.AuthUserRevokeRoleRequest) => ({
    targetUser: clip(name),
    role: clip(role),
  }),
  RoleAdd: ({ name }: rpc.AuthRoleAddRequest) => ({ role: clip(name) }),
  RoleDelete: ({ role }: rpc.AuthRoleDeleteRequest) => ({ role: clip(role) }),
  RoleGrantPermission: ({ name, perm }: rpc.AuthRoleGrantPermissionRequest) => ({
    role: clip(name),
    permission: findName(Type, perm?.permType),
    ...describeRange(perm ?? {}),
  }),
  RoleRevokePermission: (request: rpc.AuthRoleRevokePermissionRequest) => ({
    role: clip(request.role),
    ...describeRange(request),
  }),
  MemberAdd: ({ peerURLs, isLearner }: rpc.MemberAddRequest, response) => ({
    member: response?.member?.ID?.toString(16),
    peerUrls: formatUrls(peerURLs),
    isLearner,
  }),
  MemberUpdate: ({ ID, peerURLs }: rpc.MemberUpdateRequest) => ({
    member: ID.toString(16),
    peerUrls: formatUrls(peerURLs),
  }),
  MemberRemove: describeMember,
  MemberPromote: describeMember,
  MoveLeader: ({ targetID }: rpc.MoveLeaderRequest) => ({ member: targetID.toString(16) }),
  Downgrade: ({ action, version }: rpc.DowngradeRequest) => ({
    action: findName(DowngradeAction, action),
    version: clip(version),
  }),
}

/**
 * Describes the subject of an operation. Returns no fields for operations that are not listed.
 *
 * @param response undefined if the operation has failed.
 */
export function describeOperation(
  operation: string,
  request: object,
  response: AuditedResponse | undefined,
): LogFields {
  return DESCRIBERS[operation]?.(request as never, response) ?? {}
}

/** Lists the writes that a transaction has run, or those of both branches if it was rejected. */
function describeTxn(request: rpc.TxnRequest, response: AuditedResponse | undefined): LogFields {
  const writes: LogFields[] = []
  let omitted = 0
  const add = (operation: string, write: object, result?: AuditedResponse): void => {
    if (writes.length === TXN_WRITES_MAX) omitted++
    else writes.push({ operation, ...describeOperation(operation, write, result) })
  }
  const visit = ({ success, failure }: rpc.TxnRequest, result?: Init<rpc.TxnResponse>): void => {
    const branch = result?.succeeded ? success : failure
    for (const [i, op] of (result ? branch : [...success, ...failure]).entries()) {
      const inner = result?.responses?.[i]
      if (op.requestPut) add('Put', op.requestPut)
      if (op.requestDeleteRange)
        add('DeleteRange', op.requestDeleteRange, inner?.responseDeleteRange)
      if (op.requestTxn) visit(op.requestTxn, inner?.responseTxn)
    }
  }
  visit(request, response)
  return { succeeded: response?.succeeded, writes, omitted: omitted || undefined }
}

function clip(text: string): string {
  return text.slice(0, LOGGED_BYTES_MAX)
}

/** Formats an id like etcdctl; undefined for no lease. */
function formatLease(id: bigint): string | undefined {
  return id === 0n ? undefined : BigInt.asUintN(64, id).toString(16).padStart(16, '0')
}

/** Joins URLs, without a password that they may contain. */
function formatUrls(urls: readonly string[]): string {
  return clip(urls.map((url) => url.slice(url.lastIndexOf('@') + 1)).join())
}

function findName(names: Readonly<Record<string, number>>, value?: number): string | undefined {
  return Object.keys(names).find((name) => names[name] === value)
}
