/** Authentication with a token that was issued elsewhere. */

import { invalidArgument } from '../errors.js'
import type { Transport } from '../host/transport.js'
import { withToken } from './authorized-transport.js'

/** A token that was issued elsewhere, such as a JWT. The client cannot renew it. */
export interface TokenCredentials {
  readonly token: string
}

/**
 * Wraps a transport so that every call and stream carries the token.
 *
 * @throws {ConclaveError} `invalid-argument`: the token cannot be sent in a header.
 */
export function withFixedToken(transport: Transport, text: string): Transport {
  if (typeof text !== 'string' || !/^[ -~]+$/.test(text))
    throw invalidArgument('The auth token must be one non-empty line of printable ASCII.')
  const token = { text }
  return {
    connect(address, channelOptions) {
      const channel = transport.connect(address, channelOptions)
      return {
        call: (method, request, options = {}) =>
          channel.call(method, request, withToken(options, token)),
        stream: (method, options = {}) => channel.stream(method, withToken(options, token)),
        close: () => channel.close(),
      }
    },
  }
}
