/** The Watch service. */

import { toRpcError } from '../../client/host/calls/failure.js'
import type { ServiceTable } from '../../client/host/calls/service.js'
import type { MessageStream } from '../../client/host/calls/stream.js'
import type { Clock } from '../../client/host/clock.js'
import type { Init } from '../../client/wire/codec.js'
import { etcdErrors } from '../../client/wire/etcd-errors.js'
import type {
  WatchCreateRequest,
  WatchRequest,
  WatchResponse,
} from '../../client/wire/generated/rpc.js'
import { Watch } from '../../client/wire/methods.js'
import { formatStatus, type RpcError } from '../../client/wire/status.js'
import type { Credentials } from '../member/auth/authentication.js'
import type { Holding } from '../member/isolation/client-memory.js'
import type { Member } from '../member/member.js'
import { ANONYMOUS, type Caller, findRejection, renewCaller } from '../state/auth/authorize.js'
import { createCheckedStreamRoute } from './checked-routes.js'

/** Creates the route for the Watch service. */
export function createWatchService(member: Member, clock: Clock): ServiceTable {
  return [
    createCheckedStreamRoute(member, clock, Watch.watch, (stream, credentials, holding) =>
      serve(member, stream, credentials, holding),
    ),
  ]
}

function serve(
  member: Member,
  stream: MessageStream<WatchRequest, Init<WatchResponse>>,
  credentials: Credentials,
  holding: Holding,
): void {
  /** The user of the last watch. */
  let caller = ANONYMOUS
  let isCreating = false
  let isFull = false
  let isWaiting = false
  const updateFlow = () => (isFull || isWaiting ? stream.pause() : stream.resume())
  const watches = member.watchHub.open({
    send: (response) => stream.send(response),
    sendBytes: (bytes) => stream.sendBytes(bytes),
    header: (revision) => member.header(revision),
    findRejection(keys) {
      const { machine } = member
      if (!machine.auth.isEnabled) return undefined
      // Like a call, a new watch needs a token for the current revision. An existing watch continues
      // when other users or roles change.
      const user = isCreating ? caller : renewCaller(machine.auth, caller)
      const rejection = findRejection(machine, user, [{ access: 'read', keys }])
      return rejection && formatCancelReason(rejection.error())
    },
    memory: {
      admit: (bytes) => holding.admit(bytes),
      add: (bytes) => holding.add(bytes),
      isShort: () => member.clientMemory.isShort,
    },
    pause() {
      isFull = true
      updateFlow()
    },
    resume() {
      isFull = false
      updateFlow()
    },
    // A snapshot has replaced the state, or this member is stopping. Clients resume on another
    // member.
    closed: () => stream.fail(etcdErrors.stopped.error()),
  })
  const endStream = holding.evict
  holding.evict = (reason) => {
    if (!watches.cancelNewest(reason)) endStream(reason)
  }
  const create = (request: WatchCreateRequest, user: Caller) => {
    caller = user
    isCreating = true
    watches.create(request)
    isCreating = false
  }
  const createLater = async (request: WatchCreateRequest, user: Promise<Caller>) => {
    isWaiting = true
    updateFlow()
    try {
      create(request, await user)
    } catch (error) {
      watches.reject(formatCancelReason(toRpcError(error)))
    }
    isWaiting = false
    updateFlow()
  }
  /** Finds the user for each watch, because the token may have expired since the last one. */
  const receiveCreateRequest = (request: WatchCreateRequest) => {
    try {
      const user = member.authentication.identify(credentials)
      if (user instanceof Promise) void createLater(request, user)
      else create(request, user)
    } catch (error) {
      watches.reject(formatCancelReason(toRpcError(error)))
    }
  }
  stream.receive({
    message(request) {
      if (request.createRequest !== undefined) receiveCreateRequest(request.createRequest)
      else if (request.cancelRequest !== undefined) watches.cancel(request.cancelRequest.watchId)
      else if (request.progressRequest !== undefined) watches.sendProgress()
    },
    drain: () => watches.onDrain(),
    // Keep sending events after the client has closed its side, as in etcd. grpcurl relies on this.
    end() {},
    close: () => watches.close(),
  })
}

/** Formats the error of a rejected watch like the text of a Go error, as in etcd. */
function formatCancelReason({ code, details }: RpcError): string {
  return `rpc error: code = ${formatStatus(code)} desc = ${details}`
}
