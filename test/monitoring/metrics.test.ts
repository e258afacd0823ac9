/** `/metrics` reports what clients and members have done. */

import { expect, test } from '@jest/globals'
import { encodeBytes } from '../../client/wire/codec.js'
import { KV, Lease, Watch } from '../../client/wire/methods.js'
import {
  createDirectory,
  scrape,
  scrapeUntil,
  start,
} from '../support/processes/monitored-cluster.js'

const key = Buffer.from('key')
const labels = (method: string) =>
  `grpc_method="${method}",grpc_service="etcdserverpb.KV",grpc_type="unary"`
const handled = (method: string, code: string) =>
  `grpc_server_handled_total{grpc_code="${code}",${labels(method)}}`

test('counts unary calls, their bytes and their writes to disk', async () => {
  const { url, channel } = await start({ storage: 'disk', dataDir: await createDirectory() })
  const before = await scrape(url)
  const request = { key, value: Buffer.alloc(1000) }
  const response = await channel.call(KV.put, request)
  expect(await scrape(url)).toMatchObject({
    etcd_network_client_grpc_received_bytes_total: encodeBytes(KV.put.request, request).length,
    etcd_network_client_grpc_sent_bytes_total: encodeBytes(KV.put.response, response).length,
    etcd_debugging_mvcc_keys_total: 1,
  })
  await expect(channel.call(KV.put, { key, lease: 1n })).rejects.toThrow('lease not found')
  await channel.call(KV.txn, { success: [{ requestRange: { key } }] })
  await channel.call(KV.txn, {
    success: [{ requestDeleteRange: { key } }],
    failure: [{ requestPut: { key } }],
  })
  await channel.call(KV.compact, { revision: 2, physical: true })
  for (const path of ['/health', '/livez']) await (await fetch(`${url}${path}`)).text()
  const after = await scrape(url)
  expect(after).toMatchObject({
    [`grpc_server_started_total{${labels('Put')}}`]: 2,
    [handled('Put', 'OK')]: 1,
    [handled('Put', 'NotFound')]: 1,
    'etcd_server_request_duration_seconds_count{success="true",type="ReadonlyTxn"}': 1,
    'etcd_server_request_duration_seconds_bucket{success="false",type="Put",le="+Inf"}': 1,
    etcd_mvcc_put_total: 1,
    etcd_mvcc_range_total: 1,
    etcd_mvcc_delete_total: 1,
    etcd_mvcc_txn_total: 2,
    etcd_debugging_mvcc_current_revision: 3,
    etcd_debugging_mvcc_compact_revision: 2,
    etcd_server_leader_changes_seen_total: 1,
    etcd_server_proposals_failed_total: 0,
    etcd_server_health_success: 1,
    'etcd_server_healthcheck{name="serializable_read",type="livez"}': 1,
  })
  for (const name of ['wal_fsync', 'backend_commit']) {
    const series = `etcd_disk_${name}_duration_seconds_sum`
    expect(after[series]).toBeGreaterThan(before[series]!)
  }
  expect(after['etcd_disk_wal_write_bytes_total']).toBeGreaterThan(1000)
  expect(after['etcd_debugging_mvcc_db_compaction_last']).toBeGreaterThan(0)
  expect(after['process_resident_memory_bytes']).toBeGreaterThan(0)
  expect(Object.keys(after).join()).not.toContain('grpc_server_handling_seconds')
})

test('counts the calls in a pipeline like unary calls', async () => {
  const { url, createClient } = await start({ metrics: 'extensive' })
  const client = createClient()
  await Promise.allSettled([
    ...Array.from({ length: 200 }, (_, i) => client.kv.put(`key${i}`, 'value')),
    client.kv.get('key0', { revision: 1000 }),
    client.kv.get('key0'),
    client.kv.delete('key0'),
  ])
  const pipelines =
    'grpc_server_started_total{grpc_method="Open",grpc_service="conclavepb.Pipeline",grpc_type="bidi_stream"}'
  expect(await scrapeUntil(url, pipelines)).toMatchObject({
    [handled('Put', 'OK')]: 200,
    [handled('Range', 'OK')]: 1,
    [handled('Range', 'OutOfRange')]: 1,
    [`grpc_server_handling_seconds_count{${labels('Put')}}`]: 200,
    etcd_mvcc_put_total: 200,
    etcd_mvcc_delete_total: 1,
    etcd_server_proposals_pending: 0,
  })
})

test('counts watches and the life of a lease', async () => {
  const { url, channel } = await start()
  const watch = channel.stream(Watch.watch)
  watch.receive({ message() {}, close() {} })
  watch.send({ createRequest: { key, startRevision: 1 } })
  const { ID } = await channel.call(Lease.leaseGrant, { TTL: 2 })
  await channel.call(KV.put, { key, lease: ID })
  const keepAlive = channel.stream(Lease.leaseKeepAlive)
  keepAlive.receive({ message() {}, close() {} })
  keepAlive.send({ ID })
  expect(await scrapeUntil(url, 'etcd_debugging_server_lease_expired_total')).toMatchObject({
    etcd_debugging_lease_granted_total: 1,
    etcd_debugging_lease_renewed_total: 1,
    etcd_debugging_lease_revoked_total: 1,
    'etcd_debugging_lease_ttl_total_bucket{le="1"}': 0,
    'etcd_debugging_lease_ttl_total_bucket{le="2"}': 1,
    'etcd_debugging_lease_ttl_total_bucket{le="8.388608e+06"}': 1,
    etcd_debugging_mvcc_watcher_total: 1,
    etcd_debugging_mvcc_events_total: 2,
  })
  channel.close()
  expect(await scrapeUntil(url, 'etcd_debugging_mvcc_watcher_total', (n) => n === 0)).toMatchObject(
    {
      'grpc_server_handled_total{grpc_code="Canceled",grpc_method="Watch",grpc_service="etcdserverpb.Watch",grpc_type="bidi_stream"}': 1,
    },
  )
})
