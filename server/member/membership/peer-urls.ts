/** Validates the peer URLs of membership requests. */

import { etcdErrors } from '../../../client/wire/etcd-errors.js'

const HOST_AND_PORT = /^https?:\/\/[^/?#@]+:\d+$/
const SOCKET_PATH = /^unixs?:\/\/.+$/

/**
 * Trims and sorts peer URLs. As in etcd, each must have a scheme, host and port, or be the path of
 * a Unix socket.
 *
 * @throws {RpcError} `memberBadURLs`: the list is empty or has an invalid URL.
 */
export function parsePeerUrls(texts: readonly string[]): string[] {
  const urls = texts.map((text) => text.trim())
  const isValid = (url: string): boolean =>
    SOCKET_PATH.test(url) || (HOST_AND_PORT.test(url) && URL.canParse(url))
  if (urls.length === 0 || !urls.every(isValid)) throw etcdErrors.memberBadURLs.error()
  return urls.sort()
}
