/** Reads a text over HTTP/1.1 from the address of an endpoint, with bounded size. */

import { connect } from 'node:net'
import { ConclaveError } from '../../errors.js'
import { parseAddress } from '../grpc/address.js'
import { connectTls, createTlsTarget } from '../tls/connect.js'
import type { TlsOptions } from '../transport.js'
import { loadHttp } from './http-module.js'

const BYTES_MAX = 8 * 1024 * 1024

/**
 * Requests `path` on a connection of its own, which `signal` closes. Follows no redirect.
 *
 * @param bytesMax upper bound on the response. Default: 8 MiB.
 * @throws {ConclaveError} `unimplemented` (status 404), `unavailable`.
 */
export function getText(
  address: string,
  path: string,
  tls: TlsOptions | undefined,
  signal: AbortSignal,
  bytesMax = BYTES_MAX,
): Promise<string> {
  return new Promise((resolve, reject) => {
    const { name, host, port, secure, target } = parseAddress(address)
    const isUnix = target.startsWith('unix:')
    const tlsTarget = secure && { ...createTlsTarget(tls ?? {}, host), protocols: ['http/1.1'] }
    const socket = isUnix ? connect(name) : connect(port, host)
    const fail = (reason: string, code: 'unavailable' | 'unimplemented' = 'unavailable') => {
      reject(new ConclaveError(code, `Could not read ${path} of ${address}: ${reason}.`))
      socket.destroy()
    }
    signal.addEventListener('abort', () => fail('the request timed out or was aborted'), {
      once: true,
    })
    const createConnection = () => (tlsTarget ? connectTls(socket, tlsTarget) : socket)
    const headers = { host: isUnix ? host : name }
    const request = loadHttp().get({ path, headers, createConnection }, (response) => {
      const { statusCode } = response
      response.on('error', (error) => fail(error.message))
      if (statusCode !== 200)
        return fail(`status ${statusCode}`, statusCode === 404 ? 'unimplemented' : 'unavailable')
      const parts: Buffer[] = []
      let bytes = 0
      response.on('data', (part: Buffer) => {
        bytes += part.length
        if (bytes > bytesMax) fail(`the response has more than ${bytesMax} bytes`)
        else parts.push(part)
      })
      response.on('end', () => resolve(Buffer.concat(parts).toString()))
    })
    request.on('error', (error: NodeJS.ErrnoException) => fail(error.message || `${error.code}`))
  })
}
