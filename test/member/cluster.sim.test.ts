/**
 * Elections, crashes, restarts and network partitions in a cluster, and their effects on clients.
 */

import { afterEach, describe, expect, test } from '@jest/globals'
import { etcdErrors } from '../../client/wire/etcd-errors.js'
import { KV, Lease } from '../../client/wire/methods.js'
import { ClusterSimulation } from '../support/simulated-cluster/cluster-simulation.js'

let sim: ClusterSimulation

afterEach(async () => {
  await sim.stop()
})

describe('a single member', () => {
  test('keeps acknowledged writes across a restart', async () => {
    sim = await ClusterSimulation.start(1)
    const [machine] = sim.machines
    const { header } = await sim.put(machine!, 'k', 'v')
    expect(header?.revision).toBe(2)
    await sim.kill(machine!, true)
    await sim.boot(machine!)
    await sim.leader()
    expect(await sim.get(machine!, 'k')).toBe('v')
    expect((await sim.put(machine!, 'k', 'w')).header?.revision).toBe(3)
  })

  test('takes its identity from its data, not from its configuration', async () => {
    sim = await ClusterSimulation.start(1)
    const [machine] = sim.machines
    await sim.put(machine!, 'k', 'v')
    const { id, clusterId } = machine!.member!
    await sim.kill(machine!, true)
    for (const initialCluster of [
      { m1: [machine!.peerUrl], m2: ['http://127.0.0.1:9'] },
      { another: ['nonsense'] },
      {},
    ]) {
      Object.assign(machine!, {
        options: { ...machine!.options, initialCluster, initialClusterToken: 'another' },
      })
      await sim.boot(machine!)
      await sim.leader()
      expect(machine!.member).toMatchObject({ id, clusterId })
      expect(await sim.get(machine!, 'k')).toBe('v')
      await sim.kill(machine!, true)
    }
  })

  test('does not create a new cluster if its log is missing but its database exists', async () => {
    sim = await ClusterSimulation.start(1)
    const [machine] = sim.machines
    await sim.put(machine!, 'k', 'v')
    await sim.run(1000)
    await sim.kill(machine!)
    const disk = machine!.disk.mount()
    for (const name of await disk.list('/data/member/log'))
      await disk.remove(`/data/member/log/${name}`)
    await expect(sim.boot(machine!)).rejects.toThrow(/holds no log, but the database next to it/)
    await expect(sim.boot(machine!)).rejects.toThrow(/the log was deleted or moved/)
  })

  test('shuts down after a failed sync and does not acknowledge further writes', async () => {
    sim = await ClusterSimulation.start(1)
    const [machine] = sim.machines
    await sim.put(machine!, 'before', 'x')
    machine!.disk.faults = (call) => (call.operation === 'sync' ? 'EIO' : undefined)
    await expect(sim.put(machine!, 'after', 'x')).rejects.toThrow()
    expect(machine!.failure?.message).toMatch(/EIO|sync/)
    await expect(sim.put(machine!, 'later', 'x')).rejects.toThrow()
    machine!.disk.faults = () => undefined
    await sim.kill(machine!, true)
    await sim.boot(machine!)
    await sim.leader()
    expect(await sim.get(machine!, 'before')).toBe('x')
  })

  test('shuts down when the disk is full, without losing acknowledged writes', async () => {
    sim = await ClusterSimulation.start(1)
    const [machine] = sim.machines
    const acknowledged: string[] = []
    machine!.disk.capacityBytes = machine!.disk.usedBytes + 20_000
    for (let i = 0; machine!.failure === undefined; i++) {
      try {
        await sim.put(machine!, `k${i}`, 'x'.repeat(1000))
        acknowledged.push(`k${i}`)
      } catch {}
    }
    expect(acknowledged.length).toBeGreaterThan(5)
    expect(machine!.failure?.message).toMatch(/ENOSPC|full/i)
    machine!.disk.capacityBytes = Number.POSITIVE_INFINITY
    await sim.kill(machine!, true)
    await sim.boot(machine!)
    await sim.leader()
    for (const key of acknowledged) expect(await sim.get(machine!, key)).toBeDefined()
  })
})

describe('three members', () => {
  test('a write through one member is immediately visible through the others', async () => {
    sim = await ClusterSimulation.start(3)
    for (const [i, writer] of sim.machines.entries()) {
      await sim.put(writer, 'k', `v${i}`)
      for (const reader of sim.machines) expect(await sim.get(reader, 'k')).toBe(`v${i}`)
    }
    expect((await sim.fingerprints()).size).toBe(1)
  })

  test('after the leader has crashed, the other members elect a new one, and the old leader rejoins', async () => {
    sim = await ClusterSimulation.start(3)
    const leader = await sim.leader()
    await sim.put(leader, 'k', 'before')
    await sim.kill(leader, true)
    const others = sim.machines.filter((machine) => machine !== leader)
    const successor = await sim.leader(others)
    expect(await sim.get(successor, 'k')).toBe('before')
    await sim.put(successor, 'k', 'after')
    await sim.boot(leader)
    await sim.until(
      'the old leader to follow',
      () => leader.member!.raft.leader === successor.member!.id,
    )
    expect(await sim.get(leader, 'k')).toBe('after')
    expect((await sim.fingerprints()).size).toBe(1)
  })

  test('acknowledged writes survive a power loss of all members', async () => {
    sim = await ClusterSimulation.start(3)
    const leader = await sim.leader()
    for (let i = 0; i < 30; i++) await sim.put(leader, `k${i}`, 'x')
    for (const machine of sim.machines) await sim.kill(machine, true)
    for (const machine of sim.machines) await sim.boot(machine)
    const now = await sim.leader()
    const { count, header } = await sim.range(now, {
      key: Buffer.from('k'),
      rangeEnd: Buffer.from('l'),
    })
    expect(count).toBe(30)
    expect(header?.revision).toBe(31)
  })

  test('an isolated leader does not serve linearizable reads, and steps down', async () => {
    sim = await ClusterSimulation.start(3)
    const old = await sim.leader()
    const others = sim.machines.filter((machine) => machine !== old)
    await sim.put(old, 'k', 'old')
    sim.network.isolate(
      old.name,
      others.map(({ name }) => name),
    )
    const stale = sim.client(old).call(KV.range, { key: Buffer.from('k') })
    let answer: unknown
    stale.then(
      (value) => {
        answer = value
      },
      () => {},
    )
    const successor = await sim.leader(others)
    await sim.put(successor, 'k', 'new')
    expect(answer).toBeUndefined()
    await sim.until('the old leader to step down', () => !old.member!.isLeader, 3000)
    expect(answer).toBeUndefined()
    expect(await sim.get(old, 'k', { serializable: true })).toBe('old')
    sim.network.heal()
    await sim.until('the response to the read', () => answer !== undefined)
    expect(Buffer.from((answer as { kvs: { value: Uint8Array }[] }).kvs[0]!.value).toString()).toBe(
      'new',
    )
  })

  test('a write without a quorum times out with an explanation', async () => {
    sim = await ClusterSimulation.start(3)
    const leader = await sim.leader()
    const others = sim.machines.filter((machine) => machine !== leader)
    sim.network.isolate(
      leader.name,
      others.map(({ name }) => name),
    )
    await expect(sim.put(leader, 'k', 'v')).rejects.toThrow(
      etcdErrors.timeoutDueToConnectionLost.text,
    )
  })

  test('a request that requires a leader fails at once if there is none', async () => {
    sim = await ClusterSimulation.start(3)
    const leader = await sim.leader()
    const others = sim.machines.filter((machine) => machine !== leader)
    sim.network.isolate(
      leader.name,
      others.map(({ name }) => name),
    )
    await sim.until('the member to step down', () => leader.member!.raft.leader === 0n)
    const call = sim
      .client(leader)
      .call(KV.range, { key: Buffer.from('k') }, { metadata: { hasleader: 'true' } })
    await expect(sim.runUntilSettled(call)).rejects.toThrow(etcdErrors.noLeader.text)
  })

  test('a graceful shutdown transfers the leadership', async () => {
    sim = await ClusterSimulation.start(3)
    const leader = await sim.leader()
    const { term } = leader.member!.raft
    const stopped = leader.member!.stop()
    await sim.runUntilSettled(stopped)
    const others = sim.machines.filter((machine) => machine !== leader)
    leader.member = undefined
    await leader.close()
    const successor = await sim.leader(others)
    expect(successor.member!.raft.term).toBe(term + 1)
  })
})

describe('a lagging member', () => {
  const options = { snapshotCount: 50, snapshotCatchupEntries: 10 }

  async function leaveBehind(writes: number) {
    sim = await ClusterSimulation.start(3, options)
    const leader = await sim.leader()
    const lagging = sim.machines.find((machine) => machine !== leader)!
    await sim.put(leader, 'seen', 'x')
    await sim.kill(lagging)
    for (let i = 0; i < writes; i++) await sim.put(leader, `k${i % 7}`, `v${i}`)
    await sim.run(1000)
    return { leader, lagging }
  }

  test('gets a snapshot and then has the same state', async () => {
    const { leader, lagging } = await leaveBehind(200)
    expect(leader.member!.raft.firstIndex).toBeGreaterThan(50)
    await sim.boot(lagging)
    await sim.until(
      'the member to catch up',
      () => lagging.member!.machine.appliedIndex >= leader.member!.machine.appliedIndex,
    )
    expect((await sim.fingerprints()).size).toBe(1)
    expect(await sim.get(lagging, 'k1')).toBe(await sim.get(leader, 'k1'))
    await sim.put(lagging, 'k1', 'through it')
    await sim.kill(lagging, true)
    await sim.boot(lagging)
    await sim.until(
      'the member to respond',
      () => lagging.member!.machine.appliedIndex >= leader.member!.machine.appliedIndex,
    )
    expect((await sim.fingerprints()).size).toBe(1)
  })

  test.each([
    ['receives', 'write'],
    ['installs', 'read'],
  ])('needs no second snapshot if many writes arrive while it %s the first', async (_, blocked) => {
    const { leader, lagging } = await leaveBehind(200)
    let receivedCount = 0
    let resume: (() => void) | undefined
    lagging.disk.delay = async ({ operation, path }) => {
      if (operation === 'rename' && path.includes('.snap')) receivedCount++
      if (resume === undefined && operation === blocked && path.includes('.snap'))
        await new Promise<void>((resolve) => {
          resume = resolve
        })
    }
    await sim.boot(lagging)
    await sim.until('the snapshot to arrive', () => resume !== undefined)
    for (let i = 0; i < 200; i++) await sim.put(leader, 'k', `w${i}`)
    resume!()
    await sim.until(
      'the member to catch up',
      () => lagging.member!.machine.appliedIndex >= leader.member!.machine.appliedIndex,
    )
    expect(await sim.get(lagging, 'k')).toBe('w199')
    expect(receivedCount).toBe(1)
    await sim.put(leader, 'k', 'last')
    await sim.run(1000)
    const { firstIndex, lastIndex } = leader.member!.raft
    expect(lastIndex - firstIndex).toBeLessThan(options.snapshotCount)
  })

  test('gets log entries if the log still has them', async () => {
    sim = await ClusterSimulation.start(3, { snapshotCount: 50, snapshotCatchupEntries: 5000 })
    const leader = await sim.leader()
    const lagging = sim.machines.find((machine) => machine !== leader)!
    await sim.kill(lagging)
    for (let i = 0; i < 200; i++) await sim.put(leader, `k${i}`, 'x')
    await sim.boot(lagging)
    await sim.until(
      'the member to catch up',
      () => lagging.member!.machine.appliedIndex >= leader.member!.machine.appliedIndex,
    )
    expect((await sim.fingerprints()).size).toBe(1)
  })

  test('recovers from a power loss at any disk call while it installs a snapshot', async () => {
    const { leader, lagging } = await leaveBehind(120)
    const { disk } = lagging
    for (let at = 1; at < 60; at += 4) {
      let calls = 0
      let crashed = false
      disk.onPoint = () => {
        if (!crashed && ++calls === at) {
          crashed = true
          disk.crash()
          lagging.clock?.end()
        }
      }
      await sim.boot(lagging).catch(() => {})
      await sim.run(1500)
      disk.onPoint = () => {}
      if (lagging.member !== undefined) await sim.kill(lagging, true)
      else {
        disk.crash()
        lagging.databases.crash()
      }
    }
    await sim.boot(lagging)
    await sim.until(
      'the member to catch up',
      () => lagging.member!.machine.appliedIndex >= leader.member!.machine.appliedIndex,
    )
    expect((await sim.fingerprints()).size).toBe(1)
  })
})

describe('leases', () => {
  const grant = (machine: (typeof sim.machines)[number], TTL: number) =>
    sim.runUntilSettled(sim.client(machine).call(Lease.leaseGrant, { TTL }))

  test('all keys of an expired lease are deleted in one revision', async () => {
    sim = await ClusterSimulation.start(3)
    const follower = sim.machines.find(({ member }) => !member!.isLeader)!
    const { ID } = await grant(follower, 5)
    await sim.put(follower, 'a', 'x', ID)
    await sim.put(follower, 'b', 'x', ID)
    await sim.run(4000)
    expect(await sim.get(follower, 'a')).toBe('x')
    await sim.run(3000)
    const { kvs, header } = await sim.range(follower, {
      key: Buffer.from('a'),
      rangeEnd: Buffer.from('c'),
    })
    expect(kvs).toEqual([])
    expect(header?.revision).toBe(4)
  })

  test('a TTL shorter than an election is raised to two seconds', async () => {
    sim = await ClusterSimulation.start(1)
    expect((await grant(sim.machines[0]!, 1)).TTL).toBe(2)
  })

  test('keep-alives through a follower renew a lease, which expires once they stop', async () => {
    sim = await ClusterSimulation.start(3)
    const follower = sim.machines.find(({ member }) => !member!.isLeader)!
    const { ID } = await grant(follower, 4)
    for (let i = 0; i < 5; i++) {
      await sim.run(2000)
      expect(await keepAlive(follower, ID)).toBe(4)
    }
    await sim.run(6000)
    expect(await keepAlive(follower, ID)).toBe(0)
  })

  test('a new leader extends a lease by at most its TTL and the time of an election, and never shortens it', async () => {
    sim = await ClusterSimulation.start(3)
    const leader = await sim.leader()
    const { ID } = await grant(leader, 5)
    await sim.put(leader, 'k', 'x', ID)
    await sim.run(3000)
    await sim.kill(leader)
    const successor = await sim.leader(sim.machines.filter((machine) => machine !== leader))
    await sim.run(4000)
    expect(await sim.get(successor, 'k')).toBe('x')
    await sim.run(3500)
    expect(await sim.get(successor, 'k')).toBeUndefined()
  })

  test('a leader that was paused does not renew a lease that its successor has revoked', async () => {
    sim = await ClusterSimulation.start(3)
    const old = await sim.leader()
    const others = sim.machines.filter((machine) => machine !== old)
    const { ID } = await grant(old, 5)
    old.clock!.pause()
    const successor = await sim.leader(others)
    await sim.runUntilSettled(sim.client(successor).call(Lease.leaseRevoke, { ID }))
    const renewal = keepAlive(old, ID)
    old.clock!.resume()
    expect(await renewal).toBe(0)
  })

  /** Returns the TTL in the response to a keep-alive, or 0 if the lease does not exist. */
  async function keepAlive(machine: (typeof sim.machines)[number], ID: bigint): Promise<number> {
    const stream = sim.client(machine).stream(Lease.leaseKeepAlive)
    const answer = new Promise<number>((resolve, reject) => {
      stream.receive({
        message: ({ TTL }) => resolve(TTL),
        close: (error) => reject(error ?? new Error('closed without a response')),
      })
    })
    stream.send({ ID })
    const ttl = await sim.runUntilSettled(answer)
    stream.end()
    return ttl
  }
})
