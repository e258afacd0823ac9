/**
 * Sends the same curl commands to our server and to etcd, and compares the responses as text. The
 * tests build on each other. The first ones use the requests of etcd's page on its gateway.
 */

import { createHash } from 'node:crypto'
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import { GATEWAY_METHODS } from '../../../server/api/rpc-table.js'
import { describeWithTools } from '../../support/skip.js'
import { findEtcd } from '../../support/tools/find-tool.js'
import { type RunningPair, startPair } from '../pair-of-servers.js'
import { curl, curlPath, curlStream, openWebSocket } from './clients.js'
import { INVALID_REQUESTS, VALID_RANGES } from './json-cases.js'

const etcd = findEtcd()

/** Fields whose values differ between any two servers. */
const VARYING =
  /"(cluster_id|member_id|raft_term|token|hash|leader|raft\w+|dbSize\w*)":("[^"]*"|\d+)/g

let pair: RunningPair
let urls: string[]
/** etcd 3.4 has an older gateway, and lacks some methods and fields. */
let isOldEtcd: boolean
const comparedPaths = new Set<string>()

function normalize(body: string): string {
  // Some builds of etcd put a space after commas, and a no-break space after `proto:`.
  const text = body
    .replace(/, (?=["{])/g, ',')
    .replace(/\u00a0/g, ' ')
    .replace(VARYING, '"$1":0')
  // etcd 3.4 repeats the message of an error in a field `error`, and adds a trailer.
  if (!isOldEtcd || !text.startsWith('{"error":"')) return text
  const { code, message } = JSON.parse(text.replace(/Grpc-Trailer.*/, ''))
  return JSON.stringify({ code, message })
}

interface Comparison {
  readonly status?: number
  /** Why etcd 3.4 responds differently. It is then not asked, and only our status is checked. */
  readonly withEtcd34?: string
  /** Text to leave out of the comparison. */
  readonly ignore?: RegExp
  /** A token for each server. */
  readonly tokens?: readonly string[]
}

/** Posts to both servers, and returns both bodies. */
async function compare(path: string, body = '{}', comparison: Comparison = {}): Promise<string[]> {
  const { status = 200, withEtcd34, ignore = /^$/, tokens } = comparison
  comparedPaths.add(`/v3/${path}`)
  const isCompared = !isOldEtcd || withEtcd34 === undefined
  const responses = await Promise.all(
    urls
      .slice(0, isCompared ? 2 : 1)
      .map((url, i) =>
        curl(
          `${url}/v3/${path}`,
          '-L',
          '-X',
          'POST',
          '-d',
          body,
          '-H',
          `Authorization:${tokens?.[i] ?? ''}`,
        ),
      ),
  )
  // By default, only etcd admits web pages.
  const etcdHeaders = responses[1]?.headers ?? {}
  for (const name of Object.keys(etcdHeaders))
    if (name.startsWith('access-control-')) delete etcdHeaders[name]
  const [ours, theirs] = responses.map(({ status, body, headers }) => ({
    path,
    status,
    body: normalize(body).replace(ignore, ''),
    headers: isOldEtcd
      ? headers['content-type']
      : { ...headers, date: '', connection: '', 'keep-alive': '', 'content-length': '' },
  }))
  if (isCompared) expect(ours).toEqual(theirs)
  expect(ours).toEqual({ ...ours, status })
  return responses.map((response) => response.body)
}

async function compareNext(streams: readonly { next(): Promise<string> }[], part: string) {
  const [ours, theirs] = await Promise.all(streams.map((stream) => stream.next().then(normalize)))
  expect(ours).toBe(theirs)
  expect(ours).toContain(part)
}

function openStreams(path: string, body: string) {
  comparedPaths.add(`/v3/${path}`)
  return urls.map((url) => curlStream(`${url}/v3/${path}`, '-X', 'POST', '-d', body))
}

describeWithTools({ etcd, curl: curlPath }, 'the JSON gateway responds like etcd', () => {
  beforeAll(async () => {
    pair = await startPair(etcd!, 'disk')
    urls = [pair.addresses.ours, pair.addresses.etcd]
    isOldEtcd = (await curl(`${urls[1]}/version`)).body.includes('"etcdserver":"3.4')
  }, 60_000)
  afterAll(() => pair?.stop())

  test('to puts, ranges and transactions', async () => {
    await compare('kv/put', '{"key": "Zm9v", "value": "YmFy"}')
    await compare('kv/range', '{"key": "Zm9v"}')
    await compare('kv/range', '{"key": "Zm9v", "range_end": "Zm9w"}')
    await compare('../v3beta/kv/range', '{"key": "Zm9v", "keys_only": true}')
    await compare(
      'kv/txn',
      '{"compare":[{"target":"CREATE","key":"Zm9v","createRevision":"2"}],"success":[{"requestPut":{"key":"Zm9v","value":"YmFy"}}]}',
    )
    await compare(
      'kv/txn',
      '{"compare":[{"version":"2","result":"EQUAL","target":"VERSION","key":"Zm9v"}],"success":[{"requestRange":{"key":"Zm9v"}}]}',
    )
    await compare('kv/txn', '{"success":[{"request_txn":{}},{"request_put":{"key":"/w=="}}]}')
    await compare('kv/deleterange', '{"key":"/w==","prev_kv":true}')
    await compare('kv/compaction', '{"revision":3,"physical":true}')
    await compare('kv/range', '{"key":"Zm9v","revision":2}', { status: 400 })
  })

  test('to watches', async () => {
    const watches = openStreams('watch', '{"create_request": {"key":"Zm9v"} }')
    await compareNext(watches, '"created":true')
    await compare('kv/deleterange', '{"key": "Zm9v"}')
    await compareNext(watches, '"type":"DELETE"')
    await compare('kv/put', '{"key": "Zm9v", "value": "YmFy"}')
    await compareNext(watches, '"value":"YmFy"')
    for (const watch of watches) watch.close()
  })

  test('over WebSocket', async () => {
    const clients = await Promise.all(urls.map((url) => openWebSocket(`${url}/v3/watch`)))
    const send = (text: string) => clients.map(({ socket }) => socket.send(text))
    send('{"create_request":{"key":"Zm9v","watch_id":7,"prev_kv":true,"filters":["NODELETE"]}}')
    await compareNext(clients, '"watch_id":"7"')
    await compare('kv/put', '{"key": "Zm9v"}')
    await compareNext(clients, '"prev_kv"')
    send('{"cancel_request":')
    send('{"watch_id":7}}')
    await compareNext(clients, '"canceled":true')
    for (const { socket } of clients) socket.terminate()
  })

  test('to leases, whose ids keep all 64 bits', async () => {
    const lease = '"ID":9223372036854775805'
    for (const prefix of ['lease', 'kv/lease']) {
      await compare('lease/grant', `{${lease},"TTL":600}`)
      await compare('kv/put', '{"key":"bA==","lease":"9223372036854775805"}')
      await compare('lease/keepalive', `{${lease}}\n{"ID":1} x`)
      await compare(`${prefix}/timetolive`, `{${lease},"keys":true}`, { ignore: /"TTL":"\d+"/ })
      await compare(`${prefix}/leases`)
      await compare(`${prefix}/revoke`, `{${lease}}`)
      await compare(`${prefix}/revoke`, `{${lease}}`, { status: 404 })
    }
  })

  test('to locks and elections', async () => {
    await compare('lease/grant', '{"ID":5,"TTL":600}')
    const [lock] = await compare('lock/lock', '{"name":"bQ==","lease":5}')
    await compare('lock/unlock', lock)
    const [campaign] = await compare(
      'election/campaign',
      '{"name":"ZQ==","lease":5,"value":"YQ=="}',
    )
    const observers = openStreams('election/observe', '{"name":"ZQ=="}')
    await compareNext(observers, 'YQ==')
    await compare('election/proclaim', JSON.stringify({ ...JSON.parse(campaign!), value: 'Yg==' }))
    await compareNext(observers, 'Yg==')
    for (const observer of observers) observer.close()
    await compare('election/leader', '{"name":"ZQ=="}')
    await compare('election/resign', campaign)
    await compare('election/leader', '{"name":"ZQ=="}', { status: 500 })
  })

  test('to calls about members', async () => {
    await compare('cluster/member/list', '', { ignore: /(?<="(ID|name)":"|127.0.0.1:)[^"]+/g })
    await compare('cluster/member/add', '{"peerURLs":["x"]}', { status: 400 })
    await compare('cluster/member/remove', '{"ID":1}', { status: 404 })
    await compare('cluster/member/promote', '{"ID":1}', { status: 404 })
    await compare('cluster/member/update', '{"ID":1,"peerURLs":["http://127.0.0.1:1"]}', {
      status: 404,
    })
  })

  test('to maintenance', async () => {
    await compare('maintenance/status', '', { withEtcd34: 'has fewer fields' })
    await compare('maintenance/alarm', '{"action":"GET"}', { withEtcd34: 'leaves out the header' })
    await compare('maintenance/downgrade', '{"version":"x"}', {
      status: 400,
      withEtcd34: 'lacks the method',
    })
    await compare('maintenance/defragment')
    await compare('maintenance/hash', '{}', { withEtcd34: 'has one path for Hash and HashKV' })
    await compare('maintenance/hashkv', '{}', { withEtcd34: 'lacks the path' })
    await compare('maintenance/transfer-leadership', '{"targetID":1}', {
      status: 400,
      withEtcd34: 'uses status 412',
    })
  })

  test('to a snapshot, which ends with its hash', async () => {
    for (const { next } of openStreams('maintenance/snapshot', '')) {
      const blobs: Buffer[] = []
      for (let line = await next(); line !== undefined; line = await next())
        blobs.push(Buffer.from(JSON.parse(line).result.blob, 'base64'))
      const hash = blobs.pop()
      expect(createHash('sha256').update(Buffer.concat(blobs)).digest()).toEqual(hash)
    }
  })

  test('to unknown paths and methods', async () => {
    await compare('kv/nothing', '{}', { status: 404, withEtcd34: 'responds with plain text' })
    for (const url of isOldEtcd ? urls.slice(0, 1) : urls) {
      const { status, body } = await curl(`${url}/v3/kv/range`)
      expect([status, normalize(body)]).toEqual([501, '{"code":12,"message":"Method Not Allowed"}'])
    }
  })

  test('to unusual and invalid JSON', async () => {
    const withEtcd34 = 'has another JSON parser'
    for (const body of VALID_RANGES)
      expect((await compare('kv/range', body, { withEtcd34 }))[0]).toContain('"key":"Zm9v"')
    for (const [path, body, message] of INVALID_REQUESTS) {
      const [ours] = await compare(`kv/${path}`, body, { status: 400, withEtcd34 })
      expect(JSON.parse(ours!)).toEqual({ code: 3, message })
    }
  }, 60_000)

  test('to users and roles', async () => {
    await compare('auth/user/add', '{"name": "u", "password": "p"}')
    await compare('auth/user/changepw', '{"name": "u", "password": "q"}')
    await compare('auth/role/add', '{"name": "ré"}')
    await compare('auth/role/grant', '{"name":"ré","perm":{"permType":"WRITE","key":"YQ=="}}')
    await compare('auth/user/grant', '{"user": "u", "role": "ré"}')
    await compare('auth/user/get', '{"name": "u"}')
    await compare('auth/role/get', '{"role": "ré"}')
    await compare('auth/user/list')
    await compare('auth/role/list')
    await compare('auth/role/revoke', '{"role": "ré", "key": "YQ=="}')
    await compare('auth/user/revoke', '{"name": "u", "role": "ré"}')
    await compare('auth/role/delete', '{"role": "ré"}')
    await compare('auth/user/delete', '{"name": "u"}')
  }, 60_000)

  test('to authentication', async () => {
    const put = '{"key": "Zm9v", "value": "YmFy"}'
    await compare('auth/user/add', '{"name": "root", "password": "pass"}')
    await compare('auth/role/add', '{"name": "root"}')
    await compare('auth/user/grant', '{"user": "root", "role": "root"}')
    await compare('auth/enable')
    const logins = await compare('auth/authenticate', '{"name": "root", "password": "pass"}')
    const tokens = logins.map((body) => JSON.parse(body).token)
    await compare('kv/put', put, { tokens })
    await compare('kv/put', put, { status: 400 })
    await compare('kv/put', put, { status: 401, tokens: ['x', 'x'] })
    await compare('election/observe', '{"name":"ZQ=="}', { withEtcd34: 'has other headers' })
    await compare('auth/status', '{}', { tokens, withEtcd34: 'lacks the method' })
    await compare('auth/disable', '{}', { tokens })
  }, 60_000)

  test('on all its paths', () => {
    const paths = [...GATEWAY_METHODS.keys()]
    expect(paths).toHaveLength(51)
    expect(paths.filter((path) => !comparedPaths.has(path))).toEqual([])
  })
})
