/** `conclave grpc-proxy start`. */

import { randomUUID } from 'node:crypto'
import { hostname } from 'node:os'
import { toTlsOptions } from '../../../client/connection/tls-settings.js'
import type { Timer } from '../../../client/host/clock.js'
import { nodeClock } from '../../../client/host/clock-node.js'
import type { Log } from '../../../client/host/log.js'
import { Cluster } from '../../../client/wire/methods.js'
import { isTlsUrl } from '../../../server/config/urls.js'
import { Http2Transport } from '../../../server/host/http2/client/transport.js'
import { RepeatedWarning } from '../../../server/host/log/repeated-warning.js'
import { checkNoLoop } from '../../../server/proxy/host/own-address.js'
import { ProxyList } from '../../../server/proxy/proxy-list.js'
import { createProxyServices } from '../../../server/proxy/services.js'
import { Upstream } from '../../../server/proxy/upstream.js'
import { readTlsOptions } from '../../core/connection/create-client.js'
import { type ListenerFlags, listen, withTls } from './grpc-listeners.js'
import type { StartProxy } from './run-proxy.js'

/** The flags of `grpc-proxy start`. Times are in milliseconds, the TTL in seconds. */
export interface GrpcProxyFlags extends ListenerFlags {
  readonly namespace?: string
  readonly advertiseClientUrl?: string
  readonly resolverPrefix?: string
  readonly resolverTtl: number
  readonly endpointsAutoSyncInterval: number
  readonly dialKeepaliveTime: number
  readonly dialKeepaliveTimeout: number
}

/** Starts the gRPC proxy. */
export const startGrpcProxy: StartProxy<GrpcProxyFlags> = async (flags, log, onStop) => {
  const {
    namespace = '',
    resolverPrefix: prefix = '',
    resolverTtl,
    endpointsAutoSyncInterval: syncMs,
  } = flags
  if ((prefix !== '') !== resolverTtl > 0)
    throw new Error('--resolver-prefix and --resolver-ttl must be set together')
  const { upstream, isTlsOnly } = createUpstream(flags, log)
  onStop(() => upstream.close())
  let address = flags.listenAddr
  const getUrl = () => flags.advertiseClientUrl || address
  const proxies = new ProxyList(upstream, { name: hostname(), getUrl, prefix })
  address = await listen(flags, createProxyServices(upstream, proxies, namespace, log), log, onStop)
  onStop(() => proxies.unregister())
  if (resolverTtl > 0)
    onStop(
      await repeat(
        (resolverTtl * 1000) / 3,
        new RepeatedWarning(log, 'cannot register the proxy'),
        () => proxies.register(resolverTtl),
      ),
    )
  if (syncMs > 0)
    onStop(
      await repeat(syncMs, new RepeatedWarning(log, 'cannot update the endpoints'), () =>
        syncEndpoints(upstream, address, isTlsOnly),
      ),
    )
  // Test harnesses for etcd wait for this line.
  log.info('started gRPC proxy', { address })
  return address
}

function createUpstream(flags: GrpcProxyFlags, log: Log) {
  const tls = toTlsOptions(readTlsOptions(flags) ?? false, log)
  if (tls?.insecureSkipVerify)
    log.warn('--insecure-skip-tls-verify: the certificates of members are not verified')
  if (tls?.cert && !flags.trustedCaFile)
    log.warn(
      'callers without a certificate reach the members through --cert: set --trusted-ca-file, or enable users',
    )
  const transport = new Http2Transport(undefined, log)
  const options = {
    connectTimeoutMs: flags.dialTimeout,
    ...(tls && { tls }),
    ...(flags.dialKeepaliveTime > 0 && { keepAliveIntervalMs: flags.dialKeepaliveTime }),
    ...(flags.dialKeepaliveTimeout > 0 && { keepAliveTimeoutMs: flags.dialKeepaliveTimeout }),
    ...(flags.maxRecvBytes && { receiveBytesMax: flags.maxRecvBytes }),
  }
  const endpoints = tls ? flags.endpoints.map(withTls) : flags.endpoints
  const upstream = new Upstream({
    id: randomUUID(),
    endpoints,
    connect: (endpoint) => transport.connect(endpoint, options),
    timeoutMs: flags.dialTimeout,
    log,
  })
  return { upstream, isTlsOnly: endpoints.every(isTlsUrl) }
}

async function syncEndpoints(
  upstream: Upstream,
  address: string,
  isTlsOnly: boolean,
): Promise<void> {
  const { members } = await upstream.call(Cluster.memberList, {})
  const urls = members
    .flatMap((member) => (member.isLearner ? [] : member.clientURLs))
    .filter((url) => !isTlsOnly || isTlsUrl(url))
  await checkNoLoop(address, urls)
  if (urls.length > 0) upstream.replace(urls)
}

/** Runs a task now and after each interval. Resolves with a function that stops it. */
async function repeat(
  intervalMs: number,
  failures: RepeatedWarning,
  task: () => Promise<void>,
): Promise<() => Promise<void>> {
  let timer: Timer
  const run = async (): Promise<void> => {
    await task().catch((error) => failures.report({ reason: error.message }))
    timer = nodeClock.after(intervalMs, () => {
      running = run()
    })
  }
  let running = run()
  await running
  return () => running.then(() => timer.cancel())
}
