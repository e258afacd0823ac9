/** Health checks over TCP and HTTP. */

import { request as requestHttps } from 'node:https'
import { connect } from 'node:net'
import { checkServerIdentity, type PeerCertificate } from 'node:tls'
import { ConclaveError } from '../../../client/index.js'
import {
  checkFunction,
  checkOptions,
  describeValue,
  invalidArgument,
  loadHttp,
  type OptionTable,
} from '../../../client/internal.js'
import type { HealthCheck } from '../health.js'
import { hostPort } from '../instance.js'

/** Options for {@link httpCheck}. */
export interface HttpCheckOptions {
  /** Path to request. Default: `/`. */
  readonly path?: string | undefined
  /** Whether a response status is healthy. Default: 200 to 399. */
  readonly isHealthy?: ((status: number) => boolean) | undefined
}

const OPTIONS: OptionTable<HttpCheckOptions> = { path: true, isHealthy: true }

/**
 * Creates a check that succeeds if the instance accepts a TCP connection.
 *
 * @example
 * const orders = new Registry(client, 'services').service('orders')
 * const checking = checkAll(orders, tcpCheck(), { everyMs: 2_000 })
 */
export function tcpCheck(): HealthCheck {
  return ({ address, port }, signal) =>
    new Promise<void>((resolve, reject) => {
      const socket = connect({ host: address, port, signal })
      socket.once('error', reject)
      socket.once('connect', () => {
        socket.destroy()
        resolve()
      })
    })
}

/**
 * Creates a check that succeeds if a GET request returns a healthy status. It uses TLS for
 * instances with the protocol `https`, whose certificate must name their address or their service.
 *
 * @throws {ConclaveError} `invalid-argument`.
 * @example
 * const orders = new Registry(client, 'services').service('orders')
 * const checking = checkAll(orders, httpCheck({ path: '/healthz' }))
 */
export function httpCheck(options: HttpCheckOptions = {}): HealthCheck {
  return createHttpCheck(options, {})
}

/**
 * Like {@link httpCheck}, for the program that a sidecar registers. It accepts any certificate: the
 * request has no secret, and only the clients know which name and authority they expect.
 */
export function sidecarHttpCheck(path: string): HealthCheck {
  return createHttpCheck({ path }, { rejectUnauthorized: false })
}

function createHttpCheck(
  options: HttpCheckOptions,
  tls: { rejectUnauthorized?: false },
): HealthCheck {
  checkOptions(options, OPTIONS)
  const { path = '/', isHealthy = (status) => status >= 200 && status < 400 } = options
  if (typeof path !== 'string' || !path.startsWith('/'))
    throw invalidArgument(`path must be a string that starts with '/', not ${describeValue(path)}.`)
  checkFunction(isHealthy, 'isHealthy')
  return async (instance, signal) => {
    const isSecure = instance.protocol.toLowerCase() === 'https'
    const url = `${isSecure ? 'https' : 'http'}://${hostPort(instance)}${path}`
    const checkNames = (host: string, certificate: PeerCertificate) =>
      checkServerIdentity(instance.name, certificate) && checkServerIdentity(host, certificate)
    const status = await new Promise<number>((resolve, reject) => {
      const send = isSecure ? requestHttps : loadHttp().request
      // An existing connection from the pool would not show whether the instance accepts new
      // connections.
      const options = { signal, agent: false, checkServerIdentity: checkNames, ...tls }
      const request = send(url, options, (response) => {
        response.destroy()
        resolve(response.statusCode ?? 0)
      })
      request.on('error', reject)
      request.end()
    })
    if (!(await isHealthy(status)))
      throw new ConclaveError('unavailable', `${url} returned status ${status}`)
  }
}
