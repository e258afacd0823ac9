/** Members that save backups by themselves, on disks that fill up, hang, fail and lose power. */

import { afterEach, describe, expect, test } from '@jest/globals'
import { AlarmAction, AlarmType } from '../../client/wire/generated/rpc.js'
import { Maintenance } from '../../client/wire/methods.js'
import { BACKUP_RESERVE_BYTES } from '../../server/backup/backup-folder.js'
import { BACKUP_STALL_MS_MAX } from '../../server/backup/backup-stream.js'
import { resolveConfig } from '../../server/config/config.js'
import { parseUtcStamp } from '../../server/host/log/utc-time.js'
import { writeAll } from '../support/bytes/damage.js'
import {
  ClusterSimulation,
  type MemberMachine,
} from '../support/simulated-cluster/cluster-simulation.js'
import { RestoreBed } from '../support/state/backup-bed.js'

const INTERVAL_MS = 30_000
const OPTIONS = { backupDir: '/backups', backupIntervalMs: INTERVAL_MS, backupCount: 2 }

let sim: ClusterSimulation
afterEach(() => sim?.stop())

const listFiles = ({ disk }: MemberMachine) =>
  [...disk.names.files()].flatMap(([path]) => (path.startsWith('/backups/') ? path : [])).sort()
const listBackups = (machine: MemberMachine) =>
  listFiles(machine).filter((path) => path.endsWith('.db'))
const isBackupCall = ({ path }: { path: string }) => path.startsWith('/backups')

async function waitForBackup(machine: MemberMachine): Promise<string> {
  const before = listBackups(machine)
  const findNew = () => listBackups(machine).find((path) => !before.includes(path))
  await sim.until('a backup', () => findNew() !== undefined, 3 * INTERVAL_MS)
  await sim.run(10)
  return findNew()!
}

/** Starts one member whose newest backup has one key. */
async function startWithBackup(options = {}): Promise<MemberMachine> {
  sim = await ClusterSimulation.start(1, { ...OPTIONS, ...options })
  const machine = await sim.leader()
  await sim.put(machine, 'first', 'x'.repeat(10_000))
  await waitForBackup(machine)
  return machine
}

async function countRestoredKeys(machine: MemberMachine, path: string): Promise<number> {
  const bed = new RestoreBed()
  await bed.restore(machine.disk.contents(path))
  return bed.withMachine(({ store }) => store.keyCount)
}

test('members take turns, and each keeps its newest backups and no other files', async () => {
  sim = await ClusterSimulation.start(3, OPTIONS)
  const [first] = sim.machines as [MemberMachine]
  await sim.until('the first backups', () => sim.machines.every((one) => listBackups(one)[0]))
  const foreign = ['/backups/m1-by-hand.db', '/backups/m11-20000101T000000Z-r1.db']
  for (const path of foreign) await writeAll(first.disk.mount(), path, Buffer.from('mine'))
  for (let i = 0; i < 4; i++) {
    await sim.put(first, `key ${i}`, 'value')
    await sim.run(INTERVAL_MS + 100)
  }
  expect(listFiles(first)).toEqual(expect.arrayContaining(foreign))
  const own = sim.machines.map((one) => listFiles(one).filter((path) => !foreign.includes(path)))
  const times = own.flat().map((path) => parseUtcStamp(path.split('-')[1]!)!)
  const gaps = times.sort().map((atMs, i) => atMs - (times[i - 1] ?? atMs))
  expect(gaps).toEqual([0, 10_000, 10_000, 10_000, 10_000, 10_000])
  for (const [i, machine] of sim.machines.entries())
    expect(await countRestoredKeys(machine, own[i]!.at(-1)!)).toBe(4)
})

test('restarts neither repeat nor skip a backup', async () => {
  const machine = await startWithBackup({ backupCount: 100 })
  const before = listBackups(machine).length
  const endMs = sim.clock.now() + 2.5 * INTERVAL_MS
  while (sim.clock.now() < endMs) {
    await sim.kill(machine)
    await sim.boot(machine)
    await sim.run(4_000)
  }
  expect(listBackups(machine)).toHaveLength(before + 2)
})

test('backups go on after the clock was set back', async () => {
  const machine = await startWithBackup()
  sim.clock.stepWall(-86_400_000)
  await sim.put(machine, 'second', '')
  expect(await countRestoredKeys(machine, await waitForBackup(machine))).toBe(2)
})

test('the backups of a cluster that has lost its data do not replace the earlier ones', async () => {
  const lost = await startWithBackup()
  const path = listBackups(lost).at(-1)!
  await sim.stop()
  sim = new ClusterSimulation(1, OPTIONS)
  const [machine] = sim.machines as [MemberMachine]
  await machine.disk.mount().makeDirectory('/backups')
  await writeAll(machine.disk.mount(), path, lost.disk.contents(path))
  await sim.boot(machine)
  await sim.run(6 * INTERVAL_MS)
  expect(listBackups(machine)).toHaveLength(3)
  expect(await countRestoredKeys(machine, path)).toBe(1)
})

test('a power loss at any step leaves a good backup, and the next start cleans up', async () => {
  let isComplete = false
  for (let step = 1; !isComplete; step++) {
    const machine = await startWithBackup({ backupCount: 1, backupIntervalMs: 5_000 })
    await sim.put(machine, 'second', '')
    let steps = 0
    machine.disk.onPoint = (point) => {
      if (isBackupCall(point) && ++steps === step) void sim.kill(machine, true)
    }
    await sim.run(5_500)
    machine.disk.onPoint = undefined
    isComplete = steps < step
    const keys = listBackups(machine).map((path) => countRestoredKeys(machine, path))
    expect(Math.max(...(await Promise.all(keys)))).toBeGreaterThanOrEqual(1)
    if (!isComplete) await sim.boot(machine)
    await sim.run(11_000)
    expect(listFiles(machine)).toEqual([expect.stringMatching(/-r3\.db$/)])
    if (isComplete) expect(step).toBeGreaterThan(20)
    else await sim.stop()
  }
})

describe('the member keeps serving and keeps its backups, and later resumes them,', () => {
  const failWith = (operation: string, fault: 'ENOSPC' | 'EIO' | 'flip') => {
    return ({ disk }: MemberMachine) => {
      disk.faults = (call) =>
        isBackupCall(call) && call.operation === operation ? fault : undefined
      return () => {
        disk.faults = () => undefined
      }
    }
  }
  const troubles: Record<string, (machine: MemberMachine) => () => void> = {
    'if a write finds the disk full': failWith('write', 'ENOSPC'),
    'if a sync fails': failWith('sync', 'EIO'),
    'if the file cannot be renamed': failWith('rename', 'EIO'),
    'if the file reads back wrong': failWith('read', 'flip'),
    'if a backup would leave too little space for its log': ({ databases }) => {
      Object.assign(databases, { readFreeBytes: async () => BACKUP_RESERVE_BYTES + 10_000 })
      return () => Object.assign(databases, { readFreeBytes: undefined })
    },
  }

  test.each(Object.keys(troubles))('%s', async (name) => {
    const machine = await startWithBackup({ backupCount: 1 })
    const before = listFiles(machine)
    const end = troubles[name]!(machine)
    await sim.run(2 * INTERVAL_MS + 1_000)
    await sim.put(machine, 'second', '')
    expect(listFiles(machine)).toEqual(before)
    end()
    expect(await countRestoredKeys(machine, await waitForBackup(machine))).toBe(2)
  })

  test('if the disk hangs, during which the database can reuse its pages', async () => {
    const machine = await startWithBackup()
    const member = machine.member!
    let openViews = 0
    const openView = member.openDatabaseView.bind(member)
    member.openDatabaseView = async () => {
      const view = await openView()
      openViews = 1
      return { ...view, close: () => (openViews = 0) }
    }
    let resume = () => {}
    const hanging = new Promise<void>((resolve) => (resume = resolve))
    machine.disk.delay = async (call) =>
      isBackupCall(call) && call.operation === 'write' ? hanging : undefined
    await sim.until('the next attempt', () => openViews === 1)
    await sim.run(BACKUP_STALL_MS_MAX + 1_000)
    expect(openViews).toBe(0)
    await sim.put(machine, 'second', '')
    resume()
    await sim.run(INTERVAL_MS + 1_000)
    expect(await countRestoredKeys(machine, listBackups(machine).at(-1)!)).toBe(2)
  })
})

describe('on a volume that is too small for all backups, a member', () => {
  /** Starts with three backups, on a volume with room for `count`. */
  async function startWithRoomFor(count: number): Promise<MemberMachine> {
    const machine = await startWithBackup({ backupCount: 24 })
    while (listBackups(machine).length < 3) await waitForBackup(machine)
    const listSizes = () => listFiles(machine).map((path) => machine.disk.contents(path).length)
    const bytes = BACKUP_RESERVE_BYTES + count * listSizes().at(-1)!
    const readFreeBytes = async () => listSizes().reduce((free, size) => free - size, bytes)
    Object.assign(machine.databases, { readFreeBytes })
    return machine
  }

  test('deletes only as many of the oldest as it must', async () => {
    const machine = await startWithRoomFor(3.2)
    const saved: string[] = []
    for (let i = 0; i < 4; i++) saved.push(await waitForBackup(machine))
    expect(listFiles(machine)).toEqual(saved.slice(1))
  })

  test('deletes none if only the last one would make enough room', async () => {
    const machine = await startWithRoomFor(1.5)
    const before = listFiles(machine)
    await sim.run(3 * INTERVAL_MS + 1_000)
    expect(listFiles(machine)).toEqual(before)
  })

  test('keeps the last intact one, even if a quota refuses every write', async () => {
    const machine = await startWithRoomFor(100)
    const [, intact, newest] = listBackups(machine)
    await machine.disk.mount().remove(newest!)
    await writeAll(machine.disk.mount(), newest!, Buffer.from('damaged'))
    machine.disk.faults = (call) =>
      isBackupCall(call) && call.operation === 'write' ? 'ENOSPC' : undefined
    await sim.run(5 * INTERVAL_MS + 1_000)
    expect(listFiles(machine)).toEqual([intact])
  })
})

test('a member saves nothing without a majority, or during a CORRUPT alarm', async () => {
  sim = await ClusterSimulation.start(3, OPTIONS)
  const [machine, ...others] = sim.machines as [MemberMachine, ...MemberMachine[]]
  await waitForBackup(machine)
  const before = listFiles(machine)
  const alarm = { action: AlarmAction.ACTIVATE, alarm: AlarmType.CORRUPT, memberID: 1n }
  await sim.runUntilSettled(sim.client(machine).call(Maintenance.alarm, alarm))
  await sim.run(2 * INTERVAL_MS)
  const disarm = { ...alarm, action: AlarmAction.DEACTIVATE }
  await sim.runUntilSettled(sim.client(machine).call(Maintenance.alarm, disarm))
  for (const other of others) await sim.kill(other)
  await sim.run(2 * INTERVAL_MS)
  expect(listFiles(machine)).toEqual(before)
  for (const other of others) await sim.boot(other)
  await waitForBackup(machine)
})

test.each([
  [{ backupIntervalMs: 0 }, /`backupIntervalMs` must be whole seconds above 0, not 0/],
  [{ backupIntervalMs: 1_500 }, /must be whole seconds/],
  [{ backupCount: 0 }, /`backupCount` must be a whole number above 0/],
])('%j is refused', (options, message) => {
  expect(() => resolveConfig(options)).toThrow(message)
})
