/** Tells a proxy that has no routes yet from one that forwards only etcd's methods. */

import type { Connection } from '../connection/connection.js'
import { isEndpointFailure } from '../connection/retry.js'
import { isMissingRoute } from '../host/grpc/missing-route.js'
import { KV } from '../wire/methods.js'
import { RpcError, Status } from '../wire/status.js'

const TIMEOUT_MS = 2_000
const REQUEST = { key: Uint8Array.of(0), countOnly: true, serializable: true }

/** The pipeline counts as not offered if it still has no route after another call has had one. */
export class RouteCheck {
  readonly #connection: Connection
  /** Endpoints that have forwarded another call since a server last accepted a stream. */
  #forwarding = new Set<string>()

  constructor(connection: Connection) {
    this.#connection = connection
  }

  /** Whether the error is that of a proxy which may still get a route for the pipeline. */
  mayPass(error: RpcError, address: string): boolean {
    return isMissingRoute(error) && !this.#forwarding.has(address)
  }

  /** Sends another call to the endpoint, in the background. */
  start(address: string): void {
    const forwarding = this.#forwarding
    const endpoint = this.#connection.endpoints.all.find((one) => one.address === address)
    endpoint?.channel.call(KV.range, REQUEST, { timeoutMs: TIMEOUT_MS }).then(
      () => forwarding.add(address),
      (error) => isFromMember(error) && forwarding.add(address),
    )
  }

  /** Discards all results, also those of running checks. */
  reset(): void {
    this.#forwarding = new Set()
  }
}

function isFromMember(error: unknown): boolean {
  return error instanceof RpcError && !isEndpointFailure(error) && error.code !== Status.CANCELLED
}
