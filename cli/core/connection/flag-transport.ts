/** The transport for `--debug`, `--max-request-bytes` and `--max-recv-bytes`. */

import { nodeClock } from '../../../client/host/clock-node.js'
import type { Channel, Transport } from '../../../client/host/transport.js'
import { GrpcTransport } from '../../../client/host/transport-grpc.js'
import { formatStatus, RpcError, Status } from '../../../client/wire/status.js'
import { formatDuration } from '../../../server/config/go-values.js'
import type { GlobalOptions } from '../flags/global-options.js'

/** Creates a transport that applies the flags. Returns undefined if none of them is set. */
export function createFlagTransport({
  debug,
  maxRequestBytes = 0,
  maxRecvBytes = 0,
}: GlobalOptions): Transport | undefined {
  if (!debug && maxRequestBytes <= 0 && maxRecvBytes <= 0) return undefined
  const limit = maxRecvBytes > 0 && { receiveBytesMax: maxRecvBytes }
  return {
    connect(address, options) {
      const channel = new GrpcTransport().connect(address, { ...options, ...limit })
      const limited = maxRequestBytes > 0 ? limitRequests(channel, maxRequestBytes) : channel
      return debug ? logCalls(limited, address) : limited
    },
  }
}

function limitRequests(channel: Channel, bytesMax: number): Channel {
  return {
    async call(method, request, options) {
      const bytes = method.request.encode(request).finish().length
      if (bytes <= bytesMax) return channel.call(method, request, options)
      throw new RpcError(
        Status.RESOURCE_EXHAUSTED,
        `trying to send message larger than max (${bytes} vs. ${bytesMax})`,
        true,
      )
    },
    stream: (method, options) => channel.stream(method, options),
    close: () => channel.close(),
  }
}

/** Logs neither messages nor metadata, since they contain passwords and tokens. */
function logCalls(channel: Channel, address: string): Channel {
  const log = (path: string, text: string) =>
    process.stderr.write(`debug: ${address} ${path}: ${text}\n`)
  return {
    async call(method, request, options) {
      const startedAtMs = nodeClock.now()
      let outcome = 'OK'
      try {
        return await channel.call(method, request, options)
      } catch (error) {
        outcome =
          error instanceof RpcError ? `${formatStatus(error.code)} (${error.details})` : 'failed'
        throw error
      } finally {
        log(method.path, `${outcome} after ${formatDuration(nodeClock.now() - startedAtMs)}`)
      }
    },
    stream(method, options) {
      log(method.path, 'opening a stream')
      return channel.stream(method, options)
    },
    close: () => channel.close(),
  }
}
