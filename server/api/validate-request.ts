/** Validates requests before they are executed or proposed. Errors have etcd's codes and texts. */

import { etcdErrors } from '../../client/wire/etcd-errors.js'
import type {
  DeleteRangeRequest,
  LeaseGrantRequest,
  PutRequest,
  RangeRequest,
  TxnRequest,
} from '../../client/wire/generated/rpc.js'
import { isDeeperThan, TXN_DEPTH_MAX } from '../../client/wire/txn-shape.js'
import type { Member } from '../member/member.js'
import {
  checkDeleteRange,
  checkPut,
  checkRange,
  checkTxn,
  prepareLeaseGrant,
} from '../state/kv/check.js'

/** The parts of a member that validation needs. */
export type ValidationContext = Pick<Member, 'minTtlSeconds' | 'historyUse'> & {
  readonly config: Pick<Member['config'], 'maxTxnOps'>
}

/** Validators for unary requests and pipeline calls. */
export const validateRequest = {
  /** @throws emptyKey, invalidSortOption */
  range({ historyUse }: ValidationContext, request: RangeRequest): void {
    checkRange(request)
    historyUse.recordRead(request.revision)
  },

  /** @throws emptyKey, valueProvided, leaseProvided */
  put(_: ValidationContext, request: PutRequest): void {
    checkPut(request)
  },

  /** @throws emptyKey */
  deleteRange(_: ValidationContext, request: DeleteRangeRequest): void {
    checkDeleteRange(request)
  },

  /** @throws the errors of `checkTxn` */
  txn(member: ValidationContext, request: TxnRequest): void {
    if (isDeeperThan(request, TXN_DEPTH_MAX)) throw etcdErrors.tooManyOps.error()
    checkTxn(request, member.config.maxTxnOps)
  },

  /**
   * @param newId creates the lease id if the request has none.
   * @returns the request to propose.
   * @throws leaseTTLTooLarge
   */
  leaseGrant(
    member: ValidationContext,
    request: LeaseGrantRequest,
    newId: () => bigint,
  ): LeaseGrantRequest {
    return prepareLeaseGrant(request, member.minTtlSeconds, newId)
  },
} as const
