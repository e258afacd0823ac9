/** Checks the address under which an instance registers. */

import { describeValue, invalidArgument } from '../../client/internal.js'

/** The addresses that stand for all interfaces, in the form that `URL` gives them. */
const WILDCARD_HOSTS: readonly string[] = ['0.0.0.0', '[::]', '[::ffff:0:0]', '*']

const ADVICE =
  "Register a host name or an IP address that clients can connect to, such as '10.0.0.7'."

/**
 * Returns the address without the brackets of an IPv6 address.
 *
 * @throws {ConclaveError} `invalid-argument`: the address cannot be stored as part of `host:port`.
 */
export function parseAddress(address: string): string {
  const bare = typeof address === 'string' ? address.replace(/^\[(.*:.*)\]$/, '$1') : ''
  if (/^[^\s/[\]]+$/.test(bare)) return bare
  throw invalidArgument(
    `address must be a host name or an IP address without a scheme, port or path, not ${describeValue(address)}.`,
  )
}

/**
 * Returns why other machines cannot connect to an address, as the rest of a sentence about it;
 * undefined if it looks right. Such an address is not refused, since it may work on one machine.
 */
export function findAddressProblem(address: string): string | undefined {
  if (/^[^:]*:\d+$/.test(address)) return 'contains a port. Pass the port as `port` only.'
  if (/:.*%|^fe[89ab].:/i.test(address))
    return `is link-local or has a zone, so it is valid only on this machine. ${ADVICE}`
  const url = `http://${address.includes(':') ? `[${address}]` : address}/`
  // Template strings turn a missing variable into one of these words.
  if (!URL.canParse(url) || /[@?#\\,"']|^(undefined|null)$/.test(address))
    return `is not a host name or an IP address. ${ADVICE}`
  if (WILDCARD_HOSTS.includes(new URL(url).hostname))
    return `stands for all interfaces, so each client would connect to itself. ${ADVICE}`
  return undefined
}
