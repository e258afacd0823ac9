/** Measures the calls of a route: their number, status, duration and bytes. */

import type {
  CallContext,
  Route,
  StreamHandler,
  UnaryHandler,
} from '../../../client/host/calls/service.js'
import { isError } from '../../../client/thrown-value.js'
import { EncodedMessage } from '../../../client/wire/encoded-message.js'
import type { TxnRequest } from '../../../client/wire/generated/rpc.js'
import { KV } from '../../../client/wire/methods.js'
import { RpcError, Status } from '../../../client/wire/status.js'
import { isReadOnly } from '../../../client/wire/txn-shape.js'
import type { Member } from '../../member/member.js'
import { countDecoded, countEncoded } from '../../metrics/counting-codec.js'
import { createCallAuditor } from './audit-calls.js'
import { MeasuredStream } from './measured-stream.js'
import { RequestMeter } from './request-meter.js'

/** Metadata in which etcd's clients send their version. */
const API_VERSION_KEY = 'client-api-version'

/** Returns a route that behaves like the given one, and updates the metrics and the audit log. */
export function measureRoute(member: Member, route: Route): Route {
  const { calls } = member.monitor
  const method = {
    ...route.method,
    request: countDecoded(route.method.request, (bytes) => {
      calls.receivedBytes += bytes
    }),
    response: countEncoded(route.method.response, (bytes) => {
      calls.sentBytes += bytes
    }),
  }
  return route.unary === undefined
    ? { method, streaming: measureStreams(member, route) }
    : { method, unary: measureUnaryCalls(member, route) }
}

function measureStreams(member: Member, route: Route): StreamHandler<unknown, unknown> {
  const { monitor } = member
  const auditor = createCallAuditor(member, route.method.path)
  const stats = monitor.calls.forMethod(route.method)
  return (stream, context) => {
    monitor.calls.countApiVersion('stream', context.metadata[API_VERSION_KEY])
    route.streaming!(new MeasuredStream(stream, monitor, stats, auditor?.({}, context)), context)
  }
}

function measureUnaryCalls(
  member: Member,
  { method, unary }: Route,
): UnaryHandler<unknown, unknown> {
  const { now, calls } = member.monitor
  const auditor = createCallAuditor(member, method.path)
  const defaultMeter = new RequestMeter(member, method)
  const readMeter = method.path === KV.txn.path && new RequestMeter(member, method, 'ReadonlyTxn')
  return (request, context: CallContext) => {
    const meter = readMeter && isReadOnly(request as TxnRequest) ? readMeter : defaultMeter
    const startedAtMs = now()
    meter.start()
    calls.countApiVersion('unary', context.metadata[API_VERSION_KEY])
    const audit = auditor?.(request as object, context)
    const finish = (outcome: unknown): void => {
      const tookMs = now() - startedAtMs
      const status = toStatus(outcome)
      meter.finish(status, tookMs)
      audit?.(outcome)
      if (outcome instanceof EncodedMessage) calls.sentBytes += outcome.length
      if (tookMs > meter.slowMs) meter.warn(status, tookMs, context.peer, () => request as object)
    }
    try {
      const response = unary!(request, context)
      if (response instanceof Promise) response.then(finish, finish)
      else finish(response)
      return response
    } catch (error) {
      finish(error)
      throw error
    }
  }
}

/** @param outcome a response, or the error of a handler. */
function toStatus(outcome: unknown): Status {
  if (!isError(outcome)) return Status.OK
  return outcome instanceof RpcError ? outcome.code : Status.UNKNOWN
}
