/** Warns about listeners that other machines can use without encryption or authentication. */

import type { Log } from '../../../client/host/log.js'
import { isTlsUrl, type ListenUrls, parseMemberUrl } from '../../config/urls.js'
import type { TlsConfig, TlsSideConfig } from './config.js'

/** Logs at most one warning, which lists the unprotected URLs. */
export function warnAboutExposure(
  log: Log,
  urls: ListenUrls,
  tls: TlsConfig,
  hasUsers: boolean,
): void {
  const clients = [...urls.listenClientUrls, ...urls.listenClientHttpUrls].filter(isBeyondLoopback)
  const peers = urls.listenPeerUrls.filter(isBeyondLoopback)
  const isOpen = (side: TlsSideConfig) => (url: string) =>
    !(isTlsUrl(url) && side.requiresCertificate)
  const unencrypted = [...clients, ...peers].filter((url) => !isTlsUrl(url))
  const unauthenticated = [
    ...(hasUsers ? [] : clients.filter(isOpen(tls.client))),
    ...peers.filter(isOpen(tls.peer)),
  ]
  if (unencrypted.length + unauthenticated.length === 0) return
  log.warn(
    'listening beyond loopback without TLS or authentication: other machines may be able to read and change all data. Use https URLs, require certificates from peers, and require certificates or users from clients',
    { unencrypted: unencrypted.join(), unauthenticated: unauthenticated.join() },
  )
}

function isBeyondLoopback(text: string): boolean {
  const url = parseMemberUrl(text)
  return 'host' in url && !/^(localhost$|127\.|\[::1\]|\[::ffff:7f\w\w:)/.test(url.host)
}
