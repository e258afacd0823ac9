/** What the handlers of the v2 API know about a request, and their common responses. */

import type { RpcError } from '../../../client/wire/status.js'
import { escapeJsonLikeGo } from '../../config/go-values.js'
import type { Member } from '../../member/member.js'
import { authErrors } from '../../state/auth/auth-errors.js'
import { findFailureName, type V3Store } from '../../v2/v3-store.js'
import { type HttpResponse, JSON_HEADERS, send } from '../responses.js'
import type { HttpExchange } from '../router.js'

/** A request to the v2 API. Its path is decoded. */
export interface V2Exchange extends HttpExchange {
  readonly member: Member
  /** Aborted when the response ends or the client disconnects. */
  readonly signal: AbortSignal
  /** Identifies the caller. @throws {RpcError} */
  openStore(): Promise<V3Store>
  /** Reads the body. @throws {V2Error} beyond `bytesMax`; requestTooManyRequests */
  readBody(bytesMax: number): Promise<Buffer>
}

/** Sends a value as JSON. @param end text after it. Default: a line feed. */
export function sendJson(response: HttpResponse, status: number, value: unknown, end = '\n'): void {
  send(response, status, JSON_HEADERS, escapeJsonLikeGo(JSON.stringify(value)) + end)
}

/** Sends an error of a path outside `/v2/keys`. */
export function sendMessage(response: HttpResponse, status: number, message: string): void {
  sendJson(response, status, { message }, '')
}

const AUTH_FAILURES = new Set<ReturnType<typeof findFailureName>>([
  'userEmpty',
  'userNotFound',
  'authFailed',
  'permissionDenied',
  'invalidAuthToken',
  'authOldRevision',
])

/** Whether a call has failed because of its credentials or permissions. */
export function isAuthFailure(error: RpcError): boolean {
  return (
    AUTH_FAILURES.has(findFailureName(error)) || error.details === authErrors.noPasswordUser.text
  )
}
