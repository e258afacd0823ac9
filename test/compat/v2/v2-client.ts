/** Sends requests to the v2 API, and starts the servers that the tests compare. */

import { startCluster } from '../../../server/index.js'
import { etcdServer, ProcessCluster } from '../../support/processes/process-cluster.js'

/** Sends a request such as `PUT /a?value=1` to `/v2/keys`. Resolves when the headers arrive. */
export function open(url: string, line: string, init: RequestInit = {}): Promise<Response> {
  const [method, path] = line.split(' ') as [string, string]
  return fetch(`${url}/v2/keys${path}`, { method, redirect: 'manual', ...init })
}

/** Like {@link open}, but returns the parsed body. */
export async function call(url: string, line: string, init?: RequestInit) {
  return JSON.parse(await (await open(url, line, init)).text())
}

/** Replaces the times in a text, which differ between two servers. */
export function hideTimes(text: string): string {
  return text
    .replace(/"expiration":"\d{4}-[\d-]+T[\d:.]+Z"/g, '"expiration":"<time>"')
    .replace(/("ttl":|TTL: )(\d+)/g, (_, name, ttl) => name + Math.ceil(ttl / 1000) * 1000)
}

/** Starts etcd 3.4 and one of our members for each setting of `enableV2`, all at the same index. */
export async function startCompared(etcdBinary: string, settings: readonly boolean[]) {
  const server = etcdServer(etcdBinary)
  const etcd = await ProcessCluster.start(1, { server, flags: ['--enable-v2'] })
  const reference = etcd.endpoints[0]!
  // etcd counts the cluster version, which it stores shortly after its start.
  while ((await call(reference, 'GET /missing?quorum=true')).index < 3);
  const ours = await Promise.all(
    settings.map((enableV2) =>
      startCluster({ size: 1, storage: 'memory', enableV2, enableGrpcGateway: true }),
    ),
  )
  const urls = ours.map(({ endpoints }) => endpoints[0]!)
  for (const url of [...urls, ...urls])
    await fetch(`${url}/v3/kv/put`, { method: 'POST', body: '{"key":"eA=="}' })
  return { reference, urls, stop: () => Promise.all([etcd, ...ours].map((each) => each.stop())) }
}
