/**
 * Calls within a namespace: adds the prefix to the keys of requests, and removes it from responses.
 */

import type { Calls, InternalRequestOptions } from '../calls/calls.js'
import { type Intent, invalidArgument } from '../errors.js'
import type { BacklogTxn } from '../wire/backlog.js'
import type { Init } from '../wire/codec.js'
import type {
  LeaseTimeToLiveResponse,
  RangeResponse,
  RequestOp,
  ResponseOp,
  TxnResponse,
} from '../wire/generated/rpc.js'
import type { Method } from '../wire/method.js'
import { KV, Lease } from '../wire/methods.js'
import type { KeyPrefix } from './keys.js'

/** Translates the keys in the requests and responses of a method. */
interface Renaming<Request, Response> {
  request(request: Init<Request>, prefix: KeyPrefix): Init<Request>
  response(response: Response, prefix: KeyPrefix): void
}

const keepUnchanged = <T>(message: T): T => message
const noKeys: Renaming<never, never> = { request: keepUnchanged, response: () => {} }

/** The renaming for each unary method that a namespace supports. */
export const RENAMINGS = new Map<unknown, Renaming<never, never>>([
  createRenaming(KV.range, {
    request: (request, prefix) => prefix.prefixRange(request),
    response: stripRange,
  }),
  createRenaming(KV.put, {
    request: (request, prefix) => prefix.prefixKey(request),
    response: (response, prefix) => prefix.stripKeyValue(response.prevKv),
  }),
  createRenaming(KV.deleteRange, {
    request: (request, prefix) => prefix.prefixRange(request),
    response: (response, prefix) => stripAll(response.prevKvs, prefix),
  }),
  createRenaming(KV.txn, { request: renameTxn, response: stripTxn }),
  createRenaming(Lease.leaseTimeToLive, { request: keepUnchanged, response: stripLease }),
  [KV.compact, noKeys],
  [Lease.leaseGrant, noKeys],
  [Lease.leaseRevoke, noKeys],
  [Lease.leaseLeases, noKeys],
])

/**
 * Sends calls within a namespace. Rejects methods whose keys it cannot translate, since they would
 * bypass the namespace.
 */
export class NamespacedCalls implements Calls {
  readonly #calls: Calls
  readonly #prefix: KeyPrefix

  constructor(calls: Calls, prefix: KeyPrefix) {
    this.#calls = calls
    this.#prefix = prefix
  }

  async call<Request, Response>(
    method: Method<Request, Response, 'unary'>,
    request: Init<Request>,
    intent: Intent,
    options?: InternalRequestOptions,
  ): Promise<Response> {
    const rename = RENAMINGS.get(method) as Renaming<Request, Response> | undefined
    if (rename === undefined)
      throw invalidArgument(`${method.path} is not available within a namespace.`)
    const outside = rename.request(request, this.#prefix)
    const response = await this.#calls.call(method, outside, intent, options)
    rename.response(response, this.#prefix)
    return response
  }
}

/** Removes the prefix from the keys in a range response. */
export function stripRange({ kvs }: RangeResponse, prefix: KeyPrefix): void {
  stripAll(kvs, prefix)
}

function createRenaming<Request, Response>(
  method: Method<Request, Response, 'unary'>,
  renaming: Renaming<Request, Response>,
): [unknown, Renaming<never, never>] {
  return [method, renaming as Renaming<never, never>]
}

function renameTxn(request: BacklogTxn, prefix: KeyPrefix): BacklogTxn {
  const renameOps = (ops: readonly Init<RequestOp>[] = []) =>
    ops.map((one) => renameOp(one, prefix))
  const { compare = [], success, failure, backlogPrefix, backlogTerms, skipsWait, rebase } = request
  return {
    compare: compare.map((one) => prefix.prefixRange(one)),
    success: renameOps(success),
    failure: renameOps(failure),
    ...(rebase && { rebase }),
    ...(backlogPrefix?.length && { backlogPrefix: prefix.addPrefix(backlogPrefix) }),
    ...(backlogTerms?.length && { backlogTerms }),
    ...(skipsWait && { skipsWait }),
  }
}

function renameOp(one: Init<RequestOp>, prefix: KeyPrefix): Init<RequestOp> {
  const { requestRange, requestPut, requestDeleteRange, requestTxn } = one
  if (requestRange !== undefined) return { requestRange: prefix.prefixRange(requestRange) }
  if (requestPut !== undefined) return { requestPut: prefix.prefixKey(requestPut) }
  if (requestDeleteRange !== undefined)
    return { requestDeleteRange: prefix.prefixRange(requestDeleteRange) }
  if (requestTxn !== undefined) return { requestTxn: renameTxn(requestTxn, prefix) }
  throw invalidArgument('The transaction has an operation without a request.')
}

function stripTxn({ responses }: TxnResponse, prefix: KeyPrefix): void {
  for (const one of responses) stripOp(one, prefix)
}

function stripOp(one: ResponseOp, prefix: KeyPrefix): void {
  const { responseRange, responsePut, responseDeleteRange, responseTxn } = one
  if (responseRange !== undefined) stripRange(responseRange, prefix)
  if (responsePut !== undefined) prefix.stripKeyValue(responsePut.prevKv)
  if (responseDeleteRange !== undefined) stripAll(responseDeleteRange.prevKvs, prefix)
  if (responseTxn !== undefined) stripTxn(responseTxn, prefix)
}

/** Removes the prefix from a lease's keys, and omits keys outside the namespace. */
function stripLease(response: LeaseTimeToLiveResponse, prefix: KeyPrefix): void {
  const inside = response.keys.filter((key) => prefix.isPrefixOf(key))
  response.keys = inside.map((key) => prefix.removePrefix(key))
}

function stripAll(kvs: RangeResponse['kvs'], prefix: KeyPrefix): void {
  for (const kv of kvs) prefix.stripKeyValue(kv)
}
