/** HTTP/1 requests to a member's client port. */

import { once } from 'node:events'
import { request } from 'node:http'
import { connect } from 'node:net'
import { afterEach, describe, expect, test } from '@jest/globals'
import { GrpcTransport } from '../../client/host/transport-grpc.js'
import { AlarmAction, AlarmType } from '../../client/wire/generated/rpc.js'
import { Maintenance } from '../../client/wire/methods.js'
import { findFreePorts } from '../../server/host/network/free-port.js'
import { type Server, type ServerOptions, startServer } from '../../server/start-server.js'

let server: Server | undefined
afterEach(async () => {
  await server?.stop()
  server = undefined
})

/**
 * Starts one member of a cluster of `members`. Returns its URL and a function that requests a path
 * from it.
 */
async function start(members: number, options: ServerOptions = {}) {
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
    ...options,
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

test('/livez and /readyz list their checks, and only CORRUPT makes a member unready', async () => {
  const { url, get } = await start(1)
  await server!.ready()
  const channel = new GrpcTransport().connect(url)
  const request = { action: AlarmAction.ACTIVATE, memberID: server!.memberId }
  await channel.call(Maintenance.alarm, { ...request, alarm: AlarmType.NOSPACE })
  expect(await get('/readyz')).toEqual([200, 'ok\n'])
  await channel.call(Maintenance.alarm, { ...request, alarm: AlarmType.CORRUPT })
  channel.close()
  const failed = '[-]data_corruption failed: alarm activated: CORRUPT\n'
  const passed = '[+]serializable_read ok\n[+]linearizable_read ok\n[+]non_learner ok\n'
  expect(await get('/readyz')).toEqual([503, `${failed}${passed}\n`])
  expect(await get('/readyz/data_corruption')).toEqual([503, `${failed}\n`])
  const query = 'verbose&exclude=data_corruption&exclude=unknown'
  expect(await get(`/readyz?${query}`)).toEqual([200, `${passed}ok\n`])
  expect(await get('/livez?verbose')).toEqual([200, '[+]serializable_read ok\nok\n'])
  expect(await get('/livez/non_learner')).toEqual([404, '404 page not found\n'])
  expect(await get('/livez', 'POST')).toEqual([405, 'Method Not Allowed\n'])
})

/** Sends a request and ends that side of the connection. Resolves with all that the member sends. */
async function sendAndHalfClose(url: string, line: string, body = ''): Promise<string> {
  const socket = connect(Number(new URL(url).port), '127.0.0.1')
  socket.end(`${line} HTTP/1.1\r\nHost: allowed\r\nContent-Length: ${body.length}\r\n\r\n${body}`)
  return (await socket.toArray()).join('')
}

test('a target in absolute form selects the route, and overrides the Host header', async () => {
  const { url } = await start(1, { hostWhitelist: ['allowed'] })
  await server!.ready()
  expect(await sendAndHalfClose(url, 'GET http://allowed:1/livez?verbose')).toMatch(
    /200 OK.*\[\+]/s,
  )
  expect(await sendAndHalfClose(url, 'GET HTTP://allowed')).toContain('404 Not Found')
  expect(await sendAndHalfClose(url, 'GET http://other/livez')).toContain('HTTP/1.1 421')
})

test('a client that half-closes gets its response, but does not stay in line for a lock', async () => {
  const { url } = await start(1, { enableGrpcGateway: true })
  await server!.ready()
  const post = (path: string, body: object) =>
    sendAndHalfClose(url, `POST /v3/${path}`, JSON.stringify(body))
  expect(await sendAndHalfClose(url, 'GET /health')).toContain('{"health":"true"')
  for (const ID of [1, 2]) expect(await post('lease/grant', { ID, TTL: 600 })).toContain('200 OK')
  const body = JSON.stringify({ name: 'YQ==', lease: 1 })
  expect((await fetch(`${url}/v3/lock/lock`, { method: 'POST', body })).status).toBe(200)
  expect(await post('lock/lock', { name: 'YQ==', lease: 2 })).toContain('HTTP/1.1 499')
})

describe('web pages', () => {
  const PAGE = 'https://news.example'
  const OWN_NAMES = ['127.0.0.1', '[::1]', 'localhost', 'member.example', 'Member.Example']
  const OTHER_NAMES = ['news.example', '127.0.0.1.news.example', 'localhost.news.example']
  /** Headers that must make no difference, since proxies and programs add, drop and rename them. */
  const DISGUISES: Record<string, string>[] = [
    {},
    { 'User-Agent': 'Mozilla/5.0', 'Accept-Language': 'en' },
    { 'user-agent': 'node', 'accept-language': '*', 'sec-fetch-mode': 'cors' },
    { 'sec-fetch-site': 'cross-site', 'sec-fetch-mode': 'navigate' },
  ]

  /** Starts a member, and returns a function that says for each kind of request whether it is served. */
  async function startListeners(options: ServerOptions = {}) {
    const { url } = await start(1, {
      listenMetricsUrls: ['http://127.0.0.1:0'],
      advertiseClientUrls: ['http://member.example:2379'],
      enableV2: true,
      enableGrpcGateway: true,
      ...options,
    })
    await server!.ready()
    const { metricsUrls, peerUrls } = server!
    const kinds = {
      open: [
        `${url}/health`,
        `${url}/readyz?verbose`,
        `${url}/version`,
        `${metricsUrls[0]}/metrics`,
      ],
      v2: [`${url}/v2/keys/`, `${url}/v2/members`, `${url}/v2/keys/a?value=1 PUT`],
      v3: [`${url}/v3/maintenance/status POST`],
      peer: [`${peerUrls[0]}/members`],
    }
    const isServed = async (line: string, headers: Record<string, string>) => {
      const [target, method = 'GET'] = line.split(' ')
      const sent = request(target!, { method, headers, agent: false })
      const [response] = await once(sent.end(method === 'POST' ? '{}' : ''), 'response')
      expect([200, 201, 403]).toContain(response.resume().statusCode)
      return response.statusCode !== 403
    }
    return async (host: string, origin: string | undefined, served: string[]) => {
      for (const disguise of DISGUISES)
        for (const [kind, lines] of Object.entries(kinds))
          for (const line of lines) {
            const headers = { ...disguise, host: `${host}:1`, ...(origin && { origin }) }
            const result = [line, headers, await isServed(line, headers)]
            expect(result).toEqual([line, headers, served.includes(kind)])
          }
    }
  }

  test('are told from programs by the origin and the host alone', async () => {
    const expectServed = await startListeners()
    for (const name of OWN_NAMES) {
      for (const origin of [undefined, `http://${name}:1`])
        await expectServed(name, origin, ['open', 'v2', 'v3', 'peer'])
      for (const origin of [PAGE, 'null', `http://${name}:2`])
        await expectServed(name, origin, ['open'])
    }
    for (const name of OTHER_NAMES) {
      await expectServed(name, undefined, ['open', 'v3'])
      await expectServed(name, `http://${name}:1`, ['open'])
    }
  })

  test('are admitted by cors, which makes its names known, but not to the peer port', async () => {
    const expectServed = await startListeners({ cors: [PAGE] })
    await expectServed('localhost', PAGE, ['open', 'v2', 'v3'])
    await expectServed('news.example', undefined, ['open', 'v2', 'v3'])
    await expectServed('localhost', `${PAGE}:1`, ['open'])
  })
})
