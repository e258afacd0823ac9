/**
 * Tracks the sockets that grpc-js is connecting, so that they can be destroyed when their channel
 * closes.
 *
 * grpc-js does not expose these sockets, and one whose address does not respond would keep the
 * process alive for minutes.
 */

import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import type { Socket } from 'node:net'

const SOCKET_CREATED_CHANNEL = 'net.client.socket'

/** Trackers whose connectors are about to create a socket, in order. */
const expecting: ConnectingSockets[] = []

function onSocketCreated(message: unknown): void {
  const { socket } = message as { readonly socket: Socket }
  expecting.shift()?.trackSocket(socket)
  if (expecting.length === 0) unsubscribe(SOCKET_CREATED_CHANNEL, onSocketCreated)
}

/**
 * Tracks the sockets of one connector until they are connected. grpc-js has a connector for each
 * address of a channel.
 *
 * Node publishes each new socket on a diagnostics channel, but does not say who created it. grpc-js
 * calls a connector's `waitForReady` shortly before it creates the connector's socket, so the next
 * new socket belongs to the connector that was called first. The socket's port confirms this.
 */
export class ConnectingSockets {
  readonly #port: number
  readonly #sockets = new Set<Socket>()
  #isClosed = false

  /** @param port the port that the connector's sockets connect to. */
  constructor(port: number) {
    this.#port = port
  }

  /** Called when grpc-js is about to create a socket for the connector. */
  expectSocket(): void {
    if (expecting.length === 0) subscribe(SOCKET_CREATED_CHANNEL, onSocketCreated)
    expecting.push(this)
    // Sockets that are created in later turns of the event loop belong to other connectors.
    setImmediate(() => this.#stopExpecting())
  }

  /** @internal Called for a new socket. */
  trackSocket(socket: Socket): void {
    socket.once('connectionAttempt', (_ip: string, port: number) => {
      if (port !== this.#port) return
      this.#sockets.add(socket)
      // Node continues the connection attempt after this event, so the socket is destroyed in a
      // later turn of the event loop.
      if (this.#isClosed) setImmediate(() => socket.destroy())
    })
    const done = () => this.#sockets.delete(socket)
    socket.once('connect', done)
    socket.once('close', done)
  }

  /** Destroys all sockets that are still connecting. */
  close(): void {
    this.#isClosed = true
    for (const socket of this.#sockets) socket.destroy()
  }

  #stopExpecting(): void {
    const at = expecting.indexOf(this)
    if (at < 0) return
    expecting.splice(at, 1)
    if (expecting.length === 0) unsubscribe(SOCKET_CREATED_CHANNEL, onSocketCreated)
  }
}
