/** Compares `/metrics` and HashKV with those of etcd 3.7, after the same calls. */

import { readFileSync } from 'node:fs'
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import type { Channel } from '../../client/host/transport.js'
import { GrpcTransport } from '../../client/host/transport-grpc.js'
import { Health, KV, Lease, Maintenance } from '../../client/wire/methods.js'
import { scrape } from '../support/processes/monitored-cluster.js'
import {
  etcdServer,
  OUR_COMMAND,
  ProcessCluster,
  waitFor,
} from '../support/processes/process-cluster.js'
import { currentEtcd, describeWithCurrentEtcd } from '../support/tools/current-etcd.js'

/** Patterns for the names in the documented table of absent metrics. */
const ABSENT = readFileSync('docs/operations/monitoring.md', 'utf8')
  .split('| Absent |')[1]!
  .split('\n\n')[0]!
  .split('\n')
  .flatMap((row) => [...(row.split('|')[1] ?? '').matchAll(/`([\w*]+)`/g)])
  .map(([, name]) => new RegExp(`^${name!.replaceAll('*', '.*')}$`))

const key = Buffer.from('key')

/** Returns the type, label names and bucket bounds of each metric. */
async function readShapes(url: string): Promise<Map<string, string>> {
  const text = await (await fetch(`${url}/metrics`)).text()
  const shapes = new Map<string, string>()
  for (const [, name, type] of text.matchAll(/^# TYPE (\w+) (\w+)$/gm)) {
    const samples = text.matchAll(new RegExp(`^${name}(?:_bucket)?\\{(.*)\\}`, 'gm'))
    const labels = [...samples].flatMap(([, all]) => all!.match(/le="[^"]*"|\w+(?==")/g) ?? [])
    shapes.set(name!, [type, ...[...new Set(labels)].sort()].join(' '))
  }
  return shapes
}

describeWithCurrentEtcd('conclave and etcd', () => {
  const sides: { cluster: ProcessCluster; url: string; channel: Channel }[] = []

  /** Expects the same result from both servers. */
  async function expectSame(run: (channel: Channel, url: string) => Promise<unknown>) {
    const [ours, etcd] = await Promise.all(sides.map(({ channel, url }) => run(channel, url)))
    expect(ours).toEqual(etcd)
  }

  beforeAll(async () => {
    for (const server of [OUR_COMMAND, etcdServer(currentEtcd.etcd)]) {
      const cluster = await ProcessCluster.start(3, { server })
      const { endpoint: url } = await cluster.leader()
      sides.push({ cluster, url, channel: new GrpcTransport().connect(url) })
    }
  }, 120_000)

  afterAll(async () => {
    for (const { cluster, channel } of sides) {
      channel.close()
      await cluster.stop()
    }
  })

  test('keep the hash of a revision when it is compacted', () =>
    expectSame(async (channel) => {
      const hashes: unknown[] = []
      const readHash = async (revision: number) => {
        const { hash, compactRevision } = await channel.call(Maintenance.hashKV, { revision })
        hashes.push({ revision, hash, compactRevision })
      }
      for (let i = 0; i < 12; i++) {
        const name = Buffer.from(`key${i % 3}`)
        await channel.call(KV.put, { key: name, value: Buffer.from(`${i}`) })
        if (i % 4 === 3) await channel.call(KV.deleteRange, { key: name })
      }
      for (const revision of [4, 6, 10, 16]) {
        await readHash(revision)
        await channel.call(KV.compact, { revision, physical: true })
        for (const asked of [revision, 4, 16, 0]) await readHash(asked)
      }
      return hashes
    }))

  test('list the same services in the health service', () =>
    expectSame((channel) => channel.call(Health.list, {})))

  test('count the same operations', () =>
    expectSame(async (channel, url) => {
      const metadata = { 'client-api-version': '3.99' }
      await channel.call(Lease.leaseGrant, { TTL: 600 }, { metadata })
      await channel.call(KV.txn, { success: [{ requestPut: { key, value: key } }] }, { metadata })
      await channel.call(KV.put, { key, lease: 1n }).catch(() => {})
      await channel.call(KV.range, { key })
      const wanted =
        /^etcd_(server_apply_duration_seconds_count\{op="(Put|Txn|DeleteRange|Compaction|LeaseGrant)"|server_client_requests_total.*3\.99|debugging_mvcc_(total_put_size|db_compaction_keys))/
      const samples = Object.entries(await scrape(url))
      return Object.fromEntries(samples.filter(([name, value]) => wanted.test(name) && value > 0))
    }))

  test('have the same metrics, except those that are documented as absent', async () => {
    for (const { cluster, url } of sides) {
      await cluster.members.find(({ endpoint }) => endpoint !== url)!.end()
      await waitFor('a lost peer', async () =>
        Object.entries(await scrape(url)).some(
          ([name, value]) => name.startsWith('etcd_network_disconnected_peers_total') && value > 0,
        ),
      )
    }
    const [ours, etcd] = await Promise.all(sides.map(({ url }) => readShapes(url)))
    const isAbsent = (name: string) => ABSENT.some((pattern) => pattern.test(name))
    const expected = [...etcd!].filter(([name]) => !isAbsent(name))
    expect(expected.map(([name]) => [name, ours!.get(name)])).toEqual(expected)
    expect([...ours!.keys()].filter(isAbsent)).toEqual([])
  }, 60_000)
})
