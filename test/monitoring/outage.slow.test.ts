/** Metrics and probes show the traffic between members, and the loss of a majority. */

import { expect, test } from '@jest/globals'
import { KV } from '../../client/wire/methods.js'
import { scrapeUntil, start } from '../support/processes/monitored-cluster.js'

test('a member reports its peers, and then their loss', async () => {
  const { cluster, leader, url, channel, createClient } = await start({ size: 3 })
  const followers = cluster.members.filter((member) => member !== leader)
  const to = `{To="${followers[0]!.memberId.toString(16)}"}`
  const from = `{From="${leader.memberId.toString(16)}"}`
  const client = createClient()
  await client.kv.put('key', 'x'.repeat(500_000))
  const follower = await scrapeUntil(followers[0]!.clientUrls[0]!, 'etcd_mvcc_put_total')
  expect(follower).toMatchObject({ etcd_server_is_leader: 0, etcd_server_has_leader: 1 })
  expect(follower[`etcd_network_peer_received_bytes_total${from}`]).toBeGreaterThan(500_000)
  const before = await scrapeUntil(url, `etcd_network_peer_round_trip_time_seconds_sum${to}`)
  expect(before[`etcd_network_peer_sent_bytes_total${to}`]).toBeGreaterThan(500_000)

  await Promise.all(followers.map((member) => member.stop()))
  void Promise.allSettled([
    channel.call(KV.put, { key: Buffer.from('unary') }),
    client.kv.put('pipeline', 'value'),
  ])
  await scrapeUntil(url, 'etcd_server_proposals_pending', (count) => count === 2)
  expect((await fetch(`${url}/livez`)).status).toBe(200)
  const ready = await fetch(`${url}/readyz`)
  expect(ready.status).toBe(503)
  expect(await ready.text()).toContain('[-]linearizable_read failed: etcdserver: request timed out')
  const after = await scrapeUntil(url, 'etcd_server_proposals_failed_total')
  expect(after['etcd_server_has_leader']).toBe(0)
  for (const series of [
    `etcd_network_peer_sent_failures_total${to}`,
    `etcd_network_peer_received_failures_total${to.replace('To', 'From')}`,
    'etcd_server_read_indexes_failed_total',
    'etcd_server_slow_read_indexes_total',
  ])
    expect(after[series]).toBeGreaterThan(before[series]!)
  await scrapeUntil(url, 'etcd_server_proposals_pending', (count) => count === 0)
}, 60_000)
