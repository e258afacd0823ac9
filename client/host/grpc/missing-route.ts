/** Recognizes a proxy that has no route for a call, for example while it loads its configuration. */

import { RpcError, Status } from '../../wire/status.js'

/**
 * Whether a proxy has refused the call. grpc-js reports its 404 as UNIMPLEMENTED. Some proxies send
 * that status themselves, but unlike a server, they do not name the unknown method.
 */
export function isMissingRoute({ code, details }: RpcError): boolean {
  return code === Status.UNIMPLEMENTED && (details === '' || details.endsWith('status code 404'))
}

/** Creates the error that has such a call sent again. It has not reached a member. */
export function createMissingRouteError(): RpcError {
  const details =
    'HTTP status code 404; a proxy has no route to the cluster, or the address is not the client URL of a member'
  return new RpcError(Status.UNAVAILABLE, details, true)
}

/**
 * Makes a missing route to one of etcd's methods a transient failure. A proxy may leave out
 * conclave's own methods on purpose, so their callers decide.
 */
export function retryMissingRoute(error: RpcError, path: string): RpcError {
  return isMissingRoute(error) && !path.startsWith('/conclavepb.')
    ? createMissingRouteError()
    : error
}
