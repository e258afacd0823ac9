/**
 * The health service (grpc.health.v1) for load balancers and Kubernetes.
 *
 * As in etcd, the only known service name is the empty string, which stands for the whole server.
 * The server is healthy as long as it is running.
 */

import { type ServiceTable, streaming, unary } from '../../client/host/calls/service.js'
import { etcdErrors } from '../../client/wire/etcd-errors.js'
import { ServingStatus } from '../../client/wire/generated/health.js'
import { Health } from '../../client/wire/methods.js'
import { RpcError, Status } from '../../client/wire/status.js'
import { withCloseCallback } from '../host/network/with-close-callback.js'
import type { Member } from '../member/member.js'
import { holdStream } from './held-calls.js'

/** Creates the routes for the health service. */
export function createHealthService(member: Member): ServiceTable {
  const check = () => ({
    status: member.isRunning ? ServingStatus.SERVING : ServingStatus.NOT_SERVING,
  })
  return [
    unary(Health.check, ({ service }) => {
      if (service !== '') throw new RpcError(Status.NOT_FOUND, 'unknown service')
      return check()
    }),
    unary(Health.list, () => ({ statuses: [{ key: '', value: check() }] })),
    streaming(Health.watch, (stream, context) => {
      const holding = holdStream(member, Health.watch.path, stream, context)
      if (holding === undefined) return
      let hasRequest = false
      const release = member.onStop(() => stream.fail(etcdErrors.stopped.error()))
      withCloseCallback(stream, release).receive({
        // The status is not sent again: the stream fails when the member stops.
        message({ service }) {
          hasRequest = true
          stream.send({
            status: service === '' ? ServingStatus.SERVING : ServingStatus.SERVICE_UNKNOWN,
          })
        },
        end() {
          if (!hasRequest)
            stream.fail(new RpcError(Status.INVALID_ARGUMENT, 'the stream ended without a request'))
        },
        close: () => holding.release(),
      })
    }),
  ]
}
