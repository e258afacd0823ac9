/**
 * The store as the caller of a lock or election method may use it. Reads and writes go through the
 * routes of the KV and Lease services, so they are validated and authorized like the caller's own.
 */

import { cancelled } from '../../../client/host/calls/failure.js'
import type { CallContext, ServiceTable } from '../../../client/host/calls/service.js'
import type { Init } from '../../../client/wire/codec.js'
import { EncodedMessage, encodeAnswer } from '../../../client/wire/encoded-message.js'
import {
  type RangeRequest,
  type RangeResponse,
  TxnRequest,
  type WatchCreateRequest,
  type WatchResponse,
} from '../../../client/wire/generated/rpc.js'
import type { Method } from '../../../client/wire/method.js'
import { KV } from '../../../client/wire/methods.js'
import { RpcError } from '../../../client/wire/status.js'
import type { Member } from '../../member/member.js'
import { ANONYMOUS, findRejection, renewCaller } from '../../state/auth/authorize.js'
import type { Effect } from '../../state/auth/effects.js'
import { identifyUser } from '../authorize-read.js'
import { validateRequest } from '../validate-request.js'
import { waitForEvents } from './wait-for-events.js'

/** Dependencies that all calls on a member share. */
export interface CallerStoreDependencies {
  readonly member: Member
  /** Routes of the KV and Lease services. */
  readonly routes: ServiceTable
  /** Resolves in a turn of the event loop in which no other scan starts. */
  waitForScanTurn(): Promise<void>
}

/** Reads, writes and watches on behalf of one call. */
export class CallerStore {
  readonly #deps: CallerStoreDependencies
  readonly #context: CallContext
  #caller = ANONYMOUS

  constructor(deps: CallerStoreDependencies, context: CallContext) {
    this.#deps = deps
    this.#context = context
  }

  /** Whether the caller has cancelled the call, has disconnected, or has passed its deadline. */
  get isCancelled(): boolean {
    return this.#context.signal.aborted
  }

  /**
   * Finds the user for {@link watch} and {@link cleanUp}, which may outlast the token. Until then,
   * they run without a user.
   *
   * @throws invalidAuthToken, userEmpty (no token)
   */
  async identify(): Promise<void> {
    this.#caller = await identifyUser(this.#deps.member, this.#context)
  }

  /** Calls a method of the KV or Lease service. @throws the errors of the method */
  async call<Request, Response>(
    method: Method<Request, Response, 'unary'>,
    request: Init<Request>,
  ): Promise<Response> {
    const handle = this.#deps.routes.find((route) => route.method.path === method.path)!.unary!
    const response = (await handle(method.request.create(request), this.#context)) as Init<Response>
    return response instanceof EncodedMessage
      ? method.response.decode(encodeAnswer(method.response, response))
      : method.response.create(response)
  }

  /** Reads a range that visits all keys of a queue. @throws the errors of Range; CANCELLED */
  async scan(request: Init<RangeRequest>): Promise<RangeResponse> {
    await this.#deps.waitForScanTurn()
    if (this.isCancelled) throw cancelled()
    return this.call(KV.range, request)
  }

  /**
   * Waits for the first events of a watch. Resolves with undefined if they have been compacted.
   *
   * @param effects permissions that the caller must keep, besides that to read the watched keys.
   * @throws the errors of the authorizer; stopped; CANCELLED
   */
  async watch(
    request: Init<WatchCreateRequest>,
    effects: readonly Effect[] = [],
  ): Promise<WatchResponse | undefined> {
    const { member } = this.#deps
    const response = await waitForEvents(member, request, this.#context.signal, (keys) => {
      const caller = renewCaller(member.machine.auth, this.#caller)
      return findRejection(member.machine, caller, [{ access: 'read', keys }, ...effects])
    })
    try {
      member.assertReadable()
    } catch {
      // Events from a snapshot arrive before its installation ends. Until then, reads would fail.
      await member.ready()
    }
    return response
  }

  /** Excludes a unary call from those that a stopping member waits for, until `wait` settles. */
  async whileIdle<T>(wait: Promise<T>): Promise<T> {
    const { calls } = this.#deps.member
    calls.end()
    try {
      return await wait
    } finally {
      calls.begin()
    }
  }

  /**
   * Runs a transaction for a failed call, with the user's current permissions, and ignores a
   * failure. There is no retry, because a late one could delete a key that a new call relies on.
   */
  async cleanUp(request: Init<TxnRequest>): Promise<void> {
    const { member } = this.#deps
    const txn = TxnRequest.create(request)
    try {
      member.assertReadable()
      validateRequest.txn(member, txn)
      await member.propose({ txn }, renewCaller(member.machine.auth, this.#caller))
    } catch (error) {
      if (!(error instanceof RpcError)) throw error
    }
  }
}
