/** A restore gives the same state as a replay of the log, or no state that a member accepts. */

import { describe, expect, test } from '@jest/globals'
import { withCommitFaults } from '../../test/simulator/fault-databases.js'
import { sampleCases } from '../../test/support/depth.js'
import { FaultDisk } from '../../test/support/disk/fault-disk.js'
import { SeededRandom } from '../../test/support/random.js'
import {
  createRandomState,
  describeData,
  generateCommands,
  RestoreBed,
  takeBackup,
} from '../../test/support/state/backup-bed.js'
import { MachineBed } from '../../test/support/state/machine-bed.js'
import { MemoryDatabases } from '../host/database/memory.js'
import { encodeTombstone } from '../mvcc/kv-record.js'
import { tombstoneKey } from '../mvcc/revision.js'
import { idKey } from '../state/id-key.js'
import { listNames } from '../storage/data-directory.js'

const sample = await createRandomState(1, 100)
const backup = await takeBackup(sample.backend)
const data = await describeData(sample.machine)

test('a restore followed by the rest of the log equals a replay of the whole log', async () => {
  let revisions = 0
  for (let seed = 1; seed <= 60; seed++) {
    const random = new SeededRandom(seed)
    const commands = generateCommands(seed, 120)
    const replayed = await MachineBed.founded(1)
    for (const command of commands.splice(0, random.int(commands.length))) {
      replayed.apply(command)
      if (random.chance(0.1)) await replayed.machine.store.compactionDone
    }
    const view = await replayed.backend.snapshot()
    const atBackup = await describeData(replayed.machine)
    const later = replayed.entries.length
    for (const command of commands) replayed.apply(command)

    const bed = new RestoreBed()
    revisions += (await bed.restore(await takeBackup(view))).revision
    await bed.withMachine(async (machine) => {
      expect([seed, await describeData(machine)]).toEqual([seed, atBackup])
      for (const entry of replayed.entries.slice(later))
        machine.apply({ ...entry, index: machine.appliedIndex + 1 })
      expect([seed, await describeData(machine)]).toEqual([
        seed,
        await describeData(replayed.machine),
      ])
    })
  }
  expect(revisions).toBeGreaterThan(1000)
})

test('a backup leaves out a transaction that has only been committed in part', async () => {
  const source = await sample.copy()
  source.backend.put('kv', tombstoneKey(source.machine.store.revision + 1, 0), encodeTombstone('a'))
  expect((await takeBackup(source.backend)).equals(backup)).toBe(true)
})

test('a key whose lease is missing is kept without a lease', async () => {
  const source = await MachineBed.founded(1)
  source.ok({ leaseGrant: { ID: 7n, TTL: 60 } })
  source.ok({ put: { key: Buffer.from('k'), lease: 7n } })
  source.backend.delete('lease', idKey(7n))
  const bed = new RestoreBed()
  expect(await bed.restore(await takeBackup(source.backend))).toMatchObject({ detachedKeys: 1 })
  expect(await bed.withMachine(({ store }) => store.get('k')?.lease)).toBe(0n)
})

test('a restored member that has lost its log does not start without data', async () => {
  const bed = new RestoreBed()
  await bed.restore(backup)
  const disk = bed.disk.mount()
  for (const name of await disk.list('/data/member/log'))
    await disk.remove(`/data/member/log/${name}`)
  await expect(bed.withMachine(describeData)).rejects.toThrow(/holds no log/)
})

describe('an unfinished restore is refused by a member, and can be repeated', () => {
  /** Checks what a restore has left behind, and returns which of the valid outcomes it is. */
  async function recover(bed: RestoreBed): Promise<string> {
    const isEmpty = (await listNames(bed.disk.mount(), '/data/member')).length === 0
    const found = isEmpty ? 'empty' : await bed.withMachine(describeData).catch(String)
    if (found === data) return 'complete'
    if (!isEmpty) expect(found).toMatch(/holds an unfinished restore/)
    await bed.restore(backup)
    expect(await bed.withMachine(describeData)).toBe(data)
    return isEmpty ? 'empty' : 'refused'
  }

  test.each(sampleCases(['kill', 'crash'] as const, 1))(
    'after a %s at any disk call',
    async (end) => {
      const outcomes = new Set<string>()
      for (let seed = 0, isFinished = false; !isFinished; seed++) {
        const [disk, databases] = [new FaultDisk({ seed }), new MemoryDatabases()]
        const bed = new RestoreBed(disk, databases)
        let pointsLeft = end === 'kill' ? seed : Math.floor(seed / 3)
        disk.onPoint = () => pointsLeft-- === 0 && disk[end]()
        isFinished = (await Promise.race([disk.ended, bed.restore(backup)])) !== undefined
        disk.onPoint = undefined
        disk[end]()
        databases.crash()
        const outcome = await recover(bed)
        if (isFinished) expect(outcome).toBe('complete')
        outcomes.add(outcome)
      }
      expect([...outcomes]).toEqual(['empty', 'refused', 'complete'])
    },
  )

  test.each([1, 2, 3])('if the disk is full at commit %i', async (failing) => {
    const bed = new RestoreBed()
    let commits = 0
    bed.databases = withCommitFaults(bed.databases, () =>
      ++commits === failing ? 'ENOSPC' : undefined,
    )
    await expect(bed.restore(backup)).rejects.toMatchObject({ code: 'ENOSPC' })
    expect(await recover(bed)).toBe('refused')
  })

  test('if the disk has no room for the log', async () => {
    const bed = new RestoreBed(new FaultDisk({ capacityBytes: backup.length + 10 }))
    await expect(bed.restore(backup)).rejects.toMatchObject({ code: 'ENOSPC' })
    bed.disk.capacityBytes = Number.POSITIVE_INFINITY
    expect(await recover(bed)).toBe('refused')
  })
})

test('a second restore does not disturb one that is running', async () => {
  const bed = new RestoreBed()
  await bed.restore(backup, {
    async source(path) {
      await expect(bed.restore(backup)).rejects.toMatchObject({ code: 'ELOCKED' })
      await bed.disk.mount().rename('/backup.db', path)
    },
  })
  expect(await bed.withMachine(describeData)).toBe(data)
})
