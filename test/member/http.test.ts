/** HTTP/1 requests to a member's client port. */

import { afterEach, expect, test } from '@jest/globals'
import { GrpcTransport } from '../../client/host/transport-grpc.js'
import { AlarmAction, AlarmType } from '../../client/wire/generated/rpc.js'
import { Maintenance } from '../../client/wire/methods.js'
import { findFreePorts } from '../../server/host/free-port.js'
import { type Server, startServer } from '../../server/start-server.js'

let server: Server | undefined
afterEach(async () => {
  await server?.stop()
  server = undefined
})

/**
 * Starts one member of a cluster of `members`. Returns its URL and a function that requests a path
 * from it.
 */
async function start(members: number) {
  const ports = await findFreePorts(members + 1)
  const [client, ...peers] = ports.map((port) => `http://127.0.0.1:${port}`)
  server = await startServer({
    name: 'm0',
    storage: 'memory',
    listenClientUrls: [client!],
    advertiseClientUrls: [client!],
    listenPeerUrls: [peers[0]!],
    initialAdvertisePeerUrls: [peers[0]!],
    initialCluster: Object.fromEntries(peers.map((url, i) => [`m${i}`, [url]])),
  })
  const get = async (path: string, method = 'GET') => {
    const response = await fetch(`${client}${path}`, { method })
    return [response.status, await response.text()]
  }
  return { url: client!, get }
}

test('GET /health and /version respond like etcd', async () => {
  const { url, get } = await start(1)
  await server!.ready()
  const healthy = [200, '{"health":"true","reason":""}']
  expect(await get('/health')).toEqual(healthy)
  expect(await get('/version')).toEqual([
    200,
    '{"etcdserver":"3.7.1","etcdcluster":"3.7.0","storage":"3.7.0"}',
  ])
  expect(await get('/health', 'POST')).toEqual([405, 'Method Not Allowed\n'])

  const channel = new GrpcTransport().connect(url)
  const { memberId: memberID } = server!
  const alarm = { action: AlarmAction.ACTIVATE, alarm: AlarmType.NOSPACE, memberID }
  await channel.call(Maintenance.alarm, alarm)
  channel.close()
  expect(await get('/health')).toEqual([503, '{"health":"false","reason":"ALARM NOSPACE"}\n'])
  expect(await get('/health?exclude=NOSPACE')).toEqual(healthy)
})

test('a member without a leader is healthy only for serializable reads', async () => {
  const { get } = await start(3)
  expect(await get('/health')).toEqual([503, '{"health":"false","reason":"RAFT NO LEADER"}\n'])
  expect(await get('/health?serializable=true')).toEqual([200, '{"health":"true","reason":""}'])
})

test('requests for other paths get an error that says that the port is for gRPC', async () => {
  const { get } = await start(1)
  expect(await get('/unknown')).toEqual([404, '404 page not found\n'])
})
