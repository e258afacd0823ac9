/** The Lock and Election services, for clients that do not implement these recipes themselves. */

import type { CallContext, ServiceTable } from '../../../client/host/calls/service.js'
import type { Clock } from '../../../client/host/clock.js'
import type { Init } from '../../../client/wire/codec.js'
import { etcdErrors, findEtcdErrorName } from '../../../client/wire/etcd-errors.js'
import type { Method } from '../../../client/wire/method.js'
import { Election, Lock } from '../../../client/wire/methods.js'
import { RpcError, Status } from '../../../client/wire/status.js'
import type { Member } from '../../member/member.js'
import { createCheckedStreamRoute, createCheckedUnaryRoute } from '../checked-routes.js'
import { runWaiter } from '../held-calls.js'
import { CallerStore } from './caller-store.js'
import { campaign, getLeader, proclaim, resign } from './election.js'
import { lock, unlock } from './lock.js'
import { serveObserve } from './observe.js'

/** Maximum number of calls of each unary method that are in progress on one member. */
const CALLS_MAX = 20_000

/**
 * Creates the routes for both services.
 *
 * @param routes routes of the KV and Lease services.
 * @param callsMax calls in progress for each unary method; more fail with requestTooManyRequests.
 *   Default 20,000.
 */
export function createConcurrencyServices(
  member: Member,
  clock: Clock,
  routes: ServiceTable,
  callsMax = CALLS_MAX,
): ServiceTable {
  let scanTurn = Promise.resolve()
  // Waiters often arrive or wake together. Their scans in one turn would block the event loop.
  const waitForScanTurn = () => {
    scanTurn = scanTurn.then(() => member.nextTurn())
    return scanTurn
  }
  const deps = { member, routes, waitForScanTurn }
  const createRoute = <Request, Response>(
    method: Method<Request, Response, 'unary'>,
    handle: (store: CallerStore, request: Request) => Promise<Init<Response>>,
    /** For a method that waits: returns the bytes of a request. */
    measure?: (request: Request) => number,
  ) => {
    // Each method has its own count, so that waiters cannot keep a holder from releasing its lock.
    let count = 0
    return createCheckedUnaryRoute(member, method, async (request, context) => {
      if (count >= callsMax) throw etcdErrors.requestTooManyRequests.error()
      count++
      try {
        const run = (caller: CallContext) => handle(new CallerStore(deps, caller), request)
        return await (measure ? runWaiter(member, context, measure(request), run) : run(context))
      } catch (error) {
        throw toServiceError(error)
      } finally {
        count--
      }
    })
  }
  return [
    createRoute(Lock.lock, lock, ({ name }) => name.length),
    createRoute(Lock.unlock, unlock),
    createRoute(Election.campaign, campaign, ({ name }) => name.length),
    createRoute(Election.proclaim, proclaim),
    createRoute(Election.leader, getLeader),
    createRoute(Election.resign, resign),
    createCheckedStreamRoute(member, clock, Election.observe, (stream, context) =>
      serveObserve(new CallerStore(deps, context), stream),
    ),
  ]
}

/**
 * etcd reports the errors of inner calls with their text and the status UNKNOWN. A stop keeps the
 * status UNAVAILABLE, which clients also get when etcd closes their connection.
 */
function toServiceError(error: unknown): unknown {
  if (!(error instanceof RpcError)) return error
  const name = findEtcdErrorName(error.details)
  if (name === undefined || name === 'stopped') return error
  return new RpcError(Status.UNKNOWN, error.details)
}
