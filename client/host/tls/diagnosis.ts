/**
 * Detects connections on which only one side uses TLS. Neither side reports this, so the client
 * opens a second connection to try the other protocol. Also detects rejected client certificates.
 */

import { connect as connectTcp, type Socket } from 'node:net'
import { connect as connectUnverified } from 'node:tls'
import { connectTls, type TlsTarget } from './connect.js'

/** Time limit for the diagnosis, in milliseconds. */
const DIAGNOSIS_TIMEOUT_MS = 1_000

/** HTTP/2 client preface and an empty SETTINGS frame. */
const HTTP2_PREFACE = Buffer.concat([
  Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n'),
  Buffer.from([0, 0, 0, 4, 0, 0, 0, 0, 0]),
])
/** Type of a SETTINGS frame, and the offset of the type in a frame. */
const SETTINGS_TYPE = 4
const FRAME_TYPE_OFFSET = 3

/** Parses a grpc-js target: a host and port, or the path of a socket. */
function parseTarget(target: string): { host: string; port: number } | { path: string } {
  const path = /^unix:(.+)$/.exec(target)
  if (path !== null) return { path: path[1]! }
  const [, host, port] = /^(?:dns:)?(.*):(\d+)$/.exec(target) ?? []
  return { host: (host ?? '').replace(/^\[(.*)\]$/, '$1'), port: Number(port) }
}

/**
 * Returns the reason if a connection to `target` failed because only one side uses TLS; undefined
 * otherwise.
 *
 * @param secure whether the client used TLS.
 */
export async function diagnoseTls(target: string, secure: boolean): Promise<string | undefined> {
  if (secure)
    return (await speaksPlainHttp2(target))
      ? 'the server does not use TLS; use an address that begins with http://'
      : undefined
  return (await speaksTls(target))
    ? 'the server uses TLS; use an address that begins with https://'
    : undefined
}

/**
 * Returns a reason if the server rejects the client's certificate without a TLS alert, as servers
 * on Node do: they complete the handshake and then close the connection.
 */
export async function diagnoseClientCertificate(
  target: string,
  tls: TlsTarget,
): Promise<string | undefined> {
  // A server that is shutting down can pass the first check, but not the second.
  return (await closesAfterHandshake(target, tls)) && (await requiresCertificate(target))
    ? 'the server closed the connection after it received the client certificate, which may be expired, revoked or not trusted; see the log of the server'
    : undefined
}

function closesAfterHandshake(target: string, tls: TlsTarget): Promise<boolean> {
  return probeServer((done) => {
    let isSecure = false
    const socket = connectTls(connectTcp(parseTarget(target)), tls, () => {
      isSecure = true
      socket.write(HTTP2_PREFACE)
    })
    socket.on('data', () => done(false))
    for (const event of ['error', 'end']) socket.on(event, () => done(isSecure))
    return socket
  })
}

function requiresCertificate(target: string): Promise<boolean> {
  return probeServer((done) => connectAnonymously(target, done).on('data', () => done(false)))
}

/** Connects without a certificate. `onError` learns whether the server has sent a TLS alert. */
function connectAnonymously(target: string, onError: (isAlert: boolean) => void): Socket {
  // No data is sent on this connection, so the server's certificate does not matter.
  const options = { ...parseTarget(target), rejectUnauthorized: false, ALPNProtocols: ['h2'] }
  return connectUnverified(options).on('error', (error) => onError(/alert/i.test(error.message)))
}

function speaksTls(target: string): Promise<boolean> {
  // An alert also proves that the server uses TLS.
  return probeServer((done) =>
    connectAnonymously(target, done).on('secureConnect', () => done(true)),
  )
}

function speaksPlainHttp2(target: string): Promise<boolean> {
  return probeServer((done) => {
    const socket = connectTcp(parseTarget(target), () => socket.write(HTTP2_PREFACE))
    socket.on('data', (bytes) => done(bytes[FRAME_TYPE_OFFSET] === SETTINGS_TYPE))
    socket.on('error', () => done(false))
    return socket
  })
}

/** Runs a test connection, which does not keep the process alive. */
function probeServer(begin: (done: (verdict: boolean) => void) => Socket): Promise<boolean> {
  return new Promise((resolve) => {
    const done = (verdict: boolean) => {
      clearTimeout(timer)
      socket.destroy()
      resolve(verdict)
    }
    const timer = setTimeout(() => done(false), DIAGNOSIS_TIMEOUT_MS).unref()
    const socket = begin(done)
    socket.unref()
    socket.on('close', () => done(false))
  })
}
