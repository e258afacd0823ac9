/** The address on which the dashboard listens. */

import { GoSyntaxError } from '../../../server/config/go-values.js'

/** The port of the dashboard, unless a flag chooses another. */
export const DEFAULT_UI_PORT = 2390

/** An address to listen on. Port 0 means a free one. */
export interface ListenAddress {
  readonly host: string
  readonly port: number
}

/** Parses `host:port`. As in etcd's addresses, a missing host means all interfaces. */
export function parseListenAddress(text: string): ListenAddress {
  const [, ipv6, name, port] = /^(?:\[([\da-f:.]+)\]|([\w.-]*)):(\d+)$/i.exec(text) ?? []
  if (port === undefined || Number(port) > 65_535)
    throw new GoSyntaxError(`must be host:port, such as 127.0.0.1:${DEFAULT_UI_PORT}`)
  return { host: ipv6 ?? (name || '0.0.0.0'), port: Number(port) }
}
