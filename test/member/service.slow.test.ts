/**
 * How a member responds to clients: normally, without a quorum, while it installs a snapshot, and
 * when it stops.
 */

import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, describe, expect, test } from '@jest/globals'
import type { Init } from '../../client/wire/codec.js'
import { etcdErrors } from '../../client/wire/etcd-errors.js'
import type {
  ResponseHeader,
  WatchRequest,
  WatchResponse,
} from '../../client/wire/generated/rpc.js'
import type { Method } from '../../client/wire/method.js'
import { Cluster, KV, Lease, Maintenance, Watch } from '../../client/wire/methods.js'
import { startServer } from '../../server/start-server.js'
import {
  ClusterSimulation,
  type MemberMachine,
} from '../support/simulated-cluster/cluster-simulation.js'

let sim: ClusterSimulation | undefined

afterEach(async () => {
  await sim?.stop()
  sim = undefined
})

const key = Buffer.from('k')

/** Opens a watch stream and records its responses. */
function watch(
  sim: ClusterSimulation,
  machine: MemberMachine,
  requests: readonly Init<WatchRequest>[],
) {
  const stream = sim.client(machine).stream(Watch.watch)
  const watcher = { stream, responses: [] as WatchResponse[], events: 0 }
  stream.receive({
    message: (response) => {
      watcher.responses.push(response)
      watcher.events += response.events.length
    },
    close: () => {},
  })
  for (const request of requests) stream.send(request)
  return watcher
}

test('every response has the member id, the term and the revision', async () => {
  sim = await ClusterSimulation.start(3)
  const follower = sim.machines.find(({ member }) => !member!.isLeader)!
  await sim.put(follower, 'k', 'v')
  const client = sim.client(follower)
  const ask = async <Request, Response extends { header: ResponseHeader | undefined }>(
    method: Method<Request, Response, 'unary'>,
    request: Init<Request>,
  ) => (await sim!.runUntilSettled(client.call(method, request))).header
  const { ID } = await sim.runUntilSettled(client.call(Lease.leaseGrant, { TTL: 100 }))
  const headers = [
    await ask(KV.range, { key }),
    await ask(KV.put, { key }),
    await ask(KV.txn, { success: [{ requestRange: { key } }] }),
    await ask(KV.txn, { success: [{ requestPut: { key } }] }),
    await ask(KV.deleteRange, { key }),
    await ask(KV.deleteRange, { key }),
    await ask(KV.compact, { revision: 3, physical: true }),
    await ask(Lease.leaseGrant, { TTL: 100 }),
    await ask(Lease.leaseTimeToLive, { ID }),
    await ask(Lease.leaseTimeToLive, { ID: 12345n }),
    await ask(Lease.leaseLeases, {}),
    await ask(Lease.leaseRevoke, { ID }),
    await ask(Maintenance.status, {}),
    await ask(Maintenance.alarm, {}),
    await ask(Maintenance.hashKV, {}),
    await ask(Cluster.memberList, {}),
  ]
  const { clusterId, id, raft } = follower.member!
  for (const header of headers)
    expect(header).toMatchObject({ clusterId, memberId: id, raftTerm: raft.term })
  expect(headers.map((header) => header!.revision)).toEqual([
    2, 3, 3, 4, 5, 5, 5, 5, 5, 5, 5, 5, 5, 5, 5, 0,
  ])
})

test('without a quorum, a member returns its local member list, but not a linearizable one', async () => {
  sim = await ClusterSimulation.start(3)
  const leader = await sim.leader()
  sim.network.isolate(
    leader.name,
    sim.machines.filter((machine) => machine !== leader).map(({ name }) => name),
  )
  const client = sim.client(leader)
  const known = await sim.runUntilSettled(client.call(Cluster.memberList, {}))
  expect(known.members.map(({ name }) => name).sort()).toEqual(['m1', 'm2', 'm3'])
  const agreed = client.call(Cluster.memberList, { linearizable: true })
  await expect(sim.runUntilSettled(agreed)).rejects.toThrow(
    etcdErrors.timeoutDueToConnectionLost.text,
  )
})

test('thousands of watchers whose client does not read miss no events and do not delay other clients', async () => {
  sim = await ClusterSimulation.start(1)
  const [machine] = sim.machines
  const create = { createRequest: { key } }
  const slow = watch(sim, machine!, Array(2000).fill(create))
  const quick = watch(sim, machine!, [create])
  await sim.until('all watchers', () => slow.responses.length === 2000)
  slow.stream.pause()
  for (let i = 0; i < 100; i++) await sim.put(machine!, 'k', String(i))
  expect(quick.events).toBe(100)
  expect(machine!.member!.watchHub.stats.queueBytes).toBeLessThan(8 * 2 ** 20)
  slow.stream.resume()
  await sim.until('all events on all watchers', () => slow.events === 200_000)
  const last = new Map<bigint | number, number>()
  let gaps = 0
  for (const { watchId, events } of slow.responses)
    for (const { kv } of events) {
      if (kv!.modRevision !== (last.get(watchId) ?? 1) + 1) gaps++
      last.set(watchId, kv!.modRevision)
    }
  expect([last.size, gaps]).toEqual([2000, 0])
})

test('during the installation of a snapshot, calls get a retryable error, and a watch continues without a gap', async () => {
  sim = await ClusterSimulation.start(3, { snapshotCount: 50, snapshotCatchupEntries: 10 })
  const leader = await sim.leader()
  const lagging = sim.machines.find((machine) => machine !== leader)!
  const others = sim.machines.filter((machine) => machine !== lagging)
  const watching = watch(sim, lagging, [{ createRequest: { key } }])
  await sim.put(leader, 'k', 'first')
  await sim.until('the first event', () => watching.responses.length === 2)
  sim.network.isolate(
    lagging.name,
    others.map(({ name }) => name),
  )
  const writer = await sim.leader(others)
  for (let i = 0; i < 150; i++) await sim.put(writer, 'k', String(i))
  const { databases } = lagging
  const replace = databases.replace.bind(databases)
  let entered = false
  let openGate: () => void = () => {}
  const gate = new Promise<void>((resolve) => {
    openGate = resolve
  })
  databases.replace = async (from, to) => {
    entered = true
    await gate
    return replace(from, to)
  }
  sim.network.heal()
  await sim.until('the installation', () => entered)
  const client = sim.client(lagging)
  const rejected: Promise<unknown>[] = [
    client.call(KV.range, { key, serializable: true }),
    client.call(KV.put, { key }),
    client.call(Maintenance.status, {}),
    client.call(Lease.leaseLeases, {}),
  ]
  for (const call of rejected)
    await expect(sim.runUntilSettled(call)).rejects.toThrow(etcdErrors.timeout.text)
  openGate()
  const seen = () => watching.responses.flatMap(({ events }) => events.map(({ kv }) => kv!))
  await sim.until('all events', () => seen().length === 151)
  expect(seen().map(({ modRevision }) => modRevision)).toEqual(
    Array.from({ length: 151 }, (_, i) => 2 + i),
  )
  expect(await sim.get(lagging, 'k')).toBe('149')
})

describe('a shutdown', () => {
  test('responds to all pending requests with an error', async () => {
    sim = await ClusterSimulation.start(3)
    const leader = await sim.leader()
    const follower = sim.machines.find((machine) => machine !== leader)!
    const many = Array.from({ length: 120 }, (_, i) => i)
    for (let batch = 0; batch < 20; batch++) {
      const success = many.map((i) => ({ requestPut: { key: Buffer.from(`k${batch}.${i}`) } }))
      await sim.runUntilSettled(sim.client(leader).call(KV.txn, { success }))
    }
    await sim.run(200)
    sim.network.isolate(
      follower.name,
      sim.machines.filter((machine) => machine !== follower).map(({ name }) => name),
    )
    const client = sim.client(follower)
    const renewal = client.stream(Lease.leaseKeepAlive)
    const renewed = new Promise((_, reject) =>
      renewal.receive({ message: () => {}, close: (error) => reject(error ?? new Error('OK')) }),
    )
    renewal.send({ ID: 5n })
    const calls: Promise<unknown>[] = [
      client.call(KV.put, { key }),
      client.call(KV.range, { key }),
      client.call(Lease.leaseTimeToLive, { ID: 5n }),
      client.call(Cluster.memberList, { linearizable: true }),
      renewed,
    ]
    await sim.run(100)
    calls.push(client.call(Maintenance.hashKV, {}))
    const ends = Promise.allSettled(calls)
    await sim.runUntilSettled(follower.member!.stop())
    for (const end of await ends)
      expect(String((end as PromiseRejectedResult).reason)).toContain(etcdErrors.stopped.text)
    follower.member = undefined
  })

  test('of a leader waits for paused followers no longer than an election timeout', async () => {
    sim = await ClusterSimulation.start(3)
    const leader = await sim.leader()
    await sim.put(leader, 'k', 'v')
    for (const { clock, member } of sim.machines) if (!member!.isLeader) clock!.pause()
    const startedMs = sim.clock.now()
    await sim.runUntilSettled(leader.member!.stop())
    expect(sim.clock.now() - startedMs).toBeLessThan(1_500)
    leader.member = undefined
  })
})

test('a second member cannot start in the same data directory, and does not affect the first', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'conclave-lock-'))
  const options = (port: number) => ({
    dataDir: directory,
    listenClientUrls: [],
    listenPeerUrls: [],
    initialAdvertisePeerUrls: [`http://127.0.0.1:${port}`],
  })
  const first = await startServer(options(1))
  await expect(startServer(options(1))).rejects.toMatchObject({ code: 'ELOCKED' })
  await first.ready()
  const channel = first.transport.connect('any')
  expect((await channel.call(KV.put, { key })).header?.revision).toBe(2)
  await first.stop()
  const again = await startServer(options(1))
  await again.stop()
  await rm(directory, { recursive: true, force: true })
})
