/**
 * The transport of a simulated process: calls and streams to one address, over one connection at a
 * time.
 */

import { failedStream } from '../../client/host/calls/failed-stream.js'
import { cancelled, channelClosed } from '../../client/host/calls/failure.js'
import type { MessageStream } from '../../client/host/calls/stream.js'
import type { Channel, ChannelOptions } from '../../client/host/transport.js'
import { SimClientCall, SimClientStream } from './client-calls.js'
import { type Caller, type ConnectionEnvironment, SimConnection } from './connection.js'

/** A channel that reconnects after its connection has broken. */
export class SimChannel implements Channel {
  readonly #network: ConnectionEnvironment
  readonly #caller: Caller
  readonly #address: string
  readonly #options: ChannelOptions
  #connection: SimConnection | undefined
  #isClosed = false

  constructor(
    network: ConnectionEnvironment,
    caller: Caller,
    address: string,
    options: ChannelOptions,
  ) {
    this.#network = network
    this.#caller = caller
    this.#address = address
    this.#options = options
  }

  call: Channel['call'] = (method, request, options = {}) => {
    if (this.#caller.clock.hasEnded) return new Promise(() => {})
    return new Promise((resolve, reject) => {
      const bytes = method.request.encode(request).finish()
      if (this.#isClosed) throw channelClosed(true)
      if (options.signal?.aborted) throw cancelled(true)
      new SimClientCall(
        this.#connected(),
        method as never,
        bytes,
        options,
        resolve as never,
        reject,
      )
    })
  }

  stream: Channel['stream'] = (method, options = {}) => {
    if (this.#caller.clock.hasEnded) return createDeadStream()
    if (this.#isClosed) return failedStream(channelClosed(true))
    if (options.signal?.aborted) return failedStream(cancelled(true))
    return new SimClientStream(this.#connected(), method, options).end
  }

  close(): void {
    this.#isClosed = true
    this.#connection?.close(channelClosed(false))
  }

  #connected(): SimConnection {
    if (this.#connection === undefined || this.#connection.isOver)
      this.#connection = new SimConnection(
        this.#network,
        this.#caller,
        this.#address,
        this.#options,
      )
    return this.#connection
  }
}

/** Creates a stream for a process that has ended. Nothing ever happens on it. */
function createDeadStream<In, Out>(): MessageStream<In, Out> {
  const never = { end() {}, fail() {}, receive() {}, pause() {}, resume() {} }
  return { ...never, send: () => false, sendBytes: () => false }
}
