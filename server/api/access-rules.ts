/**
 * The permissions that each method needs. A method without a rule keeps the server from starting.
 *
 * Where etcd validates a request before it checks the token, the rules do the same, so that both
 * servers return the same error.
 */

import type { Method, MethodKind } from '../../client/wire/method.js'
import {
  Auth,
  Cluster,
  Election,
  Health,
  KV,
  Lease,
  Lock,
  Maintenance,
  Pipeline,
  Watch,
} from '../../client/wire/methods.js'
import type { Member } from '../member/member.js'
import { checkRange, checkTxn } from '../state/check.js'
import { ADMIN, callEffects, type Effect, USER } from '../state/effects.js'
import { isReadOnly } from '../state/txn.js'

/** When and how the calls of a method are authorized. */
export type AccessRule<Request> =
  /** Never: the method needs no token. */
  | 'public'
  /** Each message on the stream is authorized by the handler. */
  | 'by message'
  /** The handler calls other methods with the caller's context, and their rules apply. */
  | 'delegated'
  /**
   * The method proposes a command for the caller, and all members authorize it when they apply it.
   */
  | 'on apply'
  /** The member that receives the call authorizes these effects. */
  | readonly Effect[]
  /** The same, for effects that depend on the request. Undefined means `on apply`. */
  | ((request: Request, member: Member) => readonly Effect[] | undefined)

type AnyRule = AccessRule<never>

/** For methods that need no permission. Unlike `public`, an invalid token is rejected. */
const NOTHING: readonly Effect[] = []

function rule<Request, Response>(
  method: Method<Request, Response, MethodKind>,
  access: AccessRule<Request>,
): readonly [path: string, access: AnyRule] {
  return [method.path, access]
}

const RULES: ReadonlyMap<string, AnyRule> = new Map([
  rule(KV.range, (range) => {
    checkRange(range)
    return callEffects({ range })
  }),
  rule(KV.rangeStream, 'by message'),
  rule(KV.put, 'on apply'),
  rule(KV.deleteRange, 'on apply'),
  rule(KV.txn, (txn, { config }) => {
    if (!isReadOnly(txn)) return undefined
    checkTxn(txn, config.maxTxnOps)
    return callEffects({ txn })
  }),
  rule(KV.compact, 'on apply'),

  rule(Watch.watch, 'by message'),
  rule(Pipeline.open, 'by message'),

  rule(Lease.leaseGrant, 'on apply'),
  rule(Lease.leaseRevoke, 'on apply'),
  rule(Lease.leaseKeepAlive, 'by message'),
  rule(Lease.leaseTimeToLive, ({ ID, keys }) =>
    keys ? [...USER, { access: 'read', lease: ID }] : USER,
  ),
  rule(Lease.leaseLeases, (_, { machine }) => [
    ...USER,
    ...machine.lessor.list().map((lease) => ({ access: 'read', lease }) as const),
  ]),

  rule(Lock.lock, 'delegated'),
  rule(Lock.unlock, 'delegated'),
  rule(Election.campaign, 'delegated'),
  rule(Election.proclaim, 'delegated'),
  rule(Election.leader, 'delegated'),
  rule(Election.resign, 'delegated'),
  rule(Election.observe, 'by message'),

  rule(Cluster.memberAdd, ADMIN),
  rule(Cluster.memberRemove, ADMIN),
  rule(Cluster.memberUpdate, ADMIN),
  rule(Cluster.memberPromote, ADMIN),
  rule(Cluster.memberList, USER),

  rule(Maintenance.alarm, 'on apply'),
  rule(Maintenance.status, USER),
  rule(Maintenance.defragment, ADMIN),
  rule(Maintenance.hash, ADMIN),
  rule(Maintenance.hashKV, ADMIN),
  rule(Maintenance.snapshot, ADMIN),
  rule(Maintenance.moveLeader, ADMIN),
  rule(Maintenance.downgrade, ADMIN),

  rule(Auth.authEnable, 'on apply'),
  rule(Auth.authDisable, 'on apply'),
  rule(Auth.authStatus, NOTHING),
  rule(Auth.authenticate, 'public'),
  rule(Auth.userAdd, 'on apply'),
  rule(Auth.userGet, ({ name }) => [{ access: 'admin', exceptUser: name }]),
  rule(Auth.userList, ADMIN),
  rule(Auth.userDelete, 'on apply'),
  rule(Auth.userChangePassword, 'on apply'),
  rule(Auth.userGrantRole, 'on apply'),
  rule(Auth.userRevokeRole, 'on apply'),
  rule(Auth.roleAdd, 'on apply'),
  rule(Auth.roleGet, ({ role }) => [{ access: 'admin', exceptRole: role }]),
  rule(Auth.roleList, ADMIN),
  rule(Auth.roleDelete, 'on apply'),
  rule(Auth.roleGrantPermission, 'on apply'),
  rule(Auth.roleRevokePermission, 'on apply'),

  rule(Health.check, 'public'),
  rule(Health.list, 'public'),
  rule(Health.watch, 'public'),
])

/**
 * Returns the rule of a method.
 *
 * @throws {Error} if it has none, so that the server does not start.
 */
export function getAccessRule<Request>(
  method: Method<Request, unknown, MethodKind>,
): AccessRule<Request> {
  const access = RULES.get(method.path)
  if (access === undefined)
    throw new Error(`${method.path} has no access rule: add one to server/api/access-rules.ts`)
  return access as AccessRule<Request>
}
