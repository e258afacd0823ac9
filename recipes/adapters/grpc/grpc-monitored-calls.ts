/** Ends the gRPC calls to a silent instance. grpc-js would wait for their deadline, if they have one. */

import '../../../client/host/bundled-require.js'

import { type experimental, status } from '@grpc/grpc-js'
import { describeSilence, SilenceMonitor } from '../../registry/host/silence-monitor.js'
import type { Instance } from '../../registry/instance.js'
import type { Service } from '../../registry/service.js'

type Subchannel = experimental.SubchannelInterface
type CreateCall = ReturnType<Subchannel['getRealSubchannel']>['createCall']

/** Wraps a subchannel, so that its calls fail with `UNAVAILABLE` if the instance becomes silent. */
export function monitorCalls(
  subchannel: Subchannel,
  service: Service,
  instance: Instance,
): Subchannel {
  const real = subchannel.getRealSubchannel()
  const createCall: CreateCall = (metadata, host, method, listener, ...rest) => {
    const monitoring: typeof listener = {
      onReceiveMetadata: (received) => listener.onReceiveMetadata(received),
      onReceiveMessage(message) {
        monitor.reset()
        listener.onReceiveMessage(message)
      },
      onReceiveStatus(received) {
        monitor.remove(request)
        listener.onReceiveStatus(received)
      },
    }
    const call = real.createCall(metadata, host, method, monitoring, ...rest)
    const request = {
      onSilent: () => call.cancelWithStatus(status.UNAVAILABLE, describeSilence(instance)),
    }
    const monitor = SilenceMonitor.add(service, instance, request)
    return call
  }
  const monitored = Object.create(real, { createCall: { value: createCall } })
  return Object.create(subchannel, { getRealSubchannel: { value: () => monitored } })
}
