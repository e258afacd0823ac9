/** A member releases its resources, however it stops. */

import { afterEach, describe, expect, test } from '@jest/globals'
import { MessageType } from '../../client/wire/generated/raft.js'
import { Peer } from '../../client/wire/methods.js'
import type { RpcError } from '../../client/wire/status.js'
import { SnapshotEncoder } from '../../server/storage/snapshot-format.js'
import {
  ClusterSimulation,
  type MemberMachine,
} from '../support/simulated-cluster/cluster-simulation.js'

const SNAPSHOTS = '/data/member/snapshots'
const NAME = '00000000000000ff-0000000000000001.snap'

let sim: ClusterSimulation

afterEach(async () => {
  await sim.stop()
})

/** Shuts the member down. After a fatal error, waits until the member has shut itself down. */
async function stop(machine: MemberMachine): Promise<void> {
  await sim.runUntilSettled(machine.member!.stop())
  machine.member = undefined
  await machine.close()
  sim.network.breakConnections(machine.name)
}

const snapshotFiles = (machine: MemberMachine) => machine.disk.mount().list(SNAPSHOTS)

describe('a member with a fatal error', () => {
  test('releases its data, so that the same process can start it again', async () => {
    sim = await ClusterSimulation.start(1)
    const [machine] = sim.machines
    await sim.put(machine!, 'k', 'before')
    machine!.disk.faults = (call) => (call.operation === 'sync' ? 'EIO' : undefined)
    await expect(sim.put(machine!, 'k', 'after')).rejects.toThrow()
    machine!.disk.faults = () => undefined
    await stop(machine!)
    expect(machine!.disk.locks.size).toBe(0)
    await sim.boot(machine!)
    await sim.leader()
    expect(await sim.get(machine!, 'k')).toMatch(/before|after/)
  })

  test('stops communicating with its peers after an invalid message from one of them', async () => {
    sim = await ClusterSimulation.start(3)
    const leader = await sim.leader()
    const [victim, other] = sim.machines.filter((machine) => machine !== leader)
    const { id, raft, clusterId } = victim!.member!
    const message = {
      type: MessageType.HEARTBEAT,
      to: id,
      from: leader.member!.id,
      term: raft.term,
      commit: raft.commit + 1_000_000,
    }
    const stream = sim.network.createView('client').connect(victim!.peerUrl).stream(Peer.exchange)
    stream.receive({ message: () => {}, close: () => {} })
    stream.send({ clusterId, from: leader.member!.id, messages: [message] })
    await sim.run(3000)
    expect([leader.failure, other!.failure]).toEqual([undefined, undefined])
    expect(await sim.put(leader, 'k', 'v')).toBeDefined()
  })
})

describe('a failed start', () => {
  test('leaves nothing open, so that the next start succeeds', async () => {
    sim = new ClusterSimulation(1)
    const [machine] = sim.machines
    machine!.disk.faults = ({ operation, path }) =>
      operation === 'create' && path.includes('/log/') ? 'EIO' : undefined
    await expect(sim.boot(machine!)).rejects.toThrow(/EIO/)
    machine!.disk.faults = () => undefined
    await sim.boot(machine!)
    await sim.leader()
  })
})

describe('incomplete snapshots', () => {
  test('are deleted at the next start', async () => {
    sim = await ClusterSimulation.start(1)
    const [machine] = sim.machines
    await sim.kill(machine!)
    for (const name of [NAME, `${NAME}.0.part`])
      await (await machine!.disk.mount().open(`${SNAPSHOTS}/${name}`, 'create')).close()
    await sim.boot(machine!)
    await sim.leader()
    expect(await snapshotFiles(machine!)).toEqual([])
  })

  test('are deleted when the member stops during a transfer', async () => {
    sim = await ClusterSimulation.start(1)
    const [machine] = sim.machines
    const { clusterId, id, raft } = machine!.member!
    const confState = machine!.member!.machine.confState
    const snapshot = { index: 1000, term: raft.term, confState }
    const message = { type: MessageType.SNAPSHOT, to: id, from: 7n, term: raft.term, snapshot }
    const stream = sim.network
      .createView('client')
      .connect(machine!.peerUrl)
      .stream(Peer.sendSnapshot)
    let error: RpcError | undefined
    stream.receive({
      message: () => {},
      close: (reason) => {
        error = reason
      },
    })
    stream.send({ header: { clusterId, from: 7n, message } })
    stream.send({ data: new SnapshotEncoder().encodeMetadata(snapshot) })
    await sim.run(10)
    expect(await snapshotFiles(machine!)).toHaveLength(1)
    await sim.runUntilSettled(machine!.member!.stop())
    expect(await snapshotFiles(machine!)).toEqual([])
    stream.send({ header: { clusterId, from: 7n, message } })
    await sim.run(10)
    expect(error).toBeDefined()
    const late = sim.network
      .createView('client')
      .connect(machine!.peerUrl)
      .stream(Peer.sendSnapshot)
    const rejected = new Promise<RpcError | undefined>((close) =>
      late.receive({ message: () => {}, close }),
    )
    late.send({ header: { clusterId, from: 7n, message } })
    late.send({ data: new SnapshotEncoder().encodeMetadata(snapshot) })
    expect((await sim.runUntilSettled(rejected))?.details).toMatch(/stopped/)
    expect(await snapshotFiles(machine!)).toEqual([])
  })
})

describe('a shutdown', () => {
  test('can be requested twice', async () => {
    sim = await ClusterSimulation.start(3)
    const leader = await sim.leader()
    const { member } = leader
    const first = member!.stop()
    const second = member!.stop()
    await sim.runUntilSettled(second)
    expect(leader.disk.locks.size).toBe(0)
    await sim.runUntilSettled(first)
    leader.member = undefined
    await leader.close()
    await sim.boot(leader)
  })

  test('releases the lock even if the last commit fails', async () => {
    sim = new ClusterSimulation(1)
    const [machine] = sim.machines
    const { databases } = machine!
    const open = databases.open.bind(databases)
    let broken = false
    databases.open = async (path, tables) => {
      const database = await open(path, tables)
      const write = database.write.bind(database)
      database.write = (batch) =>
        broken ? Promise.reject(new Error('the disk is gone')) : write(batch)
      return database
    }
    await sim.boot(machine!)
    await sim.leader()
    await sim.put(machine!, 'k', 'v')
    broken = true
    await expect(sim.runUntilSettled(machine!.member!.stop())).rejects.toThrow(/could not commit/)
    expect(machine!.disk.locks.size).toBe(0)
    machine!.member = undefined
  })

  test('waits until a snapshot has been installed, and loses no data', async () => {
    sim = await ClusterSimulation.start(3, { snapshotCount: 50, snapshotCatchupEntries: 10 })
    const leader = await sim.leader()
    const lagging = sim.machines.find((machine) => machine !== leader)!
    await sim.kill(lagging)
    for (let i = 0; i < 120; i++) await sim.put(leader, `k${i % 7}`, `v${i}`)
    await sim.run(1000)
    let entered = false
    let openGate: () => void = () => {}
    const gate = new Promise<void>((resolve) => {
      openGate = resolve
    })
    const { databases } = lagging
    const replace = databases.replace.bind(databases)
    databases.replace = async (from, to) => {
      entered = true
      await gate
      return replace(from, to)
    }
    await sim.boot(lagging)
    await sim.until('the installation', () => entered)
    let stopped = false
    const stopping = lagging.member!.stop().then(() => {
      stopped = true
    })
    await sim.run(500)
    expect([stopped, lagging.disk.locks.size]).toEqual([false, 1])
    openGate()
    await sim.runUntilSettled(stopping)
    expect(lagging.failure).toBeUndefined()
    lagging.member = undefined
    await lagging.close()
    sim.network.breakConnections(lagging.name)
    await sim.boot(lagging)
    await sim.until(
      'the member to catch up',
      () => lagging.member!.machine.appliedIndex >= leader.member!.machine.appliedIndex,
    )
    expect((await sim.fingerprints()).size).toBe(1)
  })
})
