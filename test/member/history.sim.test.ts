/**
 * Automatic compaction in a cluster that runs for a long time.
 */

import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, describe, expect, test } from '@jest/globals'
import { connect } from '../../client/index.js'
import { etcdErrors } from '../../client/wire/etcd-errors.js'
import { AlarmAction, AlarmType, type WatchResponse } from '../../client/wire/generated/rpc.js'
import { KV, Maintenance, Watch } from '../../client/wire/methods.js'
import type { MemberOptions } from '../../server/config/config.js'
import { LmdbDatabases } from '../../server/host/database/lmdb.js'
import { MemoryDatabases } from '../../server/host/database/memory.js'
import { sampleCases } from '../support/depth.js'
import {
  ClusterSimulation,
  type MemberMachine,
} from '../support/simulated-cluster/cluster-simulation.js'
import { LossyTransport } from './lossy-transport.js'

const QUOTA_BYTES = 300_000
const MINUTE_MS = 60_000

/** Long intervals, so that hours of virtual time need little CPU time. */
const SLOW_TICKS = { heartbeatIntervalMs: 1_000, electionTimeoutMs: 10_000 }

let sim: ClusterSimulation

afterEach(async () => {
  await sim.stop()
})

const start = async (size: number, options: MemberOptions = {}): Promise<MemberMachine> => {
  sim = await ClusterSimulation.start(size, {
    quotaBackendBytes: QUOTA_BYTES,
    ...SLOW_TICKS,
    ...options,
  })
  return sim.leader()
}

const key = (name: string) => Buffer.from(name)

/** Acquires and releases a lock `times` times, once per interval. */
async function lock(machine: MemberMachine, times: number, everyMs: number): Promise<void> {
  const client = sim.client(machine)
  for (let i = 0; i < times; i++) {
    const name = key(`lock/${i}`)
    await sim.runUntilSettled(client.call(KV.put, { key: name, value: Buffer.alloc(200) }))
    await sim.runUntilSettled(client.call(KV.deleteRange, { key: name }))
    await sim.run(everyMs)
  }
}

const sizes = () => sim.machines.map(({ member }) => member!.sizes)

const alarms = () =>
  sim.machines.flatMap(({ member }) => member!.machine.alarms.get(AlarmType.NOSPACE))

/** Opens a watch on the key `watched` that counts its events and records its cancellation. */
function slowWatch(machine: MemberMachine) {
  const stream = sim.client(machine).stream(Watch.watch)
  const watch = { stream, events: 0, ends: [] as WatchResponse[] }
  stream.receive({
    message: (response) => {
      if (response.canceled) watch.ends.push(response)
      watch.events += response.events.length
    },
    close: () => {},
  })
  stream.send({ createRequest: { key: key('watched') } })
  return watch
}

describe('automatic compaction', () => {
  test('a program that only uses locks never runs out of space, and its LMDB file stops growing', async () => {
    const directory = mkdtempSync(join(tmpdir(), 'history-'))
    sim = new ClusterSimulation(1, { quotaBackendBytes: QUOTA_BYTES, ...SLOW_TICKS })
    const [machine] = sim.machines
    const databases = Object.assign(new LmdbDatabases({ mapBytes: 2 ** 30 }), { crash: () => {} })
    const options = { ...machine!.options, dataDir: directory }
    mkdirSync(join(directory, 'member'))
    await sim.boot(Object.assign(machine!, { databases, options }))
    await sim.leader()
    // Write three times as much as the quota allows. Commit at intervals, because the disk is real
    // and has to keep up with the virtual time.
    for (let i = 0; i < 100; i++) {
      await lock(machine!, 20, 3_000)
      await machine!.member!.commit()
    }
    expect(alarms()).toEqual([])
    expect(machine!.member!.sizes.totalBytes).toBeLessThan(1.2 * QUOTA_BYTES)
    rmSync(directory, { recursive: true, force: true })
  })

  /** Writes values of 5 kB until the quota rejects one. */
  async function fill(leader: MemberMachine, nameKey: (i: number) => string): Promise<void> {
    const putAll = async () => {
      for (let i = 0; i < 100; i++) await sim.put(leader, nameKey(i), 'x'.repeat(5_000))
    }
    await expect(putAll()).rejects.toThrow(etcdErrors.noSpace.text)
  }

  test('five minutes of history are kept, until the quota is nearly used up', async () => {
    const leader = await start(3)
    await sim.run(6 * MINUTE_MS)
    const { revision } = (await sim.put(leader, 'k', 'first')).header!
    for (let i = 0; i < 50; i++) await sim.put(leader, 'k', 'x'.repeat(5_000))
    expect(sizes()[0]!.usedBytes).toBeGreaterThan(0.8 * QUOTA_BYTES)
    await sim.run(4 * MINUTE_MS)
    expect(await sim.get(leader, 'k', { revision })).toBe('first')
    await sim.put(leader, 'k', 'x'.repeat(60_000))
    await expect(sim.get(leader, 'k', { revision })).rejects.toThrow(etcdErrors.compacted.text)
    expect(alarms()).toEqual([])
  })

  test('a member without a retention lets a leader that has one raise the alarm', async () => {
    const leader = await start(3, { autoCompactionRetention: '1h' })
    const follower = sim.machines.find((machine) => machine !== leader)!
    await sim.kill(follower)
    const options = { ...follower.options, autoCompactionRetention: 0 }
    await sim.boot(Object.assign(follower, { options }))
    const put = () => sim.put(follower, 'k', 'x'.repeat(5_000)).catch(() => {})
    for (let i = 0; i < 70; i++) await put()
    expect(alarms()).not.toEqual([])
  })

  test('the alarm stays raised until the keys are deleted; seconds later, writes are accepted', async () => {
    const leader = await start(3)
    await fill(leader, (i) => `k${i}`)
    await sim.run(20 * MINUTE_MS)
    await expect(sim.put(leader, 'k', 'v')).rejects.toThrow(etcdErrors.noSpace.text)
    const all = { key: key('k'), rangeEnd: key('l') }
    await sim.runUntilSettled(sim.client(leader).call(KV.deleteRange, all))
    await sim.run(8_000)
    await sim.put(leader, 'k', 'v')
    expect(alarms()).toEqual([])
  })

  test('an idle watch can resume after a compaction for which writes have waited', async () => {
    const leader = await start(1)
    const transport = new LossyTransport(sim.network.createView('watching'))
    const client = connect({ endpoints: [leader.clientUrl], transport, clock: sim.clock })
    const watcher = client.watch('quiet')
    const errors: unknown[] = []
    const revisions: number[] = []
    watcher.on('error', (error) => errors.push(error))
    watcher.on('put', ({ kv }) => revisions.push(kv.modRevision))
    await sim.run(1_000)
    for (let i = 0; i < 70; i++) await sim.put(leader, 'k', 'x'.repeat(5_000))
    expect(leader.member!.machine.store.compactRevision).toBeGreaterThan(20)
    transport.breakStreams()
    await sim.run(1_000)
    const { header } = await sim.put(leader, 'quiet', 'v')
    await sim.run(5_000)
    expect(errors).toEqual([])
    expect(revisions).toEqual([header!.revision])
    client.close()
  })

  test('the smallest quota of all members applies, whichever member leads', async () => {
    sim = new ClusterSimulation(3, SLOW_TICKS)
    for (const machine of sim.machines) {
      const { options } = machine
      const quotaBackendBytes = machine.name === 'm2' ? QUOTA_BYTES : -1
      Object.assign(machine, { options: { ...options, quotaBackendBytes } })
      await sim.boot(machine)
    }
    const leader = await sim.leader()
    await lock(leader, 600, 5_000)
    expect(alarms()).toEqual([])
  })

  /**
   * Opens a watch on a follower and does not read from it for seven minutes, while writes fill the
   * given share of the quota.
   *
   * @returns the watch, after the client has read from it again, and the number of writes.
   */
  async function watchSlowly(share: number) {
    const quotaBackendBytes = 2_000_000
    const leader = await start(3, { quotaBackendBytes })
    const follower = sim.machines.find((machine) => machine !== leader)!
    const watch = slowWatch(follower)
    await sim.run(100)
    watch.stream.pause()
    // The stream buffers about a thousand events; the server must keep the others in its history.
    let written = 0
    for (; leader.member!.sizes.usedBytes < share * quotaBackendBytes; written++)
      await sim.put(leader, 'watched', written < 1_100 ? '' : 'x'.repeat(5_000))
    expect(follower.member!.watchHub.stats.slowWatchers).toBe(1)
    await sim.run(7 * MINUTE_MS)
    watch.stream.resume()
    await sim.run(1_000)
    return { ...watch, written }
  }

  test('a server with memory storage compacts its history even without a quota', async () => {
    sim = new ClusterSimulation(1, { quotaBackendBytes: -1, ...SLOW_TICKS })
    const [machine] = sim.machines
    const databases = new MemoryDatabases({ recordOverheadBytes: 200, historyBytesMax: 100_000 })
    await sim.boot(Object.assign(machine!, { databases }))
    await lock(await sim.leader(), 600, 5_000)
    expect(machine!.member!.sizes.usedBytes).toBeLessThan(150_000)
  })

  test.each(
    sampleCases<[string, number, number]>(
      [
        ['slowly', 5_000, 5 * MINUTE_MS],
        ['faster than the limit allows for five minutes', 100, 2_000],
      ],
      1,
    ),
  )('maxHistoryBytes bounds history that grows %s', async (_, everyMs, keptMs) => {
    const maxHistoryBytes = 100_000
    const leader = await start(3, { quotaBackendBytes: -1, maxHistoryBytes })
    for (let i = 0; i < 50; i++) await sim.put(leader, `live/${i}`, 'x'.repeat(5_000))
    const liveBytes = sizes()[0]!.usedBytes
    const { store } = leader.member!.machine
    for (let round = 0; round < 50; round++) {
      await lock(leader, 20, everyMs)
      for (const { usedBytes } of sizes())
        expect(usedBytes - liveBytes).toBeLessThan(1.2 * maxHistoryBytes)
      if (store.compactRevision > 0)
        expect(store.revision - store.compactRevision).toBeGreaterThan(keptMs / everyMs)
    }
    await expect(
      ClusterSimulation.start(1, { maxHistoryBytes, autoCompactionRetention: 1 }),
    ).rejects.toThrow(/set one of them to 0/)
  })

  test('the history that a slow watch needs is kept', async () => {
    const { events, ends, written } = await watchSlowly(0.85)
    expect(ends).toEqual([])
    expect(events).toBe(written)
    // The watch has caught up, so the history can be compacted.
    await sim.run(MINUTE_MS)
    for (const { usedBytes } of sizes()) expect(usedBytes).toBeLessThan(1_500_000)
  })

  test('an idle watch continues after its connection breaks, no matter how much has been compacted', async () => {
    const leader = await start(1)
    const transport = new LossyTransport(sim.network.createView('watching'))
    const { clock } = sim
    const client = connect({ endpoints: [leader.clientUrl], transport, clock })
    const watcher = client.watch('quiet')
    const errors: unknown[] = []
    const revisions: number[] = []
    watcher.on('error', (error) => errors.push(error))
    watcher.on('put', ({ kv }) => revisions.push(kv.modRevision))
    await sim.run(1_000)
    await lock(leader, 900, 5_000)
    expect(leader.member!.machine.store.compactRevision).toBeGreaterThan(1)
    transport.breakStreams()
    await sim.run(1_000)
    const { header } = await sim.put(leader, 'quiet', 'v')
    await sim.run(5_000)
    expect(errors).toEqual([])
    expect(revisions).toEqual([header!.revision])
    client.close()
  })

  test('a slow watch is canceled by a compaction before writes are rejected', async () => {
    const { ends } = await watchSlowly(0.98)
    expect(ends.map(({ compactRevision }) => compactRevision > 0)).toEqual([true])
    expect(alarms()).toEqual([])
  })
})

describe('alarms', () => {
  test('an alarm that a client raises lasts for a minute, and can be disarmed at any time', async () => {
    const leader = await start(1)
    const { id: memberID } = leader.member!
    const set = (action: AlarmAction) =>
      sim.runUntilSettled(
        sim.client(leader).call(Maintenance.alarm, { action, memberID, alarm: AlarmType.NOSPACE }),
      )
    await set(AlarmAction.ACTIVATE)
    await sim.run(50_000)
    await expect(sim.put(leader, 'k', 'v')).rejects.toThrow(etcdErrors.noSpace.text)
    await set(AlarmAction.DEACTIVATE)
    await sim.put(leader, 'k', 'v')
    await set(AlarmAction.ACTIVATE)
    await sim.run(70_000)
    await sim.put(leader, 'k', 'v')
  })
})
