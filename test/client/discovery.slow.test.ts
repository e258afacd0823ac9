/** Discovery through SRV records, with a real resolver, real DNS messages and a real member. */

import { expect, test } from '@jest/globals'
import { NodeServiceRecords } from '../../client/host/dns-node.js'
import { type Client, connect, type ServiceRecord } from '../../client/index.js'
import { startCluster } from '../../server/index.js'
import { cleanups } from '../support/cleanups.js'
import { expectFailure } from '../support/outcome.js'
import { type DnsResponse, DnsServer, ResponseCode } from './dns-server.js'

async function clientOf(table: Readonly<Record<string, DnsResponse>>, name?: string) {
  const dns = await DnsServer.start(table)
  cleanups.push(() => dns.stop())
  const discovery = { domain: 'svc.test', ...(name !== undefined && { name }) }
  const client: Client = connect({
    discovery,
    dns: new NodeServiceRecords([dns.address]),
    env: {},
    timeoutMs: 5_000,
  })
  cleanups.push(() => client.close())
  return { client, dns }
}

async function member(): Promise<ServiceRecord> {
  const cluster = await startCluster({ size: 1, storage: 'memory' })
  cleanups.push(() => cluster.stop())
  const port = Number(new URL(cluster.endpoints[0]!).port)
  return { host: 'localhost', port, priority: 1, weight: 1 }
}

test('a member that serves without TLS is found and used', async () => {
  const { client, dns } = await clientOf({ '_etcd-client._tcp.svc.test': [await member()] })
  await client.kv.put('k', 'v')
  expect((await client.kv.get('k'))?.text()).toBe('v')
  expect(dns.queriedNames).toEqual(['_etcd-client-ssl._tcp.svc.test', '_etcd-client._tcp.svc.test'])
})

test('the name of the cluster is part of the record names', async () => {
  const record = await member()
  const { client, dns } = await clientOf({ '_etcd-client-one._tcp.svc.test': [record] }, 'one')
  await client.kv.put('k', 'v')
  expect(dns.queriedNames[0]).toBe('_etcd-client-ssl-one._tcp.svc.test')
  expect(client.endpoints).toEqual([`http://localhost:${record.port}`])
})

test('if there are TLS records, all others are ignored, and the lowest priority value comes first', async () => {
  const at = (port: number, priority: number) => ({ host: 'a.test', port, priority, weight: 0 })
  const { client } = await clientOf({
    '_etcd-client-ssl._tcp.svc.test': [at(2, 20), at(1, 10)],
    '_etcd-client._tcp.svc.test': [at(3, 1)],
  })
  await expectFailure(client.kv.get('k', { timeoutMs: 3_000 }))
  expect(client.endpoints).toEqual(['https://a.test:1', 'https://a.test:2'])
})

test('calls fail at once if the domain has no records, and the error names the records', async () => {
  const { client } = await clientOf({})
  const error = await expectFailure(client.kv.get('k'))
  expect(error.code).toBe('unavailable')
  expect(error.message).toMatch(/svc\.test has no SRV records _etcd-client-ssl or _etcd-client/)
})

test('a failed lookup is retried, and the error after the timeout contains the reason', async () => {
  const { client, dns } = await clientOf({
    '_etcd-client-ssl._tcp.svc.test': ResponseCode.serverFailure,
  })
  const error = await expectFailure(client.kv.get('k', { timeoutMs: 3_000 }))
  expect(error).toMatchObject({ code: 'unavailable' })
  expect(`${error.message} ${error.cause}`).toMatch(/SERVFAIL/)
  expect(dns.queriedNames.length).toBeGreaterThan(1)
})
