/** A network without sockets, for clusters that run inside a program or a test. */

import { ConclaveError } from '../../../client/errors.js'
import {
  type Route,
  type ServiceTable,
  streaming,
  unary,
} from '../../../client/host/calls/service.js'
import type { Clock } from '../../../client/host/clock.js'
import type { Channel, Transport } from '../../../client/host/transport.js'
import { InProcessTransport } from '../../../client/host/transport-inprocess.js'
import { RpcError, Status } from '../../../client/wire/status.js'
import type { Listener, ListeningServer, ListenOptions } from './listener.js'
import { withCloseCallback } from './with-close-callback.js'

/**
 * Connects clients and servers in the same process by URL. All of them must use the same instance.
 *
 * Messages are encoded, so that the two sides never share an object.
 */
export class InProcessNetwork implements Listener, Transport {
  /** Services by address. Undefined if an address is reserved but not served yet. */
  readonly #services = new Map<string, ServiceTable | undefined>()
  readonly #clock: Clock
  readonly #transport: InProcessTransport

  constructor(clock: Clock) {
    this.#clock = clock
    this.#transport = new InProcessTransport({
      clock,
      services: (address) => this.#services.get(normalizeAddress(address)),
    })
  }

  async listen(
    { url }: ListenOptions,
    services: ServiceTable | Promise<ServiceTable>,
  ): Promise<ListeningServer> {
    const address = normalizeAddress(url)
    if (this.#services.has(address))
      throw new ConclaveError('EADDRINUSE', `${url} is already in use`)
    const calls = new OpenCalls()
    let isClosed = false
    const serve = (table: ServiceTable): void => {
      if (isClosed) return
      this.#services.set(
        address,
        table.map((route) => calls.trackRoute(route)),
      )
    }
    this.#services.set(address, undefined)
    if (services instanceof Promise) services.then(serve, () => {})
    else serve(services)
    return {
      url,
      close: async (graceMs) => {
        if (!isClosed) this.#services.delete(address)
        isClosed = true
        await calls.close(this.#clock, graceMs)
      },
    }
  }

  connect(address: string): Channel {
    return this.#transport.connect(address)
  }

  refusesConnections(address: string): Promise<boolean> {
    return this.#transport.refusesConnections(address)
  }
}

/** The open calls of a listener. */
class OpenCalls {
  readonly #abortCallbacks = new Set<() => void>()
  #onIdle: (() => void) | undefined

  /** Wraps a route to track its calls. */
  trackRoute({ method, unary: handleCall, streaming: handleStream }: Route): Route {
    if (handleCall !== undefined)
      return unary(method as never, (request, context) =>
        this.#runAbortable(async () => handleCall(request, context)),
      )
    return streaming(method as never, (stream, context) => {
      const remove = this.#addCall(() => stream.fail(createConnectionClosedError()))
      handleStream!(withCloseCallback(stream, remove), context)
    })
  }

  /** Waits up to `graceMs` for open calls to finish, then fails the remaining ones. */
  async close(clock: Clock, graceMs: number): Promise<void> {
    if (graceMs > 0 && this.#abortCallbacks.size > 0) {
      const idle = new Promise<void>((resolve) => {
        this.#onIdle = resolve
      })
      const grace = clock.after(graceMs, () => this.#onIdle?.())
      await idle
      grace.cancel()
    }
    for (const abort of [...this.#abortCallbacks]) abort()
  }

  async #runAbortable<T>(work: () => Promise<T>): Promise<T> {
    return new Promise<T>((resolve, reject) => {
      const remove = this.#addCall(() => reject(createConnectionClosedError()))
      work().then(resolve, reject).finally(remove)
    })
  }

  #addCall(abort: () => void): () => void {
    this.#abortCallbacks.add(abort)
    return () => {
      this.#abortCallbacks.delete(abort)
      if (this.#abortCallbacks.size === 0) this.#onIdle?.()
    }
  }
}

function createConnectionClosedError(): RpcError {
  return new RpcError(Status.UNAVAILABLE, 'the connection was closed')
}

/** Removes the scheme and a trailing slash: `http://a:1/` and `a:1` are the same address. */
export function normalizeAddress(address: string): string {
  return address.replace(/^https?:\/\//, '').replace(/\/$/, '')
}
