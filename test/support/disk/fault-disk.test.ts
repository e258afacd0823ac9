/** Tests that the simulated disk loses data, tears writes and returns errors as configured. */

import { describe, expect, test } from '@jest/globals'
import type { Disk } from '../../../server/host/disk/disk.js'
import { SeededRandom } from '../random.js'
import { createRandomFaults, type DiskFault, type DiskOperation } from './disk-faults.js'
import { FaultDisk } from './fault-disk.js'

const SEEDS = 200

/** Runs many seeds and counts how often each result occurs. */
async function tally(run: (seed: number) => Promise<string>): Promise<Record<string, number>> {
  const counts: Record<string, number> = {}
  for (let seed = 1; seed <= SEEDS; seed++) {
    const outcome = await run(seed)
    counts[outcome] = (counts[outcome] ?? 0) + 1
  }
  return counts
}

/** Creates a file whose content and name are durable. */
async function makeFile(disk: Disk, path: string, content: Uint8Array): Promise<void> {
  const file = await disk.open(path, 'create')
  await file.writeAt(0, [content])
  await file.sync()
  await disk.syncDirectory('/')
  await file.close()
}

/** Returns a function that injects the fault only into the first call to this operation. */
function once(operation: DiskOperation, fault: DiskFault): FaultDisk['faults'] {
  let used = false
  return (call) => {
    if (used || call.operation !== operation) return undefined
    used = true
    return fault
  }
}

const filled = (length: number, value: number) => new Uint8Array(length).fill(value)

describe('a power failure', () => {
  test('keeps, drops or tears an unsynced write, but never splits a sector', async () => {
    const counts = await tally(async (seed) => {
      const sim = new FaultDisk({ seed })
      await makeFile(sim.mount(), '/a', filled(1536, 1))
      const file = await sim.mount().open('/a', 'write')
      await file.writeAt(0, [filled(1536, 2)])
      sim.crash()
      const found = sim.contents('/a')
      const sectors = [0, 512, 1024].map((at) => new Set(found.subarray(at, at + 512)))
      expect(sectors.every((values) => values.size === 1)).toBe(true)
      return sectors.map((values) => [...values][0]).join('')
    })
    expect(Object.keys(counts).sort()).toEqual([
      '111',
      '112',
      '121',
      '122',
      '211',
      '212',
      '221',
      '222',
    ])
  })

  test('never affects synced data', async () => {
    await tally(async (seed) => {
      const sim = new FaultDisk({ seed })
      const disk = sim.mount()
      await makeFile(disk, '/a', filled(700, 1))
      const file = await disk.open('/a', 'write')
      await file.writeAt(700, [filled(1000, 2)])
      sim.crash()
      expect(sim.contents('/a').subarray(0, 700)).toEqual(filled(700, 1))
      return 'kept'
    })
  })

  test('never affects a durable write, but can lose the unsynced writes around it', async () => {
    const counts = await tally(async (seed) => {
      const sim = new FaultDisk({ seed })
      await makeFile(sim.mount(), '/a', filled(3000, 1))
      const file = await sim.mount().open('/a', 'write')
      await file.writeAt(0, [filled(3000, 2)])
      await file.writeDurably(1000, [filled(1000, 3)])
      sim.crash()
      expect(sim.contents('/a').subarray(1000, 2000)).toEqual(filled(1000, 3))
      return `${sim.contents('/a')[0]} ${sim.contents('/a')[2999]}`
    })
    expect(Object.keys(counts).sort()).toEqual(['1 1', '1 2', '2 1', '2 2'])
  })

  test('can reorder writes within a file, and leave zeros where only the size was stored', async () => {
    const counts = await tally(async (seed) => {
      const sim = new FaultDisk({ seed })
      await makeFile(sim.mount(), '/a', filled(0, 0))
      const file = await sim.mount().open('/a', 'write')
      await file.writeAt(0, [filled(512, 1)])
      await file.writeAt(512, [filled(512, 2)])
      sim.crash()
      const found = sim.contents('/a')
      return [0, 512]
        .filter((at) => at < found.length)
        .map((at) => found[at])
        .join('')
    })
    expect(Object.keys(counts)).toEqual(expect.arrayContaining(['', '1', '12', '02', '0']))
  })

  test('can undo an unsynced truncation', async () => {
    const counts = await tally(async (seed) => {
      const sim = new FaultDisk({ seed })
      await makeFile(sim.mount(), '/a', filled(1000, 1))
      await (await sim.mount().open('/a', 'write')).truncate(10)
      sim.crash()
      return String(sim.contents('/a').length)
    })
    expect(Object.keys(counts).sort()).toEqual(['10', '1000'])
  })

  test('can lose the new name of a synced file, but never half of a rename', async () => {
    const counts = await tally(async (seed) => {
      const sim = new FaultDisk({ seed })
      const disk = sim.mount()
      await makeFile(disk, '/old', filled(1, 1))
      const file = await disk.open('/new', 'create')
      await file.writeAt(0, [filled(1, 2)])
      await file.sync()
      await disk.rename('/new', '/old')
      sim.crash()
      const names = await sim.mount().list('/')
      return names.map((name) => `${name}=${sim.contents(`/${name}`)[0]}`).join()
    })
    expect(Object.keys(counts).sort()).toEqual(['new=2,old=1', 'old=1', 'old=2'])
  })

  test('can bring back a removed file, but only if its directory was not synced', async () => {
    const run = (synced: boolean) => async (seed: number) => {
      const sim = new FaultDisk({ seed })
      const disk = sim.mount()
      await makeFile(disk, '/a', filled(1, 1))
      await disk.remove('/a')
      if (synced) await disk.syncDirectory('/')
      sim.crash()
      return (await sim.mount().list('/')).join()
    }
    expect(Object.keys(await tally(run(false))).sort()).toEqual(['', 'a'])
    expect(Object.keys(await tally(run(true)))).toEqual([''])
  })

  test('loses everything in a directory if the name of the directory is lost', async () => {
    const counts = await tally(async (seed) => {
      const sim = new FaultDisk({ seed })
      const disk = sim.mount()
      await disk.makeDirectory('/d')
      await (await disk.open('/d/a', 'create')).close()
      await disk.syncDirectory('/d')
      sim.crash()
      return (await sim.mount().list('/')).join()
    })
    expect(Object.keys(counts).sort()).toEqual(['', 'd'])
  })
})

describe('a kill', () => {
  test('keeps written data, releases locks, and never settles pending calls', async () => {
    const sim = new FaultDisk()
    const disk = sim.mount()
    await disk.makeDirectory('/d')
    await disk.lock('/d')
    const file = await disk.open('/d/a', 'create')
    await file.writeAt(0, [filled(3, 7)])
    let settled = false
    const ended = sim.ended
    void file.sync().then(() => {
      settled = true
    })
    sim.kill()
    await ended
    await new Promise((resolve) => setImmediate(resolve))
    expect(settled).toBe(false)
    expect(sim.contents('/d/a')).toEqual(filled(3, 7))
    await (await sim.mount().lock('/d'))()
    expect(sim.names.list('/d')).toEqual(['a'])
  })

  test('can happen before and after any call takes effect', async () => {
    for (let stop = 1; stop <= 8; stop++) {
      const points: string[] = []
      const sim = new FaultDisk({
        onPoint: ({ operation, phase }) => {
          if (points.push(`${operation} ${phase}`) === stop) sim.crash()
        },
      })
      const { ended } = sim
      await Promise.race([makeFile(sim.mount(), '/a', filled(1, 1)), ended])
      expect(points.length).toBe(stop)
    }
  })
})

describe('injected faults', () => {
  test('a full disk stores at most what fits and returns ENOSPC', async () => {
    const sim = new FaultDisk({ capacityBytes: 1000 })
    const file = await sim.mount().open('/a', 'create')
    await file.writeAt(0, [filled(900, 1)])
    await expect(file.writeAt(900, [filled(200, 2)])).rejects.toMatchObject({ code: 'ENOSPC' })
    expect(file.size).toBeLessThanOrEqual(1000)
    await file.writeAt(0, [filled(900, 3)])
    sim.capacityBytes = 2000
    await file.writeAt(900, [filled(200, 2)])
  })

  test('a failed sync loses its data, even if a second sync succeeds', async () => {
    const counts = await tally(async (seed) => {
      const sim = new FaultDisk({ seed })
      await makeFile(sim.mount(), '/a', filled(4, 1))
      const file = await sim.mount().open('/a', 'write')
      await file.writeAt(0, [filled(4, 2)])
      sim.faults = once('sync', 'EIO')
      await expect(file.sync()).rejects.toMatchObject({ code: 'EIO' })
      const cached = (await file.readAt(0, 1))[0]
      await file.sync()
      sim.crash()
      expect(sim.contents('/a')).toEqual(filled(4, 1))
      return `cache ${cached}`
    })
    expect(Object.keys(counts).sort()).toEqual(['cache 1', 'cache 2'])
  })

  test('a lying sync reports success but does nothing', async () => {
    const counts = await tally(async (seed) => {
      const sim = new FaultDisk({ seed, faults: once('sync', 'lie') })
      await makeFile(sim.mount(), '/a', filled(4, 1))
      sim.crash()
      return String(sim.contents('/a').length)
    })
    expect(Object.keys(counts).sort()).toEqual(['0', '4'])
  })

  test('a read can fail, return too few bytes, or return one wrong bit', async () => {
    const sim = new FaultDisk({ seed: 3 })
    await makeFile(sim.mount(), '/a', filled(100, 0))
    const file = await sim.mount().open('/a', 'read')
    sim.faults = once('read', 'EIO')
    await expect(file.readAt(0, 100)).rejects.toMatchObject({ code: 'EIO' })
    sim.faults = once('read', 'short')
    expect((await file.readAt(0, 100)).length).toBeLessThan(100)
    sim.faults = once('read', 'flip')
    expect(await file.readAt(0, 100)).not.toEqual(filled(100, 0))
    expect(await file.readAt(0, 100)).toEqual(filled(100, 0))
  })

  test('a bit that is flipped on disk stays flipped', async () => {
    const sim = new FaultDisk()
    await makeFile(sim.mount(), '/a', filled(100, 0))
    const offset = sim.flipRandomBit('/a', 50)
    expect(offset).toBeGreaterThanOrEqual(50)
    sim.crash()
    expect(sim.contents('/a')[offset]).not.toBe(0)
  })

  test('a misdirected write changes another sector of the file', async () => {
    const counts = await tally(async (seed) => {
      const sim = new FaultDisk({ seed })
      await makeFile(sim.mount(), '/a', filled(2048, 0))
      sim.faults = once('write', 'misdirect')
      const file = await sim.mount().open('/a', 'write')
      await file.writeAt(512, [filled(512, 1)])
      return String(sim.contents('/a').indexOf(1))
    })
    expect(Object.keys(counts).length).toBeGreaterThan(2)
  })
})

describe('a seed', () => {
  test('is deterministic: the same calls leave the same data on disk', async () => {
    const run = async (seed: number) => {
      const random = new SeededRandom(seed)
      const sim = new FaultDisk({
        seed,
        faults: createRandomFaults(random, { EIO: 0.1, short: 0.2 }),
      })
      const seen: string[] = []
      for (let life = 0; life < 5; life++) {
        const disk = sim.mount()
        for (let step = 0; step < 10; step++) {
          const path = `/${random.between(1, 4)}`
          try {
            const file = await disk.open(path, random.chance(0.5) ? 'create' : 'write')
            await file.writeAt(random.between(0, 2000), [random.bytes(random.between(0, 900))])
            if (random.chance(0.4)) await file.sync()
            if (random.chance(0.4)) await disk.syncDirectory('/')
          } catch (error) {
            seen.push(String(error))
          }
        }
        sim.crash()
        for (const [path, file] of sim.names.files())
          seen.push(`${path} ${Buffer.from(file.read(0, file.size)).toString('base64')}`)
      }
      return seen
    }
    expect(await run(5)).toEqual(await run(5))
    expect(await run(5)).not.toEqual(await run(6))
  })
})
