/** Parses endpoint addresses. */

import { invalidArgument } from '../../errors.js'
import { describeAddresses } from '../text/hide-passwords.js'

/** Parsed address. */
export interface GrpcAddress {
  /** Name under which grpc-js connects to the address. */
  readonly target: string
  readonly secure: boolean
  /** Address without its scheme, for messages. */
  readonly name: string
  /** Host without port, which the server's certificate must name. */
  readonly host: string
  /** 0 for a Unix socket. */
  readonly port: number
}

/** Port of etcd's client service, which is the default. */
export const DEFAULT_PORT = 2379

const USER_ADVICE = ' Pass a user and password as the option auth, in CONCLAVE_USER or with --user.'

const PORT_MAX = 65_535

/**
 * Optional scheme; a host name, an IPv4 address or an IPv6 address in brackets; an optional port.
 */
const TCP = /^(?:(https?):\/\/)?((?:\[[^\][/\s@]+\]|[^:/?#@[\]\s]+)(?::\d+)?)\/?$/

/**
 * Parses an address.
 *
 * | address | target | TLS |
 * | --- | --- | --- |
 * | `http://host:port`, `host:port` | `dns:host:port` | no |
 * | `:port`, `http://:port` | `dns:localhost:port` | no |
 * | `https://host:port` | `dns:host:port` | yes |
 * | `unix:///path`, `unix:path`, `unixs://…` | `unix:path` | `unixs` only |
 *
 * @throws {ConclaveError} `invalid-argument` if the address is not valid.
 */
export function parseAddress(address: string): GrpcAddress {
  const unix = /^(unixs?):(?:\/\/)?(.+)$/.exec(address)
  if (unix !== null) {
    const path = unix[2]!
    return {
      target: `unix:${path}`,
      secure: unix[1] === 'unixs',
      name: path,
      host: 'localhost',
      port: 0,
    }
  }
  const tcp = TCP.exec(address.replace(/^(https?:\/\/)?(?=:\d)/, '$1localhost'))
  const name = tcp === null ? '' : addDefaultPort(tcp[2]!)
  if (tcp === null || readPort(name) > PORT_MAX)
    throw invalidArgument(
      `'${describeAddresses(address)}' is not a valid address. Use http://host:port, https://host:port, host:port or unix:///path, with IPv6 addresses in brackets.${address.includes('@') ? USER_ADVICE : ''}`,
    )
  const host = name.replace(/:\d+$/, '').replace(/^\[(.*)\]$/, '$1')
  return {
    target: `dns:${name}`,
    secure: tcp[1] === 'https',
    name,
    host,
    port: readPort(name),
  }
}

function readPort(name: string): number {
  return Number(/\d+$/.exec(name)![0])
}

/** Adds the default port if there is none. */
function addDefaultPort(host: string): string {
  const hasPort = host.startsWith('[') ? /\]:\d+$/.test(host) : /:\d+$/.test(host)
  return hasPort ? host : `${host}:${DEFAULT_PORT}`
}
