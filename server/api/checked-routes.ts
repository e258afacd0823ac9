/**
 * Routes that check the member's state and the caller's permissions before they call a handler.
 *
 * Calls and streams with the metadata `hasleader: true` fail if the member has had no leader for an
 * election timeout, the time that etcd needs to notice a loss. Until then they wait for the election.
 * As in etcd, such a stream also fails if the member later has no leader for three election timeouts.
 */

import { toRpcError } from '../../client/host/calls/failure.js'
import {
  type CallContext,
  type Route,
  streaming,
  type UnaryHandler,
  unary,
} from '../../client/host/calls/service.js'
import type { MessageStream } from '../../client/host/calls/stream.js'
import type { Clock, Timer } from '../../client/host/clock.js'
import type { Init } from '../../client/wire/codec.js'
import { etcdErrors } from '../../client/wire/etcd-errors.js'
import type { Method, MethodKind } from '../../client/wire/method.js'
import { KV } from '../../client/wire/methods.js'
import { RpcError } from '../../client/wire/status.js'
import { withCloseCallback } from '../host/network/with-close-callback.js'
import type { Holding } from '../member/isolation/client-memory.js'
import type { Member } from '../member/member.js'
import { authorizeRead } from './authorize-read.js'
import { holdStream } from './held-calls.js'
import { getRpc } from './rpc-table.js'

/** A stream that requires a leader fails after this many election timeouts without one. */
const LEADERLESS_ELECTION_TIMEOUTS_MAX = 3

/** Creates a route for a unary method. @throws {Error} if the method has no access rule. */
export function createCheckedUnaryRoute<Request, Response>(
  member: Member,
  method: Method<Request, Response, 'unary'>,
  handler: UnaryHandler<Request, Response>,
): Route {
  const { access, onLearner } = getRpc<Request>(method)
  const authorize = async (request: Request, context: CallContext) => {
    const effects = typeof access === 'function' ? access(request, member) : access
    return typeof effects === 'object' ? authorizeRead(member, context, effects) : undefined
  }
  const mayRead = method.path !== KV.put.path
  return unary(method, async (request, context) => {
    member.calls.begin(mayRead)
    try {
      member.assertReadable()
      if (member.isLearner && !onLearner?.(request)) throw etcdErrors.notSupportedForLearner.error()
      if (requiresLeader(context) && member.raft.leader === 0n) await member.waitForElection()
      const { authentication } = member
      const permit = authentication.isEnabled ? await authorize(request, context) : undefined
      const response = await handler(request, context)
      if (permit !== undefined) permit.confirm()
      // Authentication has been enabled while the handler was running.
      else if (authentication.isEnabled) await authorize(request, context)
      return response
    } finally {
      member.calls.end()
    }
  })
}

/**
 * Creates a route for a streaming method. The stream ends when the member stops or is removed.
 *
 * @param handler adds to the holding what it keeps for the client, beyond an idle stream.
 * @throws {Error} if the method has no access rule.
 */
export function createCheckedStreamRoute<Request, Response>(
  member: Member,
  clock: Clock,
  method: Method<Request, Response, Exclude<MethodKind, 'unary'>>,
  handler: (
    stream: MessageStream<Request, Init<Response>>,
    context: CallContext,
    holding: Holding,
  ) => void,
): Route {
  const { access, onLearner } = getRpc(method)
  const effects = typeof access === 'object' ? access : undefined
  if (effects === undefined && access !== 'by message')
    throw new Error(`${method.path} is a stream: its access rule must be 'by message' or a list`)
  return streaming(method, (stream, context) => {
    const needsLeader = requiresLeader(context)
    try {
      member.assertReadable()
      if (member.isLearner && !onLearner?.({})) throw etcdErrors.notSupportedForLearner.error()
    } catch (error) {
      if (!(error instanceof RpcError)) throw error
      stream.fail(error)
      return
    }
    const fail = (error: RpcError) => stream.fail(error)
    let isStopped = false
    const stop = () => {
      isStopped = true
      fail(etcdErrors.stopped.error())
    }
    // An operator can still save a snapshot of a removed member.
    const releases = access === 'by message' ? [member.onOutOfService(stop)] : []
    if (isStopped) return
    releases.push(member.onStop(stop))
    if (needsLeader) releases.push(monitorLeader(member, clock, fail))
    const release = () => {
      for (const each of releases) each()
    }
    const holding = holdStream(member, method.path, stream, context)
    if (holding === undefined) return release()
    releases.push(() => holding.release())
    const served = withCloseCallback(stream, release)
    const isWaiting = needsLeader && member.raft.leader === 0n
    const admit = async () => {
      if (isWaiting) await member.waitForElection()
      if (effects !== undefined) await authorizeRead(member, context, effects)
    }
    if (effects === undefined && !isWaiting) handler(served, context, holding)
    else
      admit().then(
        () => handler(served, context, holding),
        (error) => {
          // Without a handler, nothing reports that the stream has closed.
          release()
          fail(toRpcError(error))
        },
      )
  })
}

function requiresLeader(context: CallContext): boolean {
  return context.metadata['hasleader'] === 'true'
}

/**
 * Calls `fail` once the member has been without a leader for too long. Returns a function that
 * stops the monitoring.
 */
function monitorLeader(member: Member, clock: Clock, fail: (error: RpcError) => void): () => void {
  const limitMs = LEADERLESS_ELECTION_TIMEOUTS_MAX * member.config.electionTimeoutMs
  let timer: Timer
  const check = (): void => {
    const sinceMs = member.leaderlessSinceMs
    if (sinceMs !== undefined && clock.now() - sinceMs >= limitMs) fail(etcdErrors.noLeader.error())
    else schedule()
  }
  const schedule = (): void => {
    timer = clock.after(member.config.electionTimeoutMs, check)
  }
  schedule()
  return () => timer.cancel()
}
