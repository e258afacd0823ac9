/** Accepts WebSocket connections with the `ws` package. */

import type { IncomingMessage } from 'node:http'
import { Duplex } from 'node:stream'
import { type WebSocket, WebSocketServer } from 'ws'
import type { WebSocketOptions } from './http.js'

const LINE_FEED = 0x0a
const NORMAL_CLOSURE = 1000
/** Time that a client has to confirm that the connection closes. */
const CLOSE_TIMEOUT_MS = 1_000

/** Implements `HttpRequest.acceptWebSocket`. @param head the bytes that followed the headers. */
export function acceptWebSocket(
  request: IncomingMessage,
  head: Buffer,
  { protocol, messageBytesMax }: WebSocketOptions,
): Duplex | undefined {
  const server = new WebSocketServer({
    noServer: true,
    clientTracking: false,
    autoPong: false,
    allowSynchronousEvents: false,
    maxPayload: messageBytesMax,
    handleProtocols: (offered) => offered.has(protocol) && protocol,
  })
  let stream: Duplex | undefined
  // Without `verifyClient`, this either calls back or rejects the client before it returns.
  server.handleUpgrade(request, request.socket, head, (socket) => {
    answerPings(socket)
    stream = toStream(socket)
  })
  return stream
}

/** Answers only the latest ping while a pong is unsent, so that pongs cannot accumulate. */
function answerPings(socket: WebSocket): void {
  let latest: Buffer | undefined
  const pong = (payload: Buffer): void =>
    socket.pong(payload, false, () => {
      if (latest === payload) latest = undefined
      else pong(latest!)
    })
  socket.on('ping', (payload) => {
    if (latest === undefined) pong(payload)
    latest = payload
  })
}

function toStream(socket: WebSocket): Duplex {
  const stream = new Duplex({
    read: () => socket.resume(),
    write(bytes: Buffer, _encoding, done) {
      const fin = bytes.at(-1) === LINE_FEED
      socket.send(fin ? bytes.subarray(0, -1) : bytes, { binary: false, fin }, (error) => {
        if (error) stream.destroy()
        done()
      })
    },
    final(done) {
      socket.close(NORMAL_CLOSURE)
      setTimeout(() => stream.destroy(), CLOSE_TIMEOUT_MS).unref()
      done()
    },
    destroy(_error, done) {
      socket.terminate()
      done(null)
    },
  })
  socket.on('message', (bytes) => {
    if (!stream.push(bytes)) socket.pause()
  })
  // After an error, `ws` sends the reason to the client and closes the connection.
  socket.on('error', () => {})
  socket.on('close', () => stream.destroy())
  return stream
}
