/** Compares and classifies the addresses of members. */

import { parseEndpoint } from '../client/internal.js'

function parse(address: string) {
  try {
    return parseEndpoint(address)
  } catch {
    // A custom transport can have any address.
    return { name: address, host: '', port: -1, secure: false }
  }
}

/** Whether an endpoint is one of these URLs, whatever its scheme. */
export function isAmong(endpoint: string, urls: readonly string[]): boolean {
  const toName = (address: string) => parse(address).name.replace(/^localhost:/, '127.0.0.1:')
  return urls.map(toName).includes(toName(endpoint))
}

/** Whether an address is a Unix socket. */
export function isUnixSocket(address: string): boolean {
  return parse(address).port === 0
}

/** Whether an address leads to the machine that uses it, and is closed to other machines. */
export function isLoopback(address: string): boolean {
  return isUnixSocket(address) || /^(localhost|127(\.\d+){3}|\[?::1\]?)$/.test(parse(address).host)
}

/** Whether an address uses TLS. */
export function usesTls(address: string): boolean {
  return parse(address).secure
}
