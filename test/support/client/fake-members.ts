/**
 * Fake members whose responses a test controls. They run in the same process as the client, in
 * virtual time.
 *
 * A member can refuse connections, or accept requests and never respond. The test decides how it
 * handles each request.
 */

import {
  type Route,
  type ServiceTable,
  streaming,
  unary,
} from '../../../client/host/calls/service.js'
import type { MessageStream } from '../../../client/host/calls/stream.js'
import type { ConnectOptions } from '../../../client/options/connect-options.js'
import type { Init } from '../../../client/wire/codec.js'
import type {
  LeaseKeepAliveRequest,
  LeaseKeepAliveResponse,
  PutRequest,
  PutResponse,
  RangeRequest,
  RangeResponse,
  RangeStreamResponse,
  StatusResponse,
  TxnResponse,
  WatchRequest,
  WatchResponse,
} from '../../../client/wire/generated/rpc.js'
import { KV, Lease, Maintenance, Watch } from '../../../client/wire/methods.js'
import { RpcError, Status } from '../../../client/wire/status.js'
import { createClient } from './named-members.js'

/** The member's side of a stream, with everything that it received. */
export class MemberStream<In, Out> {
  readonly received: In[] = []
  closed: { readonly error: RpcError | undefined } | undefined
  readonly #stream: MessageStream<In, Init<Out>>

  constructor(stream: MessageStream<In, Init<Out>>, onMessage: (message: In) => void) {
    this.#stream = stream
    stream.receive({
      message: (message) => {
        this.received.push(message)
        onMessage(message)
      },
      close: (error) => {
        this.closed = { error }
      },
    })
  }

  send(message: Init<Out>): void {
    this.#stream.send(message)
  }

  fail(error: RpcError): void {
    this.#stream.fail(error)
  }

  end(): void {
    this.#stream.end()
  }
}

/** A fake member. Its handlers can be replaced at any time. */
export class FakeMember {
  isUp = true
  puts = 0
  ranges = 0
  onPut: (request: PutRequest) => Init<PutResponse> | Promise<Init<PutResponse>> = () => ({})
  onRange: (request: RangeRequest) => Init<RangeResponse> | Promise<Init<RangeResponse>> =
    () => ({})
  onTxn: () => Init<TxnResponse> = () => ({})
  onWatch: (request: WatchRequest, stream: MemberStream<WatchRequest, WatchResponse>) => void =
    () => {}
  onKeepAlive: (
    request: LeaseKeepAliveRequest,
    stream: MemberStream<LeaseKeepAliveRequest, LeaseKeepAliveResponse>,
  ) => void = () => {}
  onRangeStream: (stream: MemberStream<RangeRequest, RangeStreamResponse>) => void = () => {}
  /**
   * Responds to status requests. By default, the method is not implemented, which also counts as a
   * response.
   */
  onStatus: () => Init<StatusResponse> | Promise<Init<StatusResponse>> = () => {
    throw new RpcError(Status.UNIMPLEMENTED, 'unknown method')
  }
  readonly watches: MemberStream<WatchRequest, WatchResponse>[] = []
  readonly keepAlives: MemberStream<LeaseKeepAliveRequest, LeaseKeepAliveResponse>[] = []

  readonly services: ServiceTable = [
    unary(KV.put, (request) => {
      this.puts++
      return this.onPut(request)
    }),
    unary(KV.range, (request) => {
      this.ranges++
      return this.onRange(request)
    }),
    unary(KV.txn, () => this.onTxn()),
    unary(Maintenance.status, () => this.onStatus()),
    streaming(KV.rangeStream, (stream) => {
      const mine: MemberStream<RangeRequest, RangeStreamResponse> = new MemberStream(stream, () =>
        this.onRangeStream(mine),
      )
    }),
    streaming(Watch.watch, (stream) => {
      const mine: MemberStream<WatchRequest, WatchResponse> = new MemberStream(stream, (request) =>
        this.onWatch(request, mine),
      )
      this.watches.push(mine)
    }),
    streaming(Lease.leaseKeepAlive, (stream) => {
      const mine: MemberStream<LeaseKeepAliveRequest, LeaseKeepAliveResponse> = new MemberStream(
        stream,
        (request) => this.onKeepAlive(request, mine),
      )
      this.keepAlives.push(mine)
    }),
  ] satisfies Route[]
}

/** Never responds. */
export function neverAnswer(): Promise<never> {
  return new Promise(() => {})
}

/** A client and its members `a`, `b`, … in virtual time. */
export function createFakeMembers(count: number, options: Partial<ConnectOptions> = {}) {
  const members = Array.from({ length: count }, () => new FakeMember())
  const random = { next: () => 0, bytes: (length: number) => new Uint8Array(length) }
  // These members support only etcd's API.
  const { client, clock } = createClient(members, { random, pipeline: 'off', ...options })
  return { client, clock, members, first: members[0]! }
}

/** Runs promise jobs until none are left. */
export async function flushPromises(): Promise<void> {
  for (let i = 0; i < 3; i++) await new Promise((resolve) => setImmediate(resolve))
}
