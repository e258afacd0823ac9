/**
 * A simulated connection between two processes, with the semantics of TCP and HTTP/2.
 *
 *     connecting --accepted--> open --broken, reset, ping timeout, closed--> over
 *         \--refused, timeout, invalid certificate--> over: nothing was sent
 *
 * Requests, responses and stream messages share the connection's two pipes, so they stay in order.
 * If the link is cut, messages wait, and the connection breaks after a random time. When one
 * process ends, the other one gets a reset after everything that was sent before it. When the
 * connection breaks, both sides notice it independently, and everything in flight is lost.
 */

import { getRunningClock } from '../../client/host/blocked-time.js'
import type { CallContext } from '../../client/host/calls/service.js'
import type { Timer } from '../../client/host/clock.js'
import type { ChannelOptions } from '../../client/host/transport.js'
import { RpcError, Status } from '../../client/wire/status.js'
import type { VirtualClock } from '../support/clock/virtual-clock.js'
import { exponentialMs } from '../support/fork-random.js'
import type { SeededRandom } from '../support/random.js'
import type { Counts } from './counts.js'
import type { Link } from './link.js'
import { Pipe } from './pipe.js'
import type { SimClock } from './sim-clock.js'
import type { SimListener } from './sim-listener.js'
import type { SimTls } from './sim-tls.js'
import { createConnectionBrokenError, type StreamEnd } from './stream-end.js'

/** The operating system's timeout for new connections, in milliseconds. */
const CONNECT_TIMEOUT_MS = 20_000

/** The client side of a call or stream. */
export interface ClientSideCall {
  /** Whether the request has reached the server's process. */
  readonly arrived: boolean
  readonly isStream: boolean
  /** Called when the connection has ended. */
  onConnectionLost(error: RpcError): void
}

/** The server side of a call or stream. */
export interface ServerSideCall {
  /** Called when the caller has disconnected, with a hang-up unless the connection was reset. */
  onCallerLost(hangUp?: CallContext['hangUp']): void
}

/** The process that opens a connection. */
export interface Caller {
  readonly name: string
  readonly clock: SimClock
}

/** The part of a `SimNetwork` that connections and their calls use. */
export interface ConnectionEnvironment {
  readonly clock: VirtualClock
  readonly random: SeededRandom
  readonly counts: Counts
  readonly breakMsMean: number
  readonly tls: SimTls
  readonly connections: Set<SimConnection>
  readonly proxied: ReadonlySet<string>
  readonly raftStreams: Map<Link, StreamEnd<unknown, unknown> | StreamEnd<never, never>>
  log(subject: string, event: string): void
  crashed(error: unknown): void
  resolveNode(address: string): string
  findListener(address: string): SimListener | undefined
  remainingListenerMs(address: string): number
  renewals(name: string): number
  link(from: string, to: string): Link
}

/** A connection from a client to a listener. */
export class SimConnection {
  readonly calls = new Set<ClientSideCall>()
  readonly serverCalls = new Set<ServerSideCall>()
  readonly client: Caller
  readonly address: string
  readonly network: ConnectionEnvironment
  /** The direction from the caller to the server; {@link down} is the other one. */
  readonly up: Pipe
  readonly down: Pipe
  readonly #options: ChannelOptions
  #server: SimListener | undefined
  /** Whether the caller knows that the connection has been accepted. */
  #isOpen = false
  #waiting: (() => void)[] = []
  #isOver = false
  #connecting: Timer | undefined
  #ping: Timer | undefined
  /** Whether a break is scheduled for the current cut. */
  #isBreakScheduled = false

  constructor(
    network: ConnectionEnvironment,
    client: Caller,
    address: string,
    options: ChannelOptions,
  ) {
    this.network = network
    this.client = client
    this.address = address
    this.#options = options
    const owner = network.resolveNode(address)
    const onHeld = () => this.#onBlocked()
    this.up = new Pipe(network.link(client.name, owner), network.clock, onHeld)
    this.down = new Pipe(network.link(owner, client.name), network.clock, onHeld)
    network.connections.add(this)
    this.#connect()
  }

  /** The listener that accepted the connection. */
  get server(): SimListener | undefined {
    return this.#server
  }

  get isOpen(): boolean {
    return this.#isOpen && !this.#isOver
  }

  /** Whether the connection was ever accepted. If so, calls may have been sent. */
  get hasOpened(): boolean {
    return this.#isOpen
  }

  /** Whether the connection is open, and was opened for a lifeline. */
  get isLifeline(): boolean {
    return this.isOpen && this.#options.onConnected !== undefined
  }

  /** Returns both ends of the connection, as one side sees them. */
  describeEnds(side: 'client' | 'server'): string {
    const isProxied = side === 'server' && this.network.proxied.has(this.client.name)
    return `${isProxied ? 'proxy' : this.client.name}>${this.address}`
  }

  get isOver(): boolean {
    return this.#isOver
  }

  /**
   * Sends something to the server once the connection has been accepted. `arrive` is called when it
   * gets there.
   */
  sendToServer(arrive: () => void): void {
    if (!this.#isOpen) this.#waiting.push(arrive)
    else this.up.send(arrive)
  }

  /** Adds a call. It is notified when the connection ends. */
  addCall(call: ClientSideCall): void {
    this.calls.add(call)
    this.#keepAlive()
  }

  /** Breaks the connection. Everything in flight is lost. */
  breakOff(): void {
    if (this.#isOver) return
    const { clock, random } = this.network
    this.#recordBreak('the connection breaks')
    const error = this.#createBrokenError()
    this.#markClosed()
    this.up.close()
    this.down.close()
    this.client.clock.run(() => this.#failCalls(error))
    clock.after(exponentialMs(random, this.up.link.latencyMsMean), () => this.#endServerCalls())
  }

  /**
   * Closes the connection as a proxy does: the server gets a FIN although the caller runs.
   *
   * @param isNoticed whether the caller gets one too. If not, its messages are lost.
   */
  forgeFin(isNoticed: boolean): void {
    if (this.#isOver) return
    this.#recordBreak(`a proxy closes the connection${isNoticed ? '' : ' to the server'}`)
    this.#markClosed()
    this.up.close()
    this.down.close()
    this.#endServerCalls('connection')
    if (isNoticed) this.client.clock.run(() => this.#failCalls(this.#createBrokenError()))
  }

  /** Closes the connection from the caller's side after a ping timeout. */
  giveUp(): void {
    if (this.#isOver) return
    this.#recordBreak('the connection is given up')
    this.close(this.#createBrokenError(), 'connection')
  }

  /** Called when the caller's process has ended. */
  callerDied(): void {
    if (this.#isOver) return
    this.#markClosed()
    this.down.close()
    this.up.close(() => this.#endServerCalls('connection'))
  }

  /** Called when the server's process has ended or closes the connection. */
  serverLeft(): void {
    this.#endServerCalls()
    if (this.#isOver) return
    const error = this.#createBrokenError()
    this.#markClosed()
    this.up.close()
    this.down.close(() => this.client.clock.run(() => this.#failCalls(error)))
  }

  /** Closes the connection from the caller's side, by default after it has reset its streams. */
  close(error: RpcError, hangUp: CallContext['hangUp'] = 'stream'): void {
    if (!this.#isOver) {
      this.#markClosed()
      this.down.close()
      this.up.close(() => this.#endServerCalls(hangUp))
    }
    this.#failCalls(error)
  }

  #connect(): void {
    const { clock } = this.client
    const timeoutMs = this.#options.connectTimeoutMs ?? CONNECT_TIMEOUT_MS
    this.#connecting = getRunningClock(clock).after(timeoutMs, () =>
      this.#fail(`no connection to ${this.address} within ${timeoutMs} ms`),
    )
    this.up.send(() => {
      const server = this.up.link.refuse ? undefined : this.network.findListener(this.address)
      if (server === undefined) {
        this.network.counts.add('connectionsRefused')
        if (this.up.link.refuse) this.network.counts.add('connectionsRefusedByLink')
        this.down.send(() => clock.run(() => this.#fail(`${this.address} refuses connections`)))
        return
      }
      this.#server = server
      server.connections.add(this)
      this.down.send(() => clock.run(() => this.#connected()))
    })
  }

  #connected(): void {
    if (!this.address.startsWith('https://')) {
      this.#accepted()
      return
    }
    this.network.tls.handshake(this, (result) => {
      if (result === 'server rejected') {
        this.#endServerCalls()
        this.#fail(`the certificate of ${this.address} is invalid`)
        return
      }
      this.#accepted()
      if (result === 'caller rejected') this.serverLeft()
    })
  }

  #accepted(): void {
    this.#connecting?.cancel()
    if (this.#isOver) return
    this.#isOpen = true
    this.#options.onConnected?.(this.describeEnds('client'))
    const waiting = this.#waiting
    this.#waiting = []
    for (const arrive of waiting) this.up.send(arrive)
    this.#keepAlive()
  }

  /** Fails all calls on a connection that was never open. They report that nothing was sent. */
  #fail(reason: string): void {
    if (this.#isOver) return
    this.#markClosed()
    this.up.close()
    this.down.close()
    this.#failCalls(new RpcError(Status.UNAVAILABLE, reason, true))
  }

  /**
   * Creates the error for calls. It says that nothing was sent if the connection was never open.
   */
  #createBrokenError(): RpcError {
    const { code, details } = createConnectionBrokenError()
    return new RpcError(code, details, !this.#isOpen)
  }

  #recordBreak(event: string): void {
    const { counts } = this.network
    counts.add('connectionsBroken')
    for (const call of this.calls)
      if (!call.isStream) counts.add(call.arrived ? 'answersLost' : 'requestsLost')
    this.network.log(`${this.client.name}>${this.up.link.to}`, event)
  }

  #markClosed(): void {
    this.#isOver = true
    this.#waiting = []
    this.#connecting?.cancel()
    this.#ping?.cancel()
    this.network.connections.delete(this)
  }

  #failCalls(error: RpcError): void {
    const calls = [...this.calls]
    this.calls.clear()
    for (const call of calls) call.onConnectionLost(error)
  }

  #endServerCalls(hangUp?: CallContext['hangUp']): void {
    this.#server?.connections.delete(this)
    const served = [...this.serverCalls]
    this.serverCalls.clear()
    for (const call of served) call.onCallerLost(hangUp)
  }

  #onBlocked(): void {
    if (this.#isBreakScheduled || this.#isOver) return
    this.#isBreakScheduled = true
    const { clock, random, breakMsMean } = this.network
    clock.after(exponentialMs(random, breakMsMean), () => {
      this.#isBreakScheduled = false
      if ((this.up.isBlocked || this.down.isBlocked) && this.isOpen) this.breakOff()
    })
  }

  /** Pings the server while calls are open, if the caller has keep-alives enabled. */
  #keepAlive(): void {
    const { keepAliveIntervalMs, keepAliveTimeoutMs = CONNECT_TIMEOUT_MS } = this.#options
    if (keepAliveIntervalMs === undefined || this.#ping !== undefined || !this.isOpen) return
    const { clock } = this.client
    this.#ping = clock.after(keepAliveIntervalMs, () => {
      this.#ping = undefined
      if (!this.isOpen || this.calls.size === 0) return
      const timeout = getRunningClock(clock).after(keepAliveTimeoutMs, () => {
        this.network.counts.add('pingsUnanswered')
        this.giveUp()
      })
      this.#ping = timeout
      const pong = () => {
        timeout.cancel()
        this.#ping = undefined
        this.#keepAlive()
      }
      const sendPong = () => this.down.send(() => clock.run(pong))
      this.up.send(() => this.#server?.clock.run(sendPong))
    })
  }
}
