/** `Maintenance.Snapshot` with slow clients, and clusters that start from a backup. */

import { afterEach, describe, expect, jest, test } from '@jest/globals'
import { etcdErrors } from '../../client/wire/etcd-errors.js'
import type { SnapshotResponse } from '../../client/wire/generated/rpc.js'
import { KV, Lease, Maintenance } from '../../client/wire/methods.js'
import { BACKUPS_MAX } from '../../server/api/snapshot.js'
import { BACKUP_STALL_MS_MAX } from '../../server/backup/backup-stream.js'
import { AuthCluster, toMetadata } from '../support/auth/auth-cluster.js'
import {
  ClusterSimulation,
  type MemberMachine,
} from '../support/simulated-cluster/cluster-simulation.js'
import { describeData, RestoreBed } from '../support/state/backup-bed.js'
import { addMember, SETTLED_MS } from './change-members.js'

let sim: ClusterSimulation
afterEach(() => sim.stop())

/** Starts a download that reads nothing until `finish` is called. */
function startDownload(machine: MemberMachine, token?: string) {
  const stream = sim.client(machine).stream(Maintenance.snapshot, { metadata: toMetadata(token) })
  const messages: SnapshotResponse[] = []
  stream.pause()
  const closed = new Promise((close) =>
    stream.receive({ message: (one) => messages.push(one), close }),
  )
  stream.send({})
  stream.end()
  const finish = async (): Promise<Buffer> => {
    stream.resume()
    const error = await sim.runUntilSettled(closed)
    if (error) throw error
    return Buffer.concat(messages.map(({ blob }) => blob))
  }
  return { stream, messages, finish }
}

describe('the stream', () => {
  async function startFilled(): Promise<MemberMachine> {
    sim = await ClusterSimulation.start(1)
    const machine = await sim.leader()
    for (let i = 0; i < 20; i++) await sim.put(machine, `k${i}`, 'x'.repeat(300_000))
    return machine
  }

  test('has the state of its start, despite later writes, compaction and defragmentation', async () => {
    const machine = await startFilled()
    const expected = await sim.runUntilSettled(describeData(machine.member!.machine))
    const download = startDownload(machine)
    await sim.run(200)
    const { revision } = (await sim.put(machine, 'k19', 'later')).header!
    await sim.runUntilSettled(sim.client(machine).call(KV.compact, { revision, physical: true }))
    await sim.runUntilSettled(sim.client(machine).call(Maintenance.defragment, {}))
    const file = await download.finish()
    const bed = new RestoreBed()
    await bed.restore(file)
    expect(await bed.withMachine(describeData)).toBe(expected)

    expect(download.messages.pop()!.blob).toHaveLength(32)
    let left = file.length - 32
    for (const { blob, remainingBytes } of download.messages) {
      left -= blob.length
      expect(remainingBytes).toBe(left)
    }
  })

  test('is limited in number, and releases the database if its client leaves or stalls', async () => {
    const machine = await startFilled()
    const opened = jest.spyOn(machine.member!, 'openDatabaseView')
    const [leaving, stalled] = Array.from({ length: BACKUPS_MAX }, () => startDownload(machine))
    await sim.run(200)
    await expect(startDownload(machine).finish()).rejects.toThrow(/too many requests/)
    leaving!.stream.fail(etcdErrors.stopped.error())
    await sim.run(200)
    await startDownload(machine).finish()
    await sim.run(BACKUP_STALL_MS_MAX)
    await expect(stalled!.finish()).rejects.toThrow(/has not read from the snapshot for 60 s/)
    expect(opened).toHaveBeenCalledTimes(BACKUPS_MAX + 1)
    for (const result of opened.mock.results.filter((one) => one.type === 'return'))
      await expect(result.value.then((view) => view.get('meta', 'applied'))).rejects.toThrow(
        /closed/,
      )
  })

  test('fails if the member stops', async () => {
    const machine = await startFilled()
    const download = startDownload(machine)
    await sim.run(200)
    await sim.runUntilSettled(machine.member!.stop())
    await expect(download.finish()).rejects.toThrow(/server stopped/)
  })

  test('needs the role root', async () => {
    const cluster = await AuthCluster.start(1)
    sim = cluster.sim
    await cluster.addUser('reader', ['read', '\0', '\0'])
    const download = (token?: string) => startDownload(sim.machines[0]!, token).finish()
    await expect(download()).rejects.toThrow(/user name is empty/)
    await expect(download(await cluster.login('reader'))).rejects.toThrow(/permission denied/)
    expect((await download(cluster.rootToken)).includes('reader')).toBe(true)
  })
})

describe('a restored cluster', () => {
  /** Takes two backups, and replaces the cluster with three empty machines. */
  async function takeBackups() {
    sim = await ClusterSimulation.start(1)
    const machine = await sim.leader()
    const { ID } = await sim.runUntilSettled(sim.client(machine).call(Lease.leaseGrant, { TTL: 5 }))
    await sim.put(machine, 'leased', 'v', ID)
    const older = await startDownload(machine).finish()
    await sim.put(machine, 'k', 'v')
    const newer = await startDownload(machine).finish()
    await sim.stop()
    sim = new ClusterSimulation(3)
    return { older, newer }
  }

  async function bootFrom(backups: readonly (Buffer | undefined)[]): Promise<void> {
    for (const [i, machine] of sim.machines.entries()) {
      const { disk, databases, name, options } = machine
      if (backups[i])
        await new RestoreBed(disk, databases, { ...options, name }).restore(backups[i])
      await sim.boot(machine)
    }
  }

  test('expires the old leases, and gives all data to a member that is added later', async () => {
    const { newer } = await takeBackups()
    await bootFrom([newer, newer, newer])
    const leader = await sim.leader()
    expect(await sim.get(leader, 'leased')).toBe('v')
    await sim.run(SETTLED_MS)
    const added = await addMember(sim, leader)
    expect(await sim.get(added, 'k')).toBe('v')
    expect(await sim.get(added, 'leased')).toBeUndefined()
    expect(await sim.get(added, 'leased', { revision: 2 })).toBe('v')
    expect((await sim.fingerprints()).size).toBe(1)
  })

  test('does not form from members with different backups, or with none', async () => {
    const { older, newer } = await takeBackups()
    await bootFrom([older, newer, undefined])
    await sim.run(10_000)
    expect(sim.machines.map(({ member }) => member!.raft.leader)).toEqual([0n, 0n, 0n])
  })
})
