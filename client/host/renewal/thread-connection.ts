/** The renewal thread's gRPC calls, on Node's HTTP/2. */

import type { ClientHttp2Session, IncomingHttpHeaders } from 'node:http2'
import { connect as connectSocket, type LookupFunction, type Socket } from 'node:net'
import { unescape as decodePercents } from 'node:querystring'
import { RpcError, Status } from '../../wire/status.js'
import { parseAddress } from '../grpc/address.js'
import { connectTls, type TlsTarget } from '../tls/connect.js'
import type { Metadata } from '../transport.js'
import type { RenewalConnection } from './renewal-thread.js'
import {
  decodeRenewal,
  decodeSuccess,
  decodeToken,
  encodeDeletion,
  encodeLogin,
  encodeRenewal,
} from './thread-codec.js'

const GRPC_HEADERS = { ':method': 'POST', 'content-type': 'application/grpc', te: 'trailers' }
/** Each message follows a compression flag and its length. */
const PREFIX_BYTES = 5
const RESPONSE_BYTES_MAX = 64 * 1024

/** A call in which each request gets one response. */
interface Call {
  readonly path: string
  readonly metadata?: Metadata
  readonly requests: readonly Buffer[]
  /** A stream stays open, since etcd's proxy drops the pending responses when it is half-closed. */
  readonly isUnary: boolean
  onResponse(message: Buffer): void
}

/** Implements {@link RenewalConnection}. With TLS, it sends nothing until the server is verified. */
export class ThreadConnection implements RenewalConnection {
  readonly #session: Promise<ClientHttp2Session>
  readonly #socket: Socket

  constructor(address: string, getTlsTarget: (host: string) => TlsTarget, lookup?: LookupFunction) {
    const { target, secure, name, host, port } = parseAddress(address)
    const isUnix = target.startsWith('unix:')
    const origin = new URL(`${secure ? 'https' : 'http'}://${isUnix ? host : name}`)
    const tlsTarget = secure ? getTlsTarget(host) : undefined
    const plain = connectSocket(
      isUnix
        ? { path: name }
        : { host, port, noDelay: true, autoSelectFamily: true, ...(lookup && { lookup }) },
    )
    // Most threads never connect, and loading this module is a third of a thread's start.
    const { connect } = process.getBuiltinModule('node:http2')
    let onReady = () => {}
    const socket = tlsTarget
      ? connectTls(plain, tlsTarget, () => onReady())
      : plain.once('connect', () => onReady())
    this.#socket = socket
    this.#session = new Promise<void>((resolve, reject) => {
      onReady = resolve
      socket.on('error', reject).on('close', () => reject(createClosedError()))
    }).then(() => connect(origin, { createConnection: () => socket }).on('error', () => {}))
    this.#session.catch(() => {})
  }

  renew: RenewalConnection['renew'] = (ids, metadata, onResponse) =>
    this.#call({
      path: '/etcdserverpb.Lease/LeaseKeepAlive',
      metadata,
      requests: ids.map(encodeRenewal),
      isUnary: false,
      onResponse: (message) => onResponse(decodeRenewal(message)),
    })

  deleteKey: RenewalConnection['deleteKey'] = (key, revision, metadata) =>
    this.#callUnary('KV/Txn', encodeDeletion(key, revision), metadata).then(decodeSuccess)

  authenticate(username: string, password: string): Promise<string> {
    return this.#callUnary('Auth/Authenticate', encodeLogin(username, password)).then(decodeToken)
  }

  close(): void {
    this.#socket.destroy()
  }

  #callUnary(method: string, request: Buffer, metadata: Metadata = {}): Promise<Buffer> {
    return new Promise((onResponse, reject) => {
      const path = `/etcdserverpb.${method}`
      this.#call({ path, metadata, requests: [request], isUnary: true, onResponse }).catch(reject)
    })
  }

  async #call({ path, metadata, requests, isUnary, onResponse }: Call): Promise<void> {
    const stream = (await this.#session).request({ ...GRPC_HEADERS, ':path': path, ...metadata })
    let error = createClosedError()
    const readStatus = (headers: IncomingHttpHeaders) => {
      const { 'grpc-status': code, 'grpc-message': text = '' } = headers
      if (code !== undefined)
        error = new RpcError(Number(code) as Status, decodePercents(`${text}`))
    }
    stream.on('response', readStatus).on('trailers', readStatus)
    stream.write(Buffer.concat(requests.flatMap(addPrefix)))
    if (isUnary) stream.end()
    let left = requests.length
    try {
      for await (const message of splitMessages(stream)) {
        onResponse(message)
        if (--left === 0) return
      }
    } catch {
      // A member resets the stream after it has sent its status, which says more.
    }
    throw error
  }
}

function addPrefix(message: Buffer): Buffer[] {
  const prefix = Buffer.alloc(PREFIX_BYTES)
  prefix.writeUInt32BE(message.length, 1)
  return [prefix, message]
}

/** Yields the messages of a response. Stops at one that is compressed or too large. */
async function* splitMessages(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  let rest = Buffer.alloc(0)
  for await (const chunk of chunks) {
    rest = Buffer.concat([rest, chunk])
    while (rest.length >= PREFIX_BYTES) {
      const end = PREFIX_BYTES + rest.readUInt32BE(1)
      if (rest[0] !== 0 || end > RESPONSE_BYTES_MAX) return
      if (end > rest.length) break
      yield rest.subarray(PREFIX_BYTES, end)
      rest = rest.subarray(end)
    }
  }
}

function createClosedError(): RpcError {
  return new RpcError(Status.UNAVAILABLE, 'the call ended without a response')
}
