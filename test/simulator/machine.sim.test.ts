/** Tests for simulated machines whose members are killed, paused, lose power, fail and restart. */

import { afterEach, describe, expect, test } from '@jest/globals'
import { Simulation } from './simulation.js'

let simulation: Simulation

afterEach(() => simulation.stop())

async function put(count: number, prefix = 'k'): Promise<void> {
  const client = simulation.process(`writer of ${prefix}`).connect()
  for (let i = 0; i < count; i++)
    await simulation.runUntilSettled(client.kv.put(`${prefix}${i}`, `${i}`))
}

async function count(prefix = 'k'): Promise<number> {
  const process = simulation.process(`reader ${simulation.processes.length}`)
  return simulation.runUntilSettled(process.connect().kv.count(prefix))
}

test('acknowledged writes survive a power failure on a majority of the machines', async () => {
  simulation = await Simulation.start({ seed: 4 })
  await put(50)
  await Promise.all([simulation.machines[0]!.powerLoss(), simulation.machines[1]!.powerLoss()])
  await simulation.run(1_000)
  await simulation.runUntilSettled(
    Promise.all([simulation.machines[0]!.boot(), simulation.machines[1]!.boot()]),
  )
  expect(simulation.machines.map(({ failure }) => failure)).toEqual([
    undefined,
    undefined,
    undefined,
  ])
  expect(await count()).toBe(50)
})

test('a power failure drops unsynced writes, but a kill does not', async () => {
  simulation = new Simulation({ seed: 1, members: 1, memberOptions: {}, tuning: {} })
  const machine = simulation.machines[0]!
  const disk = machine.disk.mount()
  await simulation.runUntilSettled(disk.makeDirectory('/d'))
  await simulation.runUntilSettled(disk.syncDirectory('/'))
  for (let i = 0; i < 20; i++) {
    const file = await simulation.runUntilSettled(disk.open(`/d/${i}`, 'create'))
    await simulation.runUntilSettled(file.writeAt(0, [new Uint8Array(10)]))
  }
  const files = async () =>
    (await simulation.runUntilSettled(machine.disk.mount().list('/d'))).length
  await machine.kill()
  expect(await files()).toBe(20)
  await machine.powerLoss()
  expect(await files()).toBeLessThan(20)
})

test('after a power failure, the backend may lag behind the log, but catches up', async () => {
  simulation = await Simulation.start({ seed: 6 })
  const machine = simulation.machines.find((one) => one !== simulation.leader)!
  machine.device.syncMsMean = 20
  await put(30)
  await machine.powerLoss()
  await simulation.runUntilSettled(machine.boot())
  const behind = machine.member!.machine.appliedIndex
  await simulation.until(
    'equal applied indexes',
    () => new Set(simulation.machines.map(({ member }) => member?.machine.appliedIndex)).size === 1,
  )
  expect(machine.member!.machine.appliedIndex).toBeGreaterThan(behind)
  const prints = await simulation.runUntilSettled(
    Promise.all(simulation.machines.map(({ member }) => member!.machine.fingerprint())),
  )
  expect(new Set(prints).size).toBe(1)
})

test('a paused leader is replaced, and serves no stale read after it resumes', async () => {
  simulation = await Simulation.start()
  const old = simulation.leader!
  const at = simulation.process('at the old one').connect([old.clientUrl], { timeoutMs: 60_000 })
  await simulation.runUntilSettled(at.kv.put('a', 'old'))
  old.pause()
  const stale = at.kv.get('a')
  await simulation.run(10_000)
  const now = simulation.machines.find((one) => one !== old && one.member?.isLeader)!
  await simulation.runUntilSettled(
    simulation.process('c').connect([now.clientUrl]).kv.put('a', 'new'),
  )
  old.resume()
  expect((await simulation.runUntilSettled(stale))?.text()).toBe('new')
  expect(old.member!.isLeader).toBe(false)
})

describe('a member with a fatal error', () => {
  test('reports its reason, closes its connections, and can be restarted', async () => {
    simulation = await Simulation.start()
    const machine = simulation.leader!
    const client = simulation.process('c').connect([machine.clientUrl])
    await simulation.runUntilSettled(client.kv.put('a', '1'))
    machine.disk.faults = ({ operation }) => (operation === 'sync' ? 'EIO' : undefined)
    const failed = await simulation.runUntilSettled(client.kv.put('a', '2').catch((error) => error))
    expect(failed).toMatchObject({ outcomeUnknown: true })
    expect(machine.failure?.message).toMatch(/EIO|sync/)
    expect([machine.isUp, machine.member]).toEqual([false, undefined])
    expect(simulation.log.lines.some((line) => line.includes(`${machine.name} exits: `))).toBe(true)
    machine.disk.faults = () => undefined
    await simulation.runUntilSettled(machine.boot())
    expect([machine.isUp, machine.failure]).toEqual([true, undefined])
  })

  test('shuts down after a failed backend commit and loses nothing', async () => {
    simulation = await Simulation.start()
    await put(10)
    const machine = simulation.leader!
    machine.commitFaults = () => 'ENOSPC'
    await put(1, 'later')
    await simulation.until('the member to exit', () => !machine.isUp)
    expect(machine.failure?.message).toMatch(/ENOSPC/)
    machine.commitFaults = () => undefined
    await simulation.runUntilSettled(machine.boot())
    expect([await count(), await count('later')]).toEqual([10, 1])
  })

  test('never hangs while booting, whichever disk call fails', async () => {
    simulation = await Simulation.start()
    await put(5)
    const machine = simulation.machines[2]!
    let failures = 0
    for (let nth = 1; nth <= 40; nth++) {
      await machine.kill()
      const first = machine.disk.calls
      machine.disk.faults = ({ number }) => (number === first + nth ? 'EIO' : undefined)
      await simulation.runUntilSettled(machine.boot(), 20_000)
      expect(machine.isUp).toBe(machine.failure === undefined)
      if (machine.failure !== undefined) failures++
    }
    machine.disk.faults = () => undefined
    if (!machine.isUp) await simulation.runUntilSettled(machine.boot())
    expect(failures).toBeGreaterThan(5)
    expect(await count()).toBe(5)
  })
})

describe('a boot', () => {
  test('resolves when the process is killed in the meantime, and leaves nothing running', async () => {
    simulation = await Simulation.start()
    const machine = simulation.machines[1]!
    for (let ms = 0; ms < 6; ms += 0.5) {
      await machine.kill()
      await simulation.run(5_000)
      const timers = simulation.clock.timerCount
      const booting = machine.boot()
      await simulation.run(ms)
      await machine.kill()
      await simulation.runUntilSettled(booting, 100)
      await simulation.run(5_000)
      expect(machine.isUp).toBe(false)
      expect(Math.abs(simulation.clock.timerCount - timers)).toBeLessThan(5)
    }
    await simulation.runUntilSettled(machine.boot())
    expect(machine.member).toBeDefined()
  })

  test('fails on a machine that is not a member', async () => {
    simulation = await Simulation.start()
    const machine = simulation.addMachine()
    await simulation.runUntilSettled(machine.boot())
    expect(machine.failure?.message).toMatch(/no member with peer URLs/)
  })

  test('fails after a timeout if the cluster cannot be reached', async () => {
    simulation = await Simulation.start()
    const machine = simulation.addMachine()
    simulation.network.isolate(machine.name)
    await simulation.runUntilSettled(machine.boot(), 60_000)
    expect(machine.failure?.message).toMatch(/could be reached/)
  })
})

test('an added machine joins, and a machine with a replaced disk rejoins as a new member', async () => {
  simulation = await Simulation.start({ seed: 3 })
  await put(20)
  const client = simulation.process('operator').connect()
  const fourth = simulation.addMachine()
  // Membership changes are rejected until the members have been connected for a while.
  await simulation.run(6_000)
  await simulation.runUntilSettled(client.cluster.add([fourth.peerUrl]))
  await simulation.runUntilSettled(fourth.boot())
  await simulation.run(6_000)
  const replaced = simulation.machines.find((machine) => machine !== simulation.leader)!
  const { id } = replaced.member!
  await replaced.kill()
  replaced.wipe()
  await simulation.runUntilSettled(client.cluster.remove(id))
  await simulation.runUntilSettled(client.cluster.add([replaced.peerUrl]))
  const others = simulation.machines.filter((machine) => machine !== replaced)
  const urls = [...others, replaced].map(({ name, peerUrl }) => [name, [peerUrl]])
  await simulation.runUntilSettled(replaced.boot({ initialCluster: Object.fromEntries(urls) }))
  expect(simulation.machines.map(({ failure }) => failure)).toEqual(Array(4).fill(undefined))
  expect(replaced.member!.id).not.toBe(id)
  for (const machine of [fourth, replaced])
    await simulation.until('all keys', () => machine.member!.machine.store.revision >= 21)
})

test('a leader that shuts down gracefully transfers its leadership, and no data is lost', async () => {
  simulation = await Simulation.start()
  const leader = simulation.leader!
  await put(10)
  await simulation.runUntilSettled(leader.stop())
  expect([leader.isUp, leader.failure]).toEqual([false, undefined])
  await simulation.until('a leader', () => simulation.leader !== undefined, 500)
  await simulation.runUntilSettled(leader.boot())
  expect(await count()).toBe(10)
})

test('a cluster works with drifting and stuttering clocks', async () => {
  simulation = await Simulation.start({ seed: 2 })
  for (const [i, { clock }] of simulation.machines.entries()) {
    clock.rate = 0.97 + i * 0.03
    clock.stutter = { chance: 0.05, aheadMsMax: 15 }
  }
  await put(30)
  simulation.machines[0]!.clock.stepWall(-3_600_000)
  simulation.machines[1]!.clock.stepWall(86_400_000)
  await put(30, 'later')
  expect([await count(), await count('later')]).toEqual([30, 30])
})
