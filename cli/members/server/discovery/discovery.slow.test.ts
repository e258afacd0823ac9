/** Members that find each other in SRV records, or through a discovery service. */

import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, test } from '@jest/globals'
import { silentLog } from '../../../../client/host/log.js'
import { findFreePorts } from '../../../../server/host/network/free-port.js'
import { type Server, type ServerOptions, startServer } from '../../../../server/start-server.js'
import { cleanups } from '../../../../test/support/cleanups.js'
import { connectPatiently } from '../../../../test/support/client/patient.js'
import { parseServerCommand } from '../server-options.js'
import { discoverInDns, type SrvResolver } from './dns-discovery.js'

async function start(name: string, options: ServerOptions, peerPort?: number): Promise<Server> {
  const peerUrls = [`http://127.0.0.1:${peerPort ?? (await findFreePorts(1))[0]}`]
  const server = await startServer({
    name,
    storage: 'memory',
    listenClientUrls: ['http://127.0.0.1:0'],
    advertiseClientUrls: ['http://127.0.0.1:0'],
    listenPeerUrls: peerUrls,
    initialAdvertisePeerUrls: peerUrls,
    ...options,
  })
  cleanups.push(() => server.stop())
  return server
}

function connectTo(server: Server) {
  const client = connectPatiently({ endpoints: [...server.clientUrls], env: {} })
  cleanups.push(() => client.close())
  return client
}

async function expectOneCluster(servers: readonly Server[]): Promise<void> {
  await Promise.all(servers.map((server) => server.ready()))
  await connectTo(servers[0]!).kv.put('key', 'shared')
  for (const server of servers)
    expect((await connectTo(server).kv.get('key'))?.text()).toBe('shared')
}

describe('SRV records', () => {
  const PLAIN = '_etcd-server._tcp.example.test'
  const TLS = '_etcd-server-ssl._tcp.example.test'
  const query = { domain: 'example.test', trustsPublicAuthorities: true }
  const member = { name: 'm1', peerUrls: ['http://127.0.0.1:1'], isJoining: false, log: silentLog }

  /** Targets as `host:port`, or an error code, by the name of the record. */
  type Zone = Record<string, string[] | string>
  const createResolver = (zone: Zone): SrvResolver => ({
    addressOf: async () => '127.0.0.1',
    resolveSrv: async (name) => {
      const found = zone[name] ?? 'ENOTFOUND'
      if (typeof found === 'string') throw Object.assign(new Error(found), { code: found })
      return found
        .map((target) => target.split(':'))
        .map(([name, port]) => ({ name: name!, port: Number(port) }))
    },
  })

  test('lead to one cluster, in whatever order they arrive', async () => {
    const ports = await findFreePorts(3)
    const targets = ports.map((port) => `127.0.0.1:${port}`)
    const starts = ports.map((port, i) => {
      const resolver = createResolver({ [PLAIN]: [...targets.slice(i), ...targets.slice(0, i)] })
      return start(
        `m${i}`,
        { discoverCluster: (self) => discoverInDns(self, query, resolver) },
        port,
      )
    })
    await expectOneCluster(await Promise.all(starts))
  })

  test('are read for both schemes, and identify the member by its address', async () => {
    const resolver = createResolver({
      '_etcd-server-blue._tcp.example.test': ['A.example.test.:1'],
      '_etcd-server-ssl-blue._tcp.example.test': ['b.example.test:2'],
    })
    expect(await discoverInDns(member, { ...query, serviceName: 'blue' }, resolver)).toEqual({
      m1: ['http://a.example.test:1'],
      'https://b.example.test:2': ['https://b.example.test:2'],
    })
  })

  test.each<[string, Zone]>([
    [`neither ${TLS} nor ${PLAIN} has SRV records`, {}],
    ['cannot find local etcd member "m1"', { [PLAIN]: ['a.example.test:2'] }],
    ['keep one record for each member', { [PLAIN]: ['a.example.test:1', 'b.example.test:1'] }],
    [`${TLS}: ETIMEOUT`, { [PLAIN]: ['a.example.test:1'], [TLS]: 'ETIMEOUT' }],
    ['notexample.test is outside the domain', { [TLS]: ['notexample.test:1'] }],
  ])('fail with: %s', async (message, zone) => {
    await expect(discoverInDns(member, query, createResolver(zone))).rejects.toThrow(message)
  })
})

describe('a discovery service', () => {
  const SIZE_KEY = '/_etcd/registry/t/_config/size'

  async function startService(size: string | undefined, options: ServerOptions = {}) {
    const service = await start('service', options)
    const client = connectTo(service)
    if (size !== undefined) await client.kv.put(SIZE_KEY, size)
    const flags = [
      `--discovery-endpoints=${service.clientUrls}`,
      '--discovery-token=t',
      '--discovery-request-timeout=500ms',
    ]
    return { service, client, options: parseServerCommand(flags, {}).options }
  }

  test('admits the first three of four members to one cluster', async () => {
    const { options } = await startService('3')
    const ports = await findFreePorts(4)
    const results = await Promise.allSettled(ports.map((port, i) => start(`m${i}`, options, port)))
    expect(results.flatMap((each) => ('reason' in each ? [each.reason.message] : []))).toEqual([
      expect.stringContaining('discovery: cluster is full'),
    ])
    await expectOneCluster(results.flatMap((each) => ('value' in each ? [each.value] : [])))
  })

  test('is awaited on the first start, and not needed on the second', async () => {
    const directory = await mkdtemp(join(tmpdir(), 'discovery-'))
    cleanups.push(() => rm(directory, { recursive: true, force: true }))
    const onDisk = (name: string) => ({ storage: 'disk' as const, dataDir: join(directory, name) })
    const { service, client, options } = await startService('1', onDisk('service'))
    await client.close()
    await service.stop()
    let restarted: Promise<Server> | undefined
    const warn = (message: string) => {
      if (message.includes('retrying'))
        restarted ??= start('service', {
          ...onDisk('service'),
          listenClientUrls: service.clientUrls,
        })
    }
    const first = await start('m1', { ...options, ...onDisk('m1'), log: { ...silentLog, warn } })
    await Promise.all([first.stop(), (await restarted!).stop()])
    expect((await start('m1', { ...options, ...onDisk('m1') })).clusterId).toBe(first.clusterId)
  })

  test.each<[string, string | undefined, ServerOptions]>([
    ['discovery: size key not found', undefined, {}],
    ['discovery: size key is bad', 'three', {}],
    ['each member needs its own --name', '2', { name: 'taken' }],
    ['when joining existing initial cluster', '2', { initialClusterState: 'existing' }],
  ])('registers nothing and fails with: %s', async (message, size, more) => {
    const { client, options } = await startService(size)
    await client.kv.put('/_etcd/registry/t/members/1', 'taken=http://127.0.0.1:0')
    await expect(start('m1', { ...options, ...more })).rejects.toThrow(message)
    expect((await client.kv.getAll('/_etcd/registry/t/members/')).kvs).toHaveLength(1)
  })
})
