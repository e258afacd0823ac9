/**
 * Records who has changed what. Writes are recorded when they are applied, so the record shows the
 * real result even if the caller has timed out, disconnected or repeated the call.
 */

import { isError } from '../../../client/thrown-value.js'
import { AlarmAction } from '../../../client/wire/generated/rpc.js'
import type { RpcError } from '../../../client/wire/status.js'
import type { AuditFile } from '../../host/log/audit-file.js'
import type { ApplyResponse } from '../../state/applied.js'
import { isClientWrite } from '../../state/apply.js'
import type { WriteObserver, WriteRequest } from '../../state/write-observer.js'
import { type AuditedResponse, describeOperation } from './audit-fields.js'
import { LOGGED_BYTES_MAX, unwrapWrite } from './describe-request.js'

/** An operation and its outcome. */
export interface AuditEvent {
  /** Empty if the user is unknown. */
  readonly user: string
  /** Name of the gRPC method, such as `Put`. */
  readonly operation: string
  readonly request: object
  /** The response or the error; undefined for a success without a response. */
  readonly outcome: unknown
  /** Index of the log entry, for an applied write. */
  readonly index?: number
  /** True for a write that the cluster has made by itself. */
  readonly internal?: true | undefined
  /** Address of the client, for a call that this member has received. */
  readonly remote?: string
}

/** The audit log of one member. */
export class AuditLog implements WriteObserver {
  constructor(readonly file: AuditFile) {}

  onWrite(
    write: WriteRequest,
    outcome: ApplyResponse | RpcError,
    user: string,
    index: number,
  ): void {
    if (!isAudited(write)) return
    const { operation, request } = unwrapWrite(write)
    this.record({
      user,
      operation,
      request,
      outcome,
      index,
      internal: write.isInternal || undefined,
    })
  }

  /** Marks a gap: this member has not applied the entries in a snapshot up to `index`. */
  onSnapshotInstalled(index: number, revision: number): void {
    this.file.append({ operation: 'SnapshotInstalled', revision, index })
  }

  /** Appends a record, without the values, passwords and tokens in the request and the response. */
  record({ user, operation, request, outcome, index, internal, remote }: AuditEvent): void {
    const error = isError(outcome) ? outcome : undefined
    const response = error ? undefined : (outcome as AuditedResponse | undefined)
    this.file.append({
      user: user.slice(0, LOGGED_BYTES_MAX),
      internal,
      operation,
      ...describeOperation(operation, request, response),
      revision: response?.header?.revision,
      result: error?.message.slice(0, LOGGED_BYTES_MAX) ?? 'ok',
      index,
      remote,
    })
  }
}

/** Leaves out bookkeeping, and logins, which are recorded as calls. */
function isAudited(write: WriteRequest): boolean {
  if (write.auth) return !write.auth.login
  if (write.alarm) return write.alarm.action !== AlarmAction.GET
  return isClientWrite(write)
}
