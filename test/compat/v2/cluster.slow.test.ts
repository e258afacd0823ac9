/** The v2 API of three members: concurrent writers, v3 data, limits, members and permissions. */

import { afterAll, beforeAll, expect, jest, test } from '@jest/globals'
import { type Client, connect } from '../../../client/index.js'
import { Auth, KV, Lease } from '../../../client/wire/methods.js'
import { type Cluster, startCluster } from '../../../server/index.js'
import { call, open } from './v2-client.js'

jest.setTimeout(60_000)
let cluster: Cluster
let client: Client
let url: string
beforeAll(async () => {
  cluster = await startCluster({
    storage: 'memory',
    enableV2: true,
    enableGrpcGateway: true,
    bcryptCost: 4,
    strictReconfigCheck: false,
  })
  url = cluster.endpoints[0]!
  client = connect({ endpoints: [url] })
})
afterAll(async () => {
  client.close()
  await cluster.stop()
})

const inParallel = <T>(length: number, run: (url: string, i: number) => Promise<T>) =>
  Promise.all(Array.from({ length }, (_, i) => run(cluster.endpoints[i % 3]!, i)))
const put = (key: string) => client.kv.put(key, 'v3')
const countKeys = async (path: string) =>
  (await client.rpc(KV.range, { key: Buffer.from(path), rangeEnd: Buffer.from(`${path}0`) })).count
const list = async (path: string, init?: RequestInit) =>
  (await call(url, `GET ${path}?quorum=true&sorted=true`, init)).node.nodes.map(
    ({ key }: { key: string }) => key,
  )

test('one of many creations succeeds, sets form a chain, and no lease is left over', async () => {
  const created = await inParallel(12, (at) => call(at, 'PUT /lock?prevExist=false&ttl=1000'))
  expect(created.filter(({ errorCode }) => errorCode === 105)).toHaveLength(11)
  const sets = await inParallel(30, (at, i) => call(at, `PUT /lock?ttl=1000&value=${i}`))
  sets.sort((a, b) => a.node.modifiedIndex - b.node.modifiedIndex)
  expect(sets.slice(1).map(({ prevNode }) => prevNode.value)).toEqual(
    sets.slice(0, -1).map(({ node }) => node.value),
  )
  expect(await countKeys('/lock')).toBe(2)
  expect((await client.rpc(Lease.leaseLeases, {})).leases).toHaveLength(1)
})

test('a counter loses no increment', async () => {
  await call(url, 'PUT /n?value=0')
  await inParallel(6, async (at) => {
    for (let done = 0; done < 5;) {
      const { node } = await call(at, 'GET /n?quorum=true')
      const { errorCode } = await call(
        at,
        `PUT /n?prevIndex=${node.modifiedIndex}&value=${+node.value + 1}`,
      )
      if (errorCode !== 101) done++
    }
  })
  expect((await call(url, 'GET /n?quorum=true')).node.value).toBe('30')
})

test('in-order names follow the order of creation', async () => {
  const nodes = await inParallel(60, async (at, i) => {
    const [{ node }] = await Promise.all([call(at, 'POST /q'), put(`other${i}`)])
    return node
  })
  nodes.sort((a, b) => a.createdIndex - b.createdIndex)
  expect(await list('/q')).toEqual(nodes.map(({ key }) => key))
})

test('a path becomes either a file or a directory, and only empty directories are removed', async () => {
  for (let round = 0; round < 15; round++) {
    const race = (...lines: string[]) =>
      inParallel(3, (at, i) => call(at, lines[(i + round) % 3] ?? 'GET /n'))
    const results = await race(`PUT /r${round}`, `PUT /r${round}/f`)
    expect(results.filter(({ action }) => action === 'set')).toHaveLength(1)
    await call(url, `PUT /d${round}?dir=true`)
    await race(`DELETE /d${round}?dir=true`, `PUT /d${round}/f`)
    expect(await list(`/d${round}`)).toEqual([`/d${round}/f`])
  }
})

test('a directory expires with 1,000 nodes, and more are refused', async () => {
  await call(url, 'PUT /big?dir=true')
  await inParallel(1001, (_, i) => put(`/big/${i}`))
  expect((await call(url, 'PUT /big?prevExist=true&ttl=2')).cause).toContain('more than 1000 nodes')
  expect(await list('/big')).toHaveLength(1001)
  await call(url, 'DELETE /big/0')
  const { node } = await call(url, 'PUT /big?prevExist=true&ttl=2')
  const event = await call(
    cluster.endpoints[1]!,
    `GET /big/7?wait=true&waitIndex=${node.modifiedIndex}`,
  )
  expect(event).toMatchObject({ action: 'expire', node: { key: '/big', dir: true } })
  expect(await countKeys('/big')).toBe(0)
})

test('v3 keys appear in the tree, and an empty directory has none', async () => {
  for (const key of ['/v/a', '/v/a/b/c', '/v/a.b', '/v/odd//key', '/v/z/']) await put(key)
  expect(await list('/v')).toEqual(['/v/a', '/v/a.b', '/v/z'])
  expect((await call(url, 'GET /v/a/b/c')).node.value).toBe('v3')
  expect((await call(url, 'DELETE /v/odd?dir=true')).errorCode).toBe(108)
})

test('deep paths, large values and compacted indexes are refused', async () => {
  const { node } = await call(url, `PUT ${'/p'.repeat(32)}?ttl=1000`)
  expect((await call(url, `PUT ${'/p'.repeat(33)}`)).errorCode).toBe(209)
  for (const megabytes of [2, 11]) {
    const body = new URLSearchParams({ value: 'x'.repeat(megabytes * 1e6) })
    expect((await call(url, 'PUT /large', { body })).errorCode).toBe(210)
  }
  await client.rpc(KV.compact, { revision: node.modifiedIndex })
  expect((await call(url, 'GET /p?wait=true&waitIndex=2')).errorCode).toBe(401)
})

test('a watch ends when its client disconnects', async () => {
  const countWatches = async () => (await call(url, 'GET /../stats/store')).watchers
  const watch = await open(url, 'GET /idle?wait=true')
  expect(await countWatches()).toBe(1)
  await watch.body!.cancel()
  while ((await countWatches()) > 0);
})

test('the leader reports its followers', async () => {
  const { clientURLs } = await call(url, 'GET /../members/leader')
  const follower = await call(
    cluster.endpoints.find((each) => each !== clientURLs[0])!,
    'GET /../stats/self',
  )
  const { latency, counts } = (await call(clientURLs[0], 'GET /../stats/leader')).followers[
    follower.id
  ]
  expect(Math.min(latency.current, counts.success, follower.recvAppendRequestCnt)).toBeGreaterThan(
    0,
  )
})

test('a member is added, changed and removed', async () => {
  // The members' own client ports serve as peer URLs at which no peer responds.
  const [first, second] = cluster.endpoints.map((peerUrl) => ({
    headers: { 'content-type': 'application/json' },
    body: `\ufeff{"peerURLs":["${peerUrl}"]}\r\n`,
  }))
  const { id } = await call(url, 'POST /../members', first)
  expect((await open(url, 'POST /../members', first)).status).toBe(409)
  expect((await open(url, `PUT /../members/${id}`, second)).status).toBe(204)
  for (const status of [204, 410])
    expect((await open(url, `DELETE /../members/${id}`)).status).toBe(status)
})

test('the permissions of v3 apply', async () => {
  for (const name of ['root', 'ann']) {
    await client.rpc(Auth.userAdd, { name, password: 'p:w' })
    await client.rpc(Auth.roleAdd, { name })
    await client.rpc(Auth.userGrantRole, { user: name, role: name })
  }
  for (const [path, permType] of [
    ['/app/ann', 2],
    ['/v', 0],
  ] as const) {
    const perm = { key: Buffer.from(`${path}/`), rangeEnd: Buffer.from(`${path}0`), permType }
    await client.rpc(Auth.roleGrantPermission, { name: 'ann', perm })
  }
  await client.rpc(Auth.authEnable, {})
  const basic = (text: string) => ({ headers: { authorization: `Basic ${btoa(text)}` } })
  const [ann, root] = [basic('ann:p:w'), basic('root:p:w')]
  const watch = await open(url, 'GET /app/ann?wait=true&recursive=true&stream=true', ann)
  const events = watch.body!.pipeThrough(new TextDecoderStream()).getReader()
  expect((await call(url, 'PUT /app/ann/k?ttl=1000', ann)).action).toBe('set')
  expect((await events.read()).value).toContain('/app/ann/k')
  expect(await list('/app/ann', ann)).toEqual(['/app/ann/k'])
  expect(await list('/v', ann)).toHaveLength(3)
  for (const line of [
    'GET /',
    'GET /n',
    'GET /n?wait=true',
    'PUT /n?prevValue=x',
    'PUT /v/k',
    'DELETE /app?recursive=true',
    'DELETE /../members/1',
  ])
    expect([line, (await open(url, line, ann)).status]).toEqual([line, 401])
  for (const init of [{}, basic('ann:wrong'), { headers: { authorization: 'wrong.1' } }])
    expect((await call(url, 'GET /app/ann/k', init)).errorCode).toBe(110)

  const { token } = await client.rpc(Auth.authenticate, { name: 'root', password: 'p:w' })
  const headers = { authorization: token }
  expect((await call(url, 'GET /n', { headers })).action).toBe('get')
  await fetch(`${url}/v3/auth/user/changepw`, {
    method: 'POST',
    headers,
    body: '{"name":"ann","password":"new"}',
  })
  expect((await call(url, 'GET /app/ann/k', ann)).errorCode).toBe(110)
  await call(url, 'PUT /app/ann/secret', root)
  expect((await events.read()).done).toBe(true)
})
