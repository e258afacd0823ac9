/**
 * Health check over gRPC (`grpc.health.v1.Health/Check`).
 *
 * The request and the response have one field each, so they are encoded and decoded here by hand.
 */

import { ConclaveError } from '../../../client/index.js'
import '../../../client/host/bundled-require.js'

import * as ownGrpc from '@grpc/grpc-js'
import {
  checkOptions,
  describeValue,
  invalidArgument,
  type OptionTable,
} from '../../../client/internal.js'
import type { HealthCheck } from '../../registry/health.js'
import { hostPort, type Instance } from '../../registry/instance.js'
import { loadProgramCopies } from '../program-copies.js'

/** Options for {@link grpcCheck}. */
export interface GrpcCheckOptions {
  /** Service to check. Default: empty, which stands for the whole server. */
  readonly service?: string | undefined
  /** Default: no TLS. */
  readonly credentials?: ownGrpc.ChannelCredentials | undefined
}

const OPTIONS: OptionTable<GrpcCheckOptions> = { service: true, credentials: true }

const PATH = '/grpc.health.v1.Health/Check'
/** `ServingStatus.SERVING`. */
const SERVING = 1
/** Length-delimited field 1. */
const SERVICE_TAG = 0x0a
/** Varint field 1. */
const STATUS_TAG = 0x08
/** Maximum length that fits in a one-byte varint. */
const SERVICE_BYTES_MAX = 127

/**
 * Creates a check that succeeds if the health service reports `SERVING`. Each check opens a new
 * connection.
 *
 * @throws {ConclaveError} `invalid-argument`.
 * @example
 * const orders = new Registry(client, 'services').service('orders')
 * const checking = checkAll(orders, grpcCheck({ service: 'shop.Orders' }))
 */
export function grpcCheck(options: GrpcCheckOptions = {}): HealthCheck {
  checkOptions(options, OPTIONS)
  const { service = '', credentials = ownGrpc.credentials.createInsecure() } = options
  if (typeof service !== 'string' || Buffer.byteLength(service) > SERVICE_BYTES_MAX)
    throw invalidArgument(
      `service must be a string of at most ${SERVICE_BYTES_MAX} bytes, not ${describeValue(service)}.`,
    )
  const { Client } = findGrpcOf(credentials)
  const name = Buffer.from(service)
  const request = Buffer.from([SERVICE_TAG, name.length, ...name])
  const ask = (instance: Instance, signal: AbortSignal, channelOptions?: ownGrpc.ChannelOptions) =>
    new Promise<void>((resolve, reject) => {
      // An existing connection from the pool would not show whether the instance accepts new
      // connections.
      const client = new Client(hostPort(instance), credentials, {
        'grpc.use_local_subchannel_pool': 1,
        'grpc.enable_http_proxy': 0,
        ...channelOptions,
      })
      const bytes = (message: Buffer) => message
      const call = client.makeUnaryRequest(PATH, bytes, bytes, request, (error, response) => {
        signal.removeEventListener('abort', onAbort)
        client.close()
        if (error !== null) reject(error)
        else if (response?.[0] === STATUS_TAG && response[1] === SERVING) resolve()
        else
          reject(
            new ConclaveError(
              'unavailable',
              `${hostPort(instance)} does not report '${service}' as serving`,
            ),
          )
      })
      const onAbort = () => call.cancel()
      signal.addEventListener('abort', onAbort, { once: true })
    })
  return (instance, signal) =>
    ask(instance, signal).catch((error: Error) => {
      if (signal.aborted || !/altnames|servername/.test(error.message)) throw error
      // Channels expect the name of the service in the certificate. grpc-js cannot ask for an IP address.
      return ask(instance, signal, { 'grpc.ssl_target_name_override': instance.name })
    })
}

/**
 * Finds the copy of grpc-js that created the credentials. Clients of other copies reject them.
 *
 * @throws {ConclaveError} `invalid-argument`: not credentials.
 */
function findGrpcOf(credentials: unknown): typeof ownGrpc {
  if (credentials instanceof ownGrpc.ChannelCredentials) return ownGrpc
  const copies = loadProgramCopies<typeof ownGrpc>('@grpc/grpc-js')
  const found = copies.find(({ ChannelCredentials }) => credentials instanceof ChannelCredentials)
  if (found !== undefined) return found
  throw invalidArgument(
    `credentials must be created by @grpc/grpc-js, such as credentials.createInsecure(), not ${describeValue(credentials)}.`,
  )
}
