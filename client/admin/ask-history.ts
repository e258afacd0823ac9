/** Asks the member in use about the times of revisions, and the others for what it does not know. */

import type { Calls } from '../calls/calls.js'
import type { Connection } from '../connection/connection.js'
import { createAbortError } from '../errors.js'
import type { RequestOptions } from '../options/request-options.js'
import type { Init } from '../wire/codec.js'
import type { ResponseHeader } from '../wire/generated/rpc.js'
import type { Method } from '../wire/method.js'

/** Longest wait for the other members, so that one that hangs does not hold up a partial answer. */
const OTHERS_TIMEOUT_MS = 2_000

/** A request of the History service, and how to combine the responses of several members. */
export interface HistoryQuestion<Request, Response> {
  readonly method: Method<Request, Response, 'unary'>
  readonly request: Init<Request>
  isComplete(known: Response): boolean
  merge(known: Response, other: Response): Response
}

/**
 * Resolves once the answer is complete, or all endpoints have responded or failed.
 *
 * @throws {ConclaveError} if the first request fails, or the signal is aborted.
 */
export async function askHistory<Request, Response extends { header?: ResponseHeader | undefined }>(
  connection: Connection,
  calls: Calls,
  options: RequestOptions,
  { method, request, isComplete, merge }: HistoryQuestion<Request, Response>,
): Promise<Response> {
  const { endpoints, runningClock } = connection
  const endsAtMs = runningClock.now() + (options.timeoutMs ?? connection.timeoutMs)
  let known = await calls.call(method, request, 'read', options)
  if (isComplete(known) || endpoints.all.length === 1) return known
  const timeoutMs = Math.max(1, Math.min(OTHERS_TIMEOUT_MS, endsAtMs - runningClock.now()))
  const ask = async (endpoint: string) => {
    const other = await calls.call(method, request, 'read', { ...options, endpoint, timeoutMs })
    // A call to a named endpoint is not checked for its cluster.
    if (other.header?.clusterId === known.header?.clusterId) known = merge(known, other)
  }
  await new Promise((resolve) => {
    const asked = endpoints.all.map(async ({ address }) => {
      await ask(address)
      if (isComplete(known)) resolve(undefined)
    })
    void Promise.allSettled(asked).then(resolve)
  })
  if (options.signal?.aborted) throw createAbortError(options.signal.reason, false)
  return known
}
