/** Tests a client behind a proxy that has no route for some calls, or for some time. */

import { EventEmitter, once } from 'node:events'
import * as http2 from 'node:http2'
import type { AddressInfo } from 'node:net'
import { expect, test } from '@jest/globals'
import { connect } from '../../client/index.js'
import { Session } from '../../recipes/index.js'
import { startCluster } from '../../server/index.js'
import { cleanups } from '../support/cleanups.js'
import { takeEvents } from '../support/outcome.js'

const REFUSALS = {
  'HTTP 404': { ':status': 404 },
  'a bare UNIMPLEMENTED': { 'content-type': 'application/grpc', 'grpc-status': 12 },
}

/** Starts a member, a proxy and its client. `refused` emits the name of each refused method. */
async function start(refusal: http2.OutgoingHttpHeaders) {
  const cluster = await startCluster({ size: 1, storage: 'memory' })
  const upstream = http2.connect(cluster.endpoints[0]!).on('error', () => {})
  const [refused, sessions] = [new EventEmitter(), new Set<http2.Http2Session>()]
  let routed = '/'
  const proxy = http2.createServer().on('stream', (stream: http2.ServerHttp2Stream, headers) => {
    sessions.add(stream.on('error', () => {}).session!)
    if (headers[':path']!.startsWith(routed)) return forward(stream, upstream.request(headers))
    stream.resume().respond(refusal, { endStream: true })
    refused.emit(headers[':path']!.split('/')[1]!)
  })
  await once(proxy.listen(0, '127.0.0.1'), 'listening')
  const { port } = proxy.address() as AddressInfo
  const client = connect({ endpoints: `127.0.0.1:${port}`, timeoutMs: 60_000 })
  const disconnect = () => {
    for (const session of sessions) session.destroy()
  }
  cleanups.push(
    () => cluster.stop(),
    () => upstream.destroy(),
    disconnect,
    () => proxy.close(),
    () => client.close(),
  )
  return { client, refused, disconnect, route: (prefix: string) => (routed = prefix) }
}

function forward(near: http2.ServerHttp2Stream, far: http2.ClientHttp2Stream): void {
  let trailers = {}
  far.on('error', () => near.destroy()).on('trailers', (headers) => (trailers = headers))
  far.on('response', (headers) => {
    if (near.destroyed) return
    near.respond(headers, { waitForTrailers: true })
    far.pipe(near).on('wantTrailers', () => near.sendTrailers(trailers))
  })
  near.on('close', () => far.destroy()).pipe(far)
}

test.each(Object.entries(REFUSALS))(
  'a watch, a session and a write outlast %s',
  async (_, refusal) => {
    const { client, refused, disconnect, route } = await start(refusal)
    const session = await Session.create(client, { ttlSeconds: 600 })
    const watcher = client.watch('key')
    await watcher.created
    route('none')
    disconnect()
    await Promise.all([once(refused, 'etcdserverpb.Watch'), once(refused, 'etcdserverpb.Lease')])
    const put = client.kv.put('key', 'value')
    await once(refused, 'conclavepb.Pipeline')
    route('/')
    await put
    expect((await takeEvents(watcher, 1))[0]!.kv.text()).toBe('value')
    expect([session.alive, client.guarantees]).toMatchObject([true, { writes: 'exactly-once' }])
  },
)

test('a client that starts before the routes are loaded gets the pipeline', async () => {
  const { client, refused, route } = await start(REFUSALS['HTTP 404'])
  route('none')
  const read = client.kv.get('key')
  for (let i = 0; i < 2; i++) await once(refused, 'conclavepb.Pipeline')
  route('/')
  expect([await read, client.guarantees]).toMatchObject([null, { writes: 'exactly-once' }])
})

test("a proxy that forwards only etcd's methods works without the pipeline", async () => {
  const { client, route } = await start(REFUSALS['HTTP 404'])
  route('/etcdserverpb.')
  await client.kv.put('key', 'value')
  expect(client.guarantees).toMatchObject({ transport: 'unary' })
})
