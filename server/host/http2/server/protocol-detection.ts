/** Detects the protocol of a new connection by its first bytes. */

import type { Socket } from 'node:net'
import { PREFACE } from '../frames/frames.js'

/** First byte of a TLS connection: the record type of the client's hello message. */
const TLS_HANDSHAKE = 0x16

/** The protocol that a client uses. Anything that is neither TLS nor HTTP/2 counts as HTTP/1. */
export type Protocol = 'http1' | 'http2' | 'tls'

/**
 * Calls `onDetected` when a connection has shown its protocol. The socket is then paused, and
 * delivers all its bytes again, except for the preface of HTTP/2.
 */
export function detectProtocol(socket: Socket, onDetected: (protocol: Protocol) => void): void {
  let received: Buffer = Buffer.alloc(0)
  const onData = (bytes: Buffer): void => {
    received = received.length === 0 ? bytes : Buffer.concat([received, bytes])
    const protocol = findProtocol(received)
    if (protocol === undefined) return
    socket.off('data', onData)
    socket.pause()
    const unread = protocol === 'http2' ? received.subarray(PREFACE.length) : received
    if (unread.length > 0) socket.unshift(unread)
    onDetected(protocol)
  }
  socket.on('data', onData)
  socket.on('error', () => socket.destroy())
}

/** Returns undefined if more bytes are needed. */
function findProtocol(received: Buffer): Protocol | undefined {
  if (received[0] === TLS_HANDSHAKE) return 'tls'
  const length = Math.min(received.length, PREFACE.length)
  if (!received.subarray(0, length).equals(PREFACE.subarray(0, length))) return 'http1'
  return length === PREFACE.length ? 'http2' : undefined
}
