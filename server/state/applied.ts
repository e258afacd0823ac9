/** Results of applying log entries. */

import type { Init } from '../../client/wire/codec.js'
import type {
  AlarmResponse,
  AuthEnableResponse,
  AuthenticateResponse,
  CompactionResponse,
  DeleteRangeResponse,
  LeaseCheckpointResponse,
  LeaseGrantResponse,
  LeaseRevokeResponse,
  PutResponse,
  TxnResponse,
} from '../../client/wire/generated/rpc.js'
import type { RpcError } from '../../client/wire/status.js'
import type { MembershipResponse } from './members/apply-member.js'

/**
 * Response to a batch of writes from one session: the answers to the calls that ran. Skipped calls
 * have none.
 */
export interface BatchResponse {
  /** Encoded PipelineAnswers, in order. */
  readonly answers: readonly Uint8Array[]
}

/** Response to the command of an application. */
export interface ApplicationResponse {
  readonly outcome: unknown
}

/** Response to a command of the Auth service: a header and, for a login, the token. */
export type AuthCommandResponse = Init<AuthEnableResponse> | Init<AuthenticateResponse>

/** A login that has been applied. Every member accepts its token. */
export interface AppliedLogin {
  readonly username: string
  /** The token, with a digest in place of its random part. */
  readonly token: string
  /** Auth revision at the login. */
  readonly revision: number
}

/**
 * The response to a command. Its header contains only the revision. Responses to membership changes
 * have no header.
 */
export type ApplyResponse =
  | Init<PutResponse>
  | Init<DeleteRangeResponse>
  | Init<TxnResponse>
  | Init<CompactionResponse>
  | Init<LeaseGrantResponse>
  | Init<LeaseRevokeResponse>
  | Init<LeaseCheckpointResponse>
  | Init<AlarmResponse>
  | Init<MembershipResponse>
  | AuthCommandResponse
  | BatchResponse
  | ApplicationResponse

/** The outcome of a command. All members reject the same commands. */
export type ApplyResult =
  | { readonly ok: true; readonly response: ApplyResponse }
  | { readonly ok: false; readonly error: RpcError }

/** The outcome of one log entry. */
export interface AppliedEntry {
  readonly index: number
  /** The member that proposed the command; 0n if no caller is waiting for the result. */
  readonly proposer: bigint
  /** Identifies the waiting caller on that member. */
  readonly requestId: number
  readonly result: ApplyResult
  /**
   * Whether this member is over its quota and should propose NOSPACE for itself. As in etcd, the
   * command has been applied even though its result is an error. The answers that a session keeps
   * are not affected.
   */
  readonly raiseNoSpace: boolean
  /** The login in this entry. Undefined if there is none, or if it was refused. */
  readonly login?: AppliedLogin | undefined
}
