/** `conclave gateway start` and `conclave grpc-proxy start`, on real sockets. */

import { describe, expect, test } from '@jest/globals'
import { streaming } from '../../client/host/calls/service.js'
import { Election, KV, Lease, Lock, Maintenance } from '../../client/wire/methods.js'
import { Session } from '../../recipes/index.js'
import { Http2Transport } from '../../server/host/http2/client/transport.js'
import { Http2Listener } from '../../server/host/http2/server/listener.js'
import { findFreePorts } from '../../server/host/network/free-port.js'
import { cleanups } from '../support/cleanups.js'
import { waitFor } from '../support/processes/process-cluster.js'
import { connectTo, run, start, startMember } from '../support/processes/tool-commands.js'
import { clientFiles, describeTls } from '../support/tools/tls-setup.js'

const key = Buffer.from('a')
const text = (bytes?: Uint8Array) => Buffer.from(bytes ?? []).toString()

async function startProxy(kind: string, endpoints: string, ...flags: string[]) {
  const proxy = start(
    endpoints,
    [kind, 'start --listen-addr=127.0.0.1:0 --dial-timeout=20s', ...flags].join(' '),
  )
  await waitFor('the proxy', () => /ready to proxy|^Error/m.test(proxy.output.stderr))
  expect(proxy.output.stderr).toContain('ready to proxy')
  if (kind === 'grpc-proxy') expect(proxy.output.stderr).toContain('started gRPC proxy')
  return { ...proxy, url: /"address":"(.+?)"/.exec(proxy.output.stderr)![1]! }
}

/** Opens a channel, which unlike a client never retries. */
function openChannel(url: string, tls = {}) {
  const channel = new Http2Transport().connect(url, { tls })
  cleanups.push(() => channel.close())
  return channel
}

describe.each(['gateway', 'grpc-proxy'])('%s', (kind) => {
  test('carries the pipeline, watches and leases of our client', async () => {
    const proxy = await startProxy(kind, (await startMember()).url, '--user=ann:secret')
    const client = connectTo(proxy.url)
    expect((await client.ready()).writes).toBe('exactly-once')
    const lease = await client.lease.grant(60)
    await client.kv.put('a', 'x'.repeat(1_000_000), { lease })
    const { value } = await client.watch('a', { startRevision: 1 }).batches().next()
    expect(value?.events[0]?.kv.value.length).toBe(1_000_000)
    expect(await client.lease.keepAliveOnce(lease)).toBe(60)
    client.close()
    const { code, stderr } = await proxy.interrupt()
    expect(code).toBe(0)
    expect(stderr).toContain('--user has no effect')
    expect(stderr).not.toContain('secret')
    expect(stderr).toMatch(/"time":("[^"]+"),"ts":\1/)
  })

  test('is never taken for a direct connection by a session with releaseOn', async () => {
    const { url } = await startProxy(kind, (await startMember()).url)
    const session = await Session.create(connectTo(url), { releaseOn: 'disconnect' })
    // `create` waits only a second for the binding.
    if (kind === 'gateway') await waitFor('the binding', () => session.releaseOn !== 'expiry')
    expect(session.releaseOn).toBe(kind === 'gateway' ? 'disconnect' : 'expiry')
  })

  test('uses the next endpoint after a member has stopped', async () => {
    const members = [await startMember(), await startMember(), await startMember()]
    const { url } = await startProxy(kind, members.map((one) => one.url).join())
    await members[0]!.server.stop()
    await openChannel(url).call(KV.put, { key })
    expect(await members[1]!.client.kv.count('a')).toBe(1)
    const lease = await members[2]!.client.lease.grant(60)
    await members[1]!.server.stop()
    expect(await connectTo(url).lease.keepAliveOnce(lease)).toBe(60)
  })

  test('refuses to forward to itself', async () => {
    const [port] = await findFreePorts(1)
    for (const host of ['127.0.0.1', 'http://localhost', '[::ffff:127.0.0.1]'])
      expect(
        await run(`${host}:${port}`, `${kind} start --listen-addr=127.0.0.1:${port}`),
      ).toMatchObject({ code: 1, stderr: expect.stringContaining("the proxy's own address") })
  })
})

describe('grpc-proxy', () => {
  test('ends a call that returns through another proxy', async () => {
    const address = `127.0.0.1:${(await findFreePorts(1))[0]}`
    const other = await startProxy('gateway', address)
    await startProxy('grpc-proxy', other.url, `--listen-addr=${address}`)
    await expect(openChannel(address).call(KV.put, { key })).rejects.toThrow('same proxy')
    const stream = openChannel(address).stream(Lease.leaseKeepAlive)
    const error = await new Promise((close) => stream.receive({ message() {}, close }))
    expect(`${error}`).toContain('same proxy')
  })

  test('keeps keys, watches, locks and elections in the namespace', async () => {
    const member = await startMember()
    await member.client.kv.put('outside', '')
    const client = connectTo((await startProxy('grpc-proxy', member.url, '--namespace=n/')).url)
    const { ID: lease } = await client.rpc(Lease.leaseGrant, { ID: 7n, TTL: 60 })
    await client.kv.put('a', '1')
    const lock = await client.rpc(Lock.lock, { name: Buffer.from('l'), lease })
    const name = Buffer.from('e')
    const leader = (await client.rpc(Election.campaign, { name, lease })).leader!
    await client.rpc(Election.proclaim, { leader, value: key })
    const { kv } = await client.rpc(Election.leader, { name })
    expect([lock.key, leader.key, kv?.key, kv?.value].map(text)).toEqual(['l/7', 'e/7', 'e/7', 'a'])
    const listAll = async () =>
      (await member.client.kv.getAll({ all: true })).kvs.map((one) => one.keyString)
    expect(await listAll()).toEqual(['n/a', 'n/e/7', 'n/l/7', 'outside'])
    await client.rpc(Lock.unlock, { key: lock.key })
    await client.rpc(Election.resign, { leader })
    expect(await listAll()).toEqual(['n/a', 'outside'])
    const { value } = await client
      .watch({ all: true }, { startRevision: 1, prevKv: true })
      .batches()
      .next()
    expect(value?.events[0]?.kv.keyString).toBe('a')
    await client.kv.delete({ all: true })
    expect(await listAll()).toEqual(['outside'])
  })

  test('slows a stream down for a caller that does not read, and serves others', async () => {
    const chunks = 1000
    let sent = 0
    const route = streaming(Maintenance.snapshot, (stream) => {
      const fill = () => {
        while (sent < chunks) {
          sent++
          if (!stream.send({ blob: Buffer.alloc(65_536) })) return
        }
        stream.end()
      }
      stream.receive({ message: fill, drain: fill, close() {} })
    })
    const member = await new Http2Listener().listen(
      { url: 'http://127.0.0.1:0', requestBytesMax: 100 },
      [route],
    )
    cleanups.push(() => member.close(0))
    const { url } = await startProxy('grpc-proxy', member.url)
    const stream = openChannel(url).stream(Maintenance.snapshot)
    stream.send({})
    stream.end()
    const other = openChannel(url)
    for (let i = 0; i < 100; i++)
      await expect(other.call(KV.put, { key })).rejects.toThrow('unknown method')
    expect(sent).toBeGreaterThan(0)
    expect(sent).toBeLessThan(chunks / 2)
    let received = 0
    const error = await new Promise((close) => stream.receive({ message: () => received++, close }))
    expect([error, received]).toEqual([undefined, chunks])
  })

  test('reports health and metrics, and lists registered proxies as members', async () => {
    const member = await startMember()
    const flags = '--resolver-prefix=proxies --resolver-ttl=60 --endpoints-auto-sync-interval=1m'
    const { url } = await startProxy('grpc-proxy', member.url, flags)
    const second = await startProxy('grpc-proxy', member.url, flags)
    const { stdout } = await run(url, 'member list')
    expect(stdout.match(/127[\d.:]+/g)?.sort()).toEqual([url, second.url].sort())
    expect(await (await fetch(`http://${url}/metrics`)).text()).toContain('MemberList"} 1')
    expect(await (await fetch(`http://${url}/health`)).text()).toBe('{"health":"true","reason":""}')
    const origin = 'https://news.example'
    const { status, headers } = await fetch(`http://${url}/metrics`, { headers: { origin } })
    expect([status, headers.get('access-control-allow-origin')]).toEqual([200, null])
    await member.server.stop()
    expect((await fetch(`http://${url}/health`)).status).toBe(503)
  })
})

describeTls('with TLS', (certificates) => {
  const { ca, server, other } = certificates

  test.each([
    ['gateway', '--trusted-ca-file'],
    ['grpc-proxy', '--cacert'],
  ])('verifies the member on each connection: %s', async (kind, flag) => {
    const first = await startMember(clientFiles(server))
    const proxy = await startProxy(kind, first.url, `${flag}=${ca.certFile}`)
    const url = kind === 'gateway' ? `https://${proxy.url}` : proxy.url
    const put = () => openChannel(url, { insecureSkipVerify: true }).call(KV.put, { key })
    await put()
    await first.server.stop()
    await startMember({ ...clientFiles(other), listenClientUrls: [first.url] })
    await expect(put()).rejects.toThrow()
    expect(proxy.output.stderr).toMatch(/certificate/)
  })

  test("passes the caller's token, and never acts as the user of its own certificate", async () => {
    const root = certificates.issue('root')
    const member = await startMember({
      ...clientFiles(server),
      trustedCaFile: ca.certFile,
      clientCertAuth: true,
    })
    const trust = `--cacert=${ca.certFile}`
    const asRoot = `${trust} --cert=${root.certFile} --key=${root.keyFile}`
    for (const line of [
      'user add root:pw',
      'role add root',
      'user grant-role root root',
      'auth enable',
      'put a 1',
    ])
      expect((await run(member.url, `${line} ${asRoot} --command-timeout=30s`)).code).toBe(0)
    const proxy = await startProxy(
      'grpc-proxy',
      member.url,
      asRoot,
      `--cert-file=${server.certFile} --key-file=${server.keyFile}`,
    )
    expect(proxy.output.stderr).toContain('callers without a certificate')
    expect((await run(proxy.url, `get a ${trust}`)).stderr).toContain('user name is empty')
    expect(
      (await run(proxy.url, `get a ${trust} --user=root:pw --command-timeout=30s`)).stdout,
    ).toBe('a\n1\n')
    const anonymous = connectTo(proxy.url, { tls: { caFile: ca.certFile } })
    await expect(anonymous.kv.put('a', '2')).rejects.toMatchObject({
      etcd: { text: 'etcdserver: user name is empty' },
    })
  })
})
