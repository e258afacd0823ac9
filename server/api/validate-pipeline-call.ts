/**
 * Decodes and validates the calls in a pipeline.
 *
 * An invalid write still uses up its sequence number. The member replaces the write with a
 * `refusal`, which contains the error, and proposes that. The client therefore gets the same error
 * if it retries the write. An invalid read fails immediately.
 */

import { encodeBytes } from '../../client/wire/codec.js'
import { EtcdStatus, etcdErrors } from '../../client/wire/etcd-errors.js'
import { PipelineCall } from '../../client/wire/generated/pipeline.js'
import type { RequestOp, TxnRequest } from '../../client/wire/generated/rpc.js'
import { RpcError, Status } from '../../client/wire/status.js'
import { isReadOnly } from '../../client/wire/txn-shape.js'
import type { Member } from '../member/member.js'
import { createQueuedCall, type QueuedCall } from '../member/pipeline/pipeline-call-queue.js'
import type { CheckedTxns } from '../state/kv/checked-txns.js'
import { isSerializable } from '../state/kv/txn.js'
import { decodeCall } from '../state/pipeline/apply-pipeline.js'
import { encodeRefusal, sessionErrors } from '../state/pipeline/pipeline-answer.js'
import type { PipelineMeter } from './metering/pipeline-meter.js'
import { type ValidationContext, validateRequest } from './validate-request.js'

/** Errors that only pipelines return. */
const errors = {
  noNumber: new EtcdStatus(
    Status.INVALID_ARGUMENT,
    'conclave: a write needs a sequence number; use the next one of the session',
  ),
  noLeaseId: new EtcdStatus(
    Status.INVALID_ARGUMENT,
    'conclave: a lease grant in a pipeline needs a lease id; use the same id if you retry the call',
  ),
  physical: new EtcdStatus(
    Status.INVALID_ARGUMENT,
    'conclave: pipelines do not support physical compactions; send a unary call',
  ),
  unknownCall: new EtcdStatus(
    Status.UNIMPLEMENTED,
    'conclave: this member does not support this call in pipelines; send a unary call',
  ),
} as const

/** The parts of a member that validation needs. */
type PipelineValidationContext = ValidationContext & {
  readonly admission: Member['admission']
  readonly config: { readonly maxRequestBytes: number }
  readonly machine: { readonly checkedTxns: CheckedTxns }
}

/**
 * Decodes and validates a call.
 *
 * @param bytes an encoded PipelineCall.
 * @param meter receives the decoded call.
 * @throws {InvalidMessage} if the bytes are malformed.
 */
export function validatePipelineCall(
  member: PipelineValidationContext,
  bytes: Uint8Array,
  meter?: PipelineMeter,
  username = '',
): QueuedCall {
  const call = decodeCall(bytes)
  meter?.onCall(call)
  return call.sequence > 0
    ? toQueuedWrite(member, call, bytes, username)
    : toQueuedRead(member, call, bytes.length)
}

function toQueuedRead(member: ValidationContext, call: PipelineCall, bytes: number): QueuedCall {
  try {
    return createQueuedCall({ bytes, read: call, isLocal: checkRead(member, call) })
  } catch (error) {
    if (!(error instanceof RpcError)) throw error
    return createQueuedCall({ bytes, answer: encodeRefusal(0, error) })
  }
}

/** @returns whether the read is serializable. */
function checkRead(member: ValidationContext, call: PipelineCall): boolean {
  const { range, txn } = call
  if (range !== undefined) {
    validateRequest.range(member, range)
    return range.serializable
  }
  if (txn === undefined) {
    const { put, deleteRange, compaction, leaseGrant, leaseRevoke } = call
    const write = put ?? deleteRange ?? compaction ?? leaseGrant ?? leaseRevoke
    throw (write === undefined ? errors.unknownCall : errors.noNumber).error()
  }
  if (!isReadOnly(txn)) throw errors.noNumber.error()
  validateRequest.txn(member, txn)
  // As in etcd, a transaction without operations counts as serializable. Here it must keep its order.
  return txn.success.length + txn.failure.length > 0 && isSerializable(txn)
}

function toQueuedWrite(
  member: PipelineValidationContext,
  call: PipelineCall,
  bytes: Uint8Array,
  username: string,
): QueuedCall {
  const { sequence } = call
  const { length } = bytes
  try {
    if (length > member.config.maxRequestBytes) throw etcdErrors.requestTooLarge.error()
    if (call.txn !== undefined) validateRequest.txn(member, call.txn)
    const data = call.txn ? bytes : checkWrite(member, call, bytes)
    const onApplied = member.admission.admit(username, call)
    if (call.txn !== undefined) member.machine.checkedTxns.add(bytes, call)
    return createQueuedCall({
      sequence,
      bytes: length,
      data,
      isMultiKey: isMultiKey(call),
      onApplied,
    })
  } catch (error) {
    if (!(error instanceof RpcError)) throw error
    const refusal = { status: error.code, text: error.details }
    const data = encodeBytes(PipelineCall, { sequence, refusal })
    return createQueuedCall({ sequence, bytes: length, data })
  }
}

/** Checks a write that is not a transaction. @returns the encoded call to propose. */
function checkWrite(member: ValidationContext, call: PipelineCall, bytes: Uint8Array): Uint8Array {
  if (call.put !== undefined) validateRequest.put(member, call.put)
  else if (call.deleteRange !== undefined) validateRequest.deleteRange(member, call.deleteRange)
  else if (call.leaseGrant !== undefined) {
    const leaseGrant = validateRequest.leaseGrant(member, call.leaseGrant, rejectMissingLeaseId)
    if (leaseGrant.TTL !== call.leaseGrant.TTL)
      return encodeBytes(PipelineCall, { sequence: call.sequence, leaseGrant })
  } else if (call.compaction !== undefined) {
    if (call.compaction.physical) throw errors.physical.error()
  } else if (call.range !== undefined) throw sessionErrors.numberedRead.error()
  else if (call.leaseRevoke === undefined) throw errors.unknownCall.error()
  return bytes
}

/** Whether a write deletes a range or revokes a lease, so that it may change any number of keys. */
function isMultiKey({ txn, deleteRange, leaseRevoke }: PipelineCall): boolean {
  if (txn !== undefined) return hasRangeDeletion(txn)
  return leaseRevoke !== undefined || (deleteRange !== undefined && isRange(deleteRange))
}

function hasRangeDeletion({ success, failure }: TxnRequest): boolean {
  return success.some(deletesRange) || failure.some(deletesRange)
}

function deletesRange({ requestDeleteRange, requestTxn }: RequestOp): boolean {
  if (requestTxn !== undefined) return hasRangeDeletion(requestTxn)
  return requestDeleteRange !== undefined && isRange(requestDeleteRange)
}

function isRange({ rangeEnd }: { readonly rangeEnd: Uint8Array }): boolean {
  return rangeEnd.length > 0
}

function rejectMissingLeaseId(): never {
  throw errors.noLeaseId.error()
}
