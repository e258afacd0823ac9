/** `conclave gateway start`. */

import { resolveTlsConfig } from '../../../server/host/tls/config.js'
import { createReloadingContext } from '../../../server/host/tls/reloading-context.js'
import { TcpGateway } from '../../../server/proxy/host/tcp-gateway.js'
import type { ProxyFlags, StartProxy } from './run-proxy.js'

const NO_URLS = {
  listenClientUrls: [],
  listenClientHttpUrls: [],
  listenMetricsUrls: [],
  listenPeerUrls: [],
}

/** Starts the TCP proxy. */
export const startGateway: StartProxy<ProxyFlags & { readonly retryDelay: number }> = (
  flags,
  log,
  onStop,
) => {
  const { client, protocol } = resolveTlsConfig(flags, NO_URLS)
  const gateway = new TcpGateway({
    endpoints: flags.endpoints,
    retryDelayMs: flags.retryDelay,
    connectTimeoutMs: flags.dialTimeout,
    getAuthorities: client.ca && createReloadingContext(undefined, client.ca, protocol, log),
    log,
  })
  onStop(() => gateway.close())
  return gateway.listen(flags.listenAddr)
}
