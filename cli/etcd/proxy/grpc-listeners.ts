/** Opens the ports of the gRPC proxy, with the TLS rules of a member's client port. */

import type { Log } from '../../../client/host/log.js'
import {
  FILE_DESCRIPTORS_KEPT_FROM_CLIENTS,
  REQUEST_OVERHEAD_BYTES,
} from '../../../server/config/limits.js'
import type { MemberTlsOptions } from '../../../server/config/options.js'
import { Http2Listener } from '../../../server/host/http2/server/listener.js'
import { resolveTlsConfig } from '../../../server/host/tls/config.js'
import { loadClientTls } from '../../../server/host/tls/member-tls.js'
import type { createProxyServices } from '../../../server/proxy/services.js'
import { type OnStop, type ProxyFlags, withListenHost } from './run-proxy.js'

/** Time that open calls have to finish when the proxy stops. */
const GRACE_MS = 1000

/** The flags for the proxy's ports. Times are in milliseconds. */
export interface ListenerFlags extends ProxyFlags, MemberTlsOptions {
  readonly metricsAddr?: string
  readonly maxSendBytes: number
  readonly maxConcurrentStreams: number
  readonly grpcKeepaliveInterval: number
  readonly grpcKeepaliveTimeout: number
  readonly selfSignedCertValidity: number
  readonly dataDir: string
  readonly listenCipherSuites?: readonly string[]
}

/** Adds the scheme for TLS to an address, unless it has the scheme `http`. */
export function withTls(address: string): string {
  return /^(https?:\/\/|unixs?:)/.test(address)
    ? address.replace(/^unix:/, 'unixs:')
    : `https://${address}`
}

/** Opens the ports. Returns the address for clients. @throws if a file or address is unusable. */
export async function listen(
  flags: ListenerFlags,
  { grpc, http }: ReturnType<typeof createProxyServices>,
  log: Log,
  onStop: OnStop,
): Promise<string> {
  const isTls = flags.certFile || flags.autoTls || flags.trustedCaFile || flags.clientCrlFile
  const url = isTls ? withTls(flags.listenAddr.replace(/^http:\/\//, '')) : flags.listenAddr
  const options = {
    http,
    tls: await loadTls(flags, url, log),
    requestBytesMax: flags.maxSendBytes + REQUEST_OVERHEAD_BYTES,
    filesKept: FILE_DESCRIPTORS_KEPT_FROM_CLIENTS,
    limits: {
      maxConcurrentStreams: flags.maxConcurrentStreams,
      grpcKeepaliveIntervalMs: flags.grpcKeepaliveInterval,
      grpcKeepaliveTimeoutMs: flags.grpcKeepaliveTimeout,
    },
  }
  const listener = new Http2Listener({ log })
  if (flags.metricsAddr) {
    const metrics = await listener.listen(
      { ...options, url: withListenHost(flags.metricsAddr) },
      [],
    )
    onStop(() => metrics.close(0))
  }
  const server = await listener.listen({ ...options, url }, grpc)
  onStop(() => server.close(GRACE_MS))
  return server.url
}

function loadTls(flags: ListenerFlags, url: string, log: Log) {
  if (flags.autoTls && !flags.certFile && flags.trustedCaFile)
    throw new Error(
      '--auto-tls checks no client certificates: use --trusted-ca-file with --cert-file',
    )
  const owner = {
    dataDir: flags.dataDir,
    listenClientUrls: [url],
    listenMetricsUrls: flags.metricsAddr ? [flags.metricsAddr] : [],
    listenClientHttpUrls: [],
    listenPeerUrls: [],
    advertiseClientUrls: [],
    initialAdvertisePeerUrls: [],
  }
  const config = resolveTlsConfig(
    {
      ...flags,
      cipherSuites: flags.listenCipherSuites ?? [],
      selfSignedCertValidityYears: flags.selfSignedCertValidity,
    },
    owner,
  )
  for (const warning of config.warnings) log.warn(warning)
  return loadClientTls({ log, isVolatile: false }, owner, config)
}
