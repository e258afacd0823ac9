/** The corruption checks, on members whose stored records are altered. */

import { afterEach, describe, expect, test } from '@jest/globals'
import { AlarmAction, AlarmType } from '../../client/wire/generated/rpc.js'
import { Cluster, KV, Lease, Maintenance, Peer } from '../../client/wire/methods.js'
import { createPeerService } from '../../server/cluster/peer-service.js'
import type { MemberOptions } from '../../server/config/config.js'
import type { Database, DatabaseWrite } from '../../server/host/database/database.js'
import { readMark, writeMark } from '../../server/mvcc/store-meta.js'
import { TABLES } from '../../server/storage/tables.js'
import { SeededRandom } from '../support/random.js'
import {
  ClusterSimulation,
  type MemberMachine,
} from '../support/simulated-cluster/cluster-simulation.js'

const PERIODIC = { corruptCheckTimeMs: 10_000 }
let sim: ClusterSimulation
afterEach(() => sim.stop())

async function start(size: number, options: MemberOptions) {
  sim = await ClusterSimulation.start(size, options)
  const leader = await sim.leader()
  for (const key of ['a', 'b', 'c']) await sim.put(leader, key, 'value')
  await sim.run(500)
  const [bad, other] = sim.machines.filter((machine) => machine !== leader)
  return { leader, bad: bad!, other: other!, badId: bad!.member!.id }
}

type Damage = (database: Database) => DatabaseWrite[]

const readFirst = (database: Database) => [...database.entries('kv')][0]!
const changeValue: Damage = (database) => {
  const [key, record] = readFirst(database)
  const value = Buffer.from(record)
  value.write('V', value.indexOf('value'))
  return [{ table: 'kv', key, value }]
}
const dropRecord: Damage = (database) => [
  { table: 'kv', key: readFirst(database)[0], value: undefined },
]
const shiftRevision =
  (by: number): Damage =>
  (database) => {
    const batch: DatabaseWrite[] = []
    const put = (table: string, key: string, value: Uint8Array) => batch.push({ table, key, value })
    writeMark({ put }, 'mvcc/revision', readMark(database, 'mvcc/revision')! + by)
    return batch
  }

async function restartWith(machine: MemberMachine, damage: Damage): Promise<void> {
  await sim.kill(machine)
  const database = await machine.databases.open('/data/member/db', TABLES)
  await database.write(damage(database))
  await database.close()
  await sim.boot(machine)
}

async function readAlarmsAfter(ms: number): Promise<bigint[]> {
  await sim.run(ms)
  const call = sim.client(await sim.leader()).call(Maintenance.alarm, { alarm: AlarmType.CORRUPT })
  return (await sim.runUntilSettled(call)).alarms.map(({ memberID }) => memberID)
}

const compact = (machine: MemberMachine, revision: number) =>
  sim.runUntilSettled(sim.client(machine).call(KV.compact, { revision }))

describe.each([
  ['a changed value', changeValue],
  ['a missing record', dropRecord],
  ['a lost last write', shiftRevision(-1)],
  ['a revision that is too high', shiftRevision(1)],
])('the periodic check finds %s', (_name, damage) => {
  test.each(['follower', 'leader'])('on the %s', async (role) => {
    const { leader, bad, badId } = await start(3, PERIODIC)
    await restartWith(bad, damage)
    await sim.run(1000)
    if (role === 'leader') await sim.runUntilSettled(leader.member!.membership.moveLeader(badId))
    expect(await readAlarmsAfter(0)).toEqual([])
    expect(await readAlarmsAfter(11_000)).toEqual([badId])
    expect(bad.member!.isLeader).toBe(role === 'leader')
  })
})

test('the alarm stops writes until the member is removed and the alarm is disarmed', async () => {
  const { leader, bad, badId } = await start(3, PERIODIC)
  await restartWith(bad, changeValue)
  await sim.run(11_000)
  await expect(sim.put(leader, 'a', 'new')).rejects.toThrow('etcdserver: corrupt cluster')
  expect(await sim.get(leader, 'a')).toBe('value')
  await sim.runUntilSettled(sim.client(leader).call(Cluster.memberRemove, { ID: badId }))
  const disarm = { action: AlarmAction.DEACTIVATE, memberID: badId, alarm: AlarmType.CORRUPT }
  await sim.runUntilSettled(sim.client(leader).call(Maintenance.alarm, disarm))
  expect(await readAlarmsAfter(11_000)).toEqual([])
  await sim.put(leader, 'a', 'new')
})

test('two corrupt members of five are both named', async () => {
  const { bad, other, badId } = await start(5, PERIODIC)
  await restartWith(bad, changeValue)
  await restartWith(other, dropRecord)
  expect(new Set(await readAlarmsAfter(11_000))).toEqual(new Set([badId, other.member!.id]))
})

test('without a majority the alarm has member 0, until the missing member returns', async () => {
  const { bad, other, badId } = await start(3, PERIODIC)
  await restartWith(bad, changeValue)
  await sim.run(1000)
  await sim.kill(other)
  expect(await readAlarmsAfter(11_000)).toEqual([0n])
  await sim.boot(other)
  expect(await readAlarmsAfter(11_000)).toEqual([0n, badId])
})

test('the check after a compaction is repeated until each member has responded', async () => {
  const { leader, bad, badId } = await start(3, {
    compactHashCheck: true,
    compactHashCheckTimeMs: 1000,
  })
  await restartWith(bad, changeValue)
  expect(await readAlarmsAfter(3000)).toEqual([])
  await sim.kill(bad)
  await compact(leader, 3)
  expect(await readAlarmsAfter(3000)).toEqual([])
  await sim.boot(bad)
  expect(await readAlarmsAfter(5000)).toEqual([badId])
})

describe('the initial check', () => {
  test('refuses to start a corrupt member, and releases its directory', async () => {
    const { leader, bad, badId } = await start(3, { initialCorruptCheck: true })
    await expect(restartWith(bad, changeValue)).rejects.toThrow(
      `${badId.toString(16)} found data inconsistency with peers`,
    )
    await sim.put(leader, 'd', 'value')
    await expect(sim.boot(bad)).rejects.toThrow('This member is corrupt')
  })

  test('starts a member that has missed a compaction', async () => {
    const { leader, other } = await start(3, { initialCorruptCheck: true })
    const { header } = await sim.put(leader, 'a', 'new')
    await sim.run(500)
    await sim.kill(other)
    await compact(leader, header!.revision)
    await sim.boot(other)
    expect(await sim.get(other, 'a')).toBe('new')
  })

  test('starts an intact member beside a corrupt one only if a majority agrees', async () => {
    const { leader, bad, other } = await start(3, {})
    await restartWith(bad, changeValue)
    Object.assign(other.options, { initialCorruptCheck: true })
    await restartWith(other, () => [])
    await sim.kill(leader)
    await expect(restartWith(other, () => [])).rejects.toThrow('No majority')
  })
})

describe('no alarm is raised', () => {
  const options = {
    corruptCheckTimeMs: 50,
    compactHashCheck: true,
    compactHashCheckTimeMs: 70,
    initialCorruptCheck: true,
  }

  test('for a member that lacks the peer call', async () => {
    const { leader, other } = await start(3, options)
    await other.close()
    const routes = createPeerService(other.member!.peerTarget).filter(
      ({ method }) => method.path !== Peer.hash.path,
    )
    await sim.network
      .createView(other.name)
      .listen({ url: other.peerUrl, requestBytesMax: 1e6 }, routes)
    await compact(leader, 3)
    expect(await readAlarmsAfter(1000)).toEqual([])
  })

  test('for members that lag, restart, compact, defragment and install snapshots', async () => {
    await start(3, { ...options, snapshotCount: 10, snapshotCatchupEntries: 5 })
    const random = new SeededRandom(1)
    for (let round = 0; round < 12; round++) {
      const absent = sim.machines[round % 3]!
      const others = sim.machines.filter((machine) => machine !== absent)
      if (round % 2 === 0) await sim.kill(absent, true)
      else
        sim.network.isolate(
          absent.name,
          others.map(({ name }) => name),
        )
      const leader = await sim.leader(others)
      for (let i = 0; i < 30; i++) {
        if (i === 20) sim.network.heal()
        if (i === 20 && absent.member === undefined) await sim.boot(absent)
        const { header } = await sim.put(leader, `k${i % 7}`, `${round}`)
        if (random.next() < 0.1) await compact(leader, header!.revision - 1)
        sim
          .client(absent)
          .call(Maintenance.defragment, {})
          .catch(() => {})
        await sim.run(random.next() * 30)
      }
      expect((await sim.fingerprints()).size).toBe(1)
    }
    expect(await readAlarmsAfter(1000)).toEqual([])
  })
})

test('Hash is the same on members with the same data, and covers leases too', async () => {
  const { leader, bad } = await start(3, {})
  const hash = async (machine: MemberMachine) =>
    (await sim.runUntilSettled(sim.client(machine).call(Maintenance.hash, {}))).hash
  const before = await hash(leader)
  expect(await readAlarmsAfter(0)).toEqual([])
  expect([await hash(leader), await hash(bad)]).toEqual([before, before])
  await restartWith(bad, changeValue)
  expect(await hash(bad)).not.toBe(before)
  await sim.runUntilSettled(sim.client(leader).call(Lease.leaseGrant, { TTL: 100 }))
  expect(await hash(leader)).not.toBe(before)
})
