/**
 * The gRPC proxy's connections to members. All calls go to one member until it fails. A request is
 * repeated on the next member only if it was provably not sent, so no write is applied twice.
 */

import { toRpcError } from '../../client/host/calls/failure.js'
import type { Log } from '../../client/host/log.js'
import type { CallOptions, Channel, Metadata } from '../../client/host/transport.js'
import type { Init } from '../../client/wire/codec.js'
import type { Method } from '../../client/wire/method.js'
import { Health, KV } from '../../client/wire/methods.js'
import { RpcError, Status } from '../../client/wire/status.js'

/** Header with the ids of the proxies that a call has passed. */
const VIA = 'conclave-via'
const FORWARDED_HEADERS = [
  'token',
  'authorization',
  'hasleader',
  'client-api-version',
  'grpc-timeout',
  'traceparent',
  'tracestate',
]
const FAILURES: readonly Status[] = [Status.UNAVAILABLE, Status.DEADLINE_EXCEEDED, Status.CANCELLED]
/** A cluster with users rejects the health check, which has no token, with one of these. */
const DENIALS: readonly Status[] = [
  Status.INVALID_ARGUMENT,
  Status.PERMISSION_DENIED,
  Status.UNAUTHENTICATED,
]

/** Options for {@link Upstream}. */
export interface UpstreamOptions {
  /** Differs from the id of every other proxy. */
  readonly id: string
  readonly endpoints: readonly string[]
  readonly connect: (endpoint: string) => Channel
  /** Time limit for the proxy's own calls, in milliseconds. */
  readonly timeoutMs: number
  readonly log: Log
}

/** Sends calls to the member in use. Its methods throw `RpcError`s. */
export class Upstream {
  /** Number of times that the member in use has changed. */
  failovers = 0
  readonly #options: UpstreamOptions
  /** Channels by endpoint. The first is in use. */
  readonly #channels = new Map<string, Channel>()
  #check: Promise<string | undefined> | undefined

  constructor(options: UpstreamOptions) {
    this.#options = options
    this.replace(options.endpoints)
  }

  /** Options for calls that the proxy makes for itself, without a user. */
  get ownCall(): CallOptions {
    return {
      timeoutMs: this.#options.timeoutMs,
      metadata: this.createMetadata({ hasleader: 'true' }),
    }
  }

  /** Returns the headers to send for a caller. Throws if the call has already passed this proxy. */
  createMetadata(received: Metadata): Metadata {
    const { id } = this.#options
    const via = received[VIA]?.split(',') ?? []
    if (via.includes(id))
      throw new RpcError(
        Status.FAILED_PRECONDITION,
        'grpc-proxy: the call has returned to the same proxy: use the addresses of members in --endpoints',
      )
    // With the second header, etcd and conclave do not take the proxy's certificate for a user.
    const metadata: Record<string, string> = {
      [VIA]: [...via, id].join(),
      'grpcgateway-accept': '*/*',
    }
    for (const name of FORWARDED_HEADERS)
      if (received[name] !== undefined) metadata[name] = received[name]
    return metadata
  }

  /** Sends a unary call. */
  async call<Request, Response>(
    method: Method<Request, Response, 'unary'>,
    request: Init<Request>,
    options = this.ownCall,
  ): Promise<Response> {
    try {
      return await this.#tryEach(
        (channel) => channel.call(method, request, options),
        (error) => error.neverSent && error.code === Status.UNAVAILABLE,
      )
    } catch (error) {
      this.onFailure(toRpcError(error))
      throw error
    }
  }

  /** Returns a channel whose member has just responded, since a stream cannot be repeated. */
  findChannel(metadata: Metadata): Promise<Channel> {
    const options = { timeoutMs: this.#options.timeoutMs, metadata: { [VIA]: metadata[VIA]! } }
    return this.#tryEach(async (channel) => {
      await channel.call(Health.check, {}, options).catch((error: RpcError) => {
        if (FAILURES.includes(error.code)) throw new RpcError(Status.UNAVAILABLE, error.details)
      })
      return channel
    })
  }

  /** Checks the member in use if it may be the cause of a failed call. */
  onFailure(error: RpcError): void {
    if (this.#channels.size > 1 && FAILURES.includes(error.code)) void this.checkHealth()
  }

  /** Moves to a member that serves linearizable reads. Resolves with the reason if none does. */
  checkHealth(): Promise<string | undefined> {
    const read = (channel: Channel) =>
      channel
        .call(KV.range, { key: Buffer.from('health'), countOnly: true }, this.ownCall)
        .catch((error: RpcError) => {
          if (!DENIALS.includes(error.code)) throw error
        })
    this.#check ??= this.#tryEach(read)
      .then(
        () => undefined,
        (error: Error) => error.message,
      )
      .finally(() => {
        this.#check = undefined
      })
    return this.#check
  }

  /** Changes the endpoints. Calls on a removed endpoint fail. */
  replace(endpoints: readonly string[]): void {
    for (const endpoint of endpoints)
      if (!this.#channels.has(endpoint))
        this.#channels.set(endpoint, this.#options.connect(endpoint))
    for (const [endpoint, channel] of this.#channels) {
      if (endpoints.includes(endpoint)) continue
      this.#channels.delete(endpoint)
      channel.close()
    }
  }

  /** Closes all connections. */
  close(): void {
    this.replace([])
  }

  async #tryEach<T>(
    send: (channel: Channel) => Promise<T>,
    mayRepeat = (_: RpcError) => true,
  ): Promise<T> {
    const entries = [...this.#channels]
    let failure: RpcError | undefined
    for (const [endpoint, channel] of entries) {
      try {
        const result = await send(channel)
        if (failure !== undefined) this.#prefer(endpoint, failure.details)
        return result
      } catch (error) {
        failure = toRpcError(error)
        if (!mayRepeat(failure)) break
      }
    }
    throw failure ?? new RpcError(Status.UNAVAILABLE, 'grpc-proxy: shutting down')
  }

  #prefer(endpoint: string, reason: string): void {
    const entries = [...this.#channels]
    const position = entries.findIndex(([one]) => one === endpoint)
    if (position <= 0) return
    for (const [failed, channel] of entries.slice(0, position)) {
      this.#channels.delete(failed)
      this.#channels.set(failed, channel)
    }
    this.failovers++
    this.#options.log.warn('switched to another endpoint', { endpoint, reason })
  }
}
