/** Validates requests before they are executed or proposed. Errors have etcd's codes and texts. */

import { etcdErrors } from '../../client/wire/etcd-errors.js'
import type {
  DeleteRangeRequest,
  LeaseGrantRequest,
  PutRequest,
  RangeRequest,
  TxnRequest,
} from '../../client/wire/generated/rpc.js'
import { isDeeperThan, isReadOnly, TXN_DEPTH_MAX } from '../../client/wire/txn-shape.js'
import type { Member } from '../member/member.js'
import { hasBacklog } from '../member/space/backlog-terms.js'
import {
  checkDeleteRange,
  checkPut,
  checkRange,
  checkTxn,
  prepareLeaseGrant,
} from '../state/kv/check.js'
import type { CostlyRequest } from '../state/space/quota.js'

/** The parts of a member that validation needs. */
export type ValidationContext = Pick<
  Member,
  'space' | 'backlogs' | 'isolation' | 'minTtlSeconds' | 'historyUse'
> & {
  readonly config: Pick<Member['config'], 'maxTxnOps'>
}

/** Validators for unary requests and pipeline calls. */
export const validateRequest = {
  /** @throws emptyKey, invalidSortOption */
  range({ historyUse }: ValidationContext, request: RangeRequest): void {
    checkRange(request)
    historyUse.recordRead(request.revision)
  },

  /** @throws emptyKey, valueProvided, leaseProvided, noSpace */
  put(member: ValidationContext, request: PutRequest): void {
    checkPut(request)
    assertRoomFor(member, { put: request })
  },

  /** @throws emptyKey */
  deleteRange(_: ValidationContext, request: DeleteRangeRequest): void {
    checkDeleteRange(request)
  },

  /**
   * @returns for a transaction that adds to a backlog, a function to call when it has been applied.
   * @throws the errors of `checkTxn`; for a write, noSpace and the errors of `BacklogLimit`
   */
  txn(member: ValidationContext, request: TxnRequest): (() => void) | undefined {
    if (isDeeperThan(request, TXN_DEPTH_MAX)) throw etcdErrors.tooManyOps.error()
    checkTxn(request, member.config.maxTxnOps)
    if (isReadOnly(request)) return undefined
    if (hasBacklog(request)) return member.backlogs.admit(request)
    assertRoomFor(member, { txn: request })
    return undefined
  },

  /**
   * @param newId creates the lease id if the request has none.
   * @returns the request to propose.
   * @throws leaseTTLTooLarge, noSpace
   */
  leaseGrant(
    member: ValidationContext,
    request: LeaseGrantRequest,
    newId: () => bigint,
  ): LeaseGrantRequest {
    const leaseGrant = prepareLeaseGrant(request, member.minTtlSeconds, newId)
    assertRoomFor(member, { leaseGrant })
    return leaseGrant
  },
} as const

/** The write of a limited user must not raise the alarm, so isolation checks once it knows the user. */
function assertRoomFor({ space, isolation }: ValidationContext, request: CostlyRequest): void {
  if (!isolation.isOn) space.assertRoomFor(request)
}
