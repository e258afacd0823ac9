/** Detection of damaged LMDB files. */

import {
  copyFileSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import { afterAll, describe, expect, test } from '@jest/globals'
import { listSeeds } from '../../../test/support/depth.js'
import { SeededRandom } from '../../../test/support/random.js'
import type { Database, DatabaseReader, DatabaseWrite } from './database.js'
import { LmdbDatabases } from './lmdb.js'
import { checkDatabase } from './lmdb-check.js'

const databases = new LmdbDatabases()
const directory = mkdtempSync(join(tmpdir(), 'lmdb-'))
let count = 0
const newPath = () => join(directory, `${++count}.db`)
afterAll(() => rmSync(directory, { recursive: true }))

const entry = (n: number, size: number) => ({
  table: 'a',
  key: `k${n}`,
  value: new Uint8Array(size).fill(n),
})

async function createDatabase(entries: number, size = 700): Promise<string> {
  const path = newPath()
  const database = await databases.open(path, ['a', 'b'])
  await database.write([...Array(entries).keys()].map((n) => entry(n, size)))
  await database.close()
  return path
}

/** LMDB takes the page size of the system: 16 KiB on Apple's processors, and mostly 4 KiB elsewhere. */
const PAGE = readFileSync(await createDatabase(0)).readUInt32LE(48)

describe('a database file is rejected if it is', () => {
  const expectDamaged = async (path: string) => {
    const opening = databases.open(path, ['a', 'b'])
    await expect(opening).rejects.toMatchObject({ code: 'DATABASE_DAMAGED' })
    await expect(opening).rejects.toThrow(`${path} is damaged`)
    await expect(opening).rejects.toThrow('If no other member has the data')
  }

  test.each([0, 24, 28, PAGE, PAGE + 24])('damaged from offset %i on', async (from) => {
    const path = await createDatabase(100)
    const content = readFileSync(path)
    writeFileSync(path, content.fill(0x5a, from, from + PAGE))
    await expectDamaged(path)
  })

  test.each([0, 0x5a])('filled with %i after its second page', async (byte) => {
    const path = await createDatabase(100)
    writeFileSync(path, readFileSync(path).fill(byte, 2 * PAGE))
    await expectDamaged(path)
  })

  test('damaged below its root pages', async () => {
    const path = await createDatabase(300)
    const content = readFileSync(path)
    for (let at = 0; at < content.length; at += PAGE) {
      const page = content.subarray(at, at + PAGE)
      if (page.includes(Buffer.alloc(700, 150))) page.fill(0)
    }
    writeFileSync(path, content)
    await expectDamaged(path)
  })

  test.each([0, 100, PAGE, PAGE + 904, 2 * PAGE, 5 * PAGE - 480, 65_536])(
    'truncated to %i bytes',
    async (length) => {
      const path = await createDatabase(300)
      truncateSync(path, length)
      await expectDamaged(path)
    },
  )

  test('truncated within a large value, while its root pages are intact', async () => {
    const path = await createDatabase(20)
    const database = await databases.open(path, ['a', 'b'])
    // Frees pages near the start, which the trees of the last commit reuse.
    for (let round = 0; round < 8; round++)
      await database.write([...Array(20).keys()].map((n) => entry(n, round < 4 ? 700 : 1)))
    await database.write([entry(99, 300_000)])
    await database.close()
    truncateSync(path, readFileSync(path).length - 100_000)
    await expectDamaged(path)
  })

  test('truncated within a large value', async () => {
    const path = await createDatabase(1, 300_000)
    truncateSync(path, 200_000)
    await expectDamaged(path)
  })
})

test.each(listSeeds(1, 20))(
  'a flipped bit is noticed, or changes no record, with seed %d',
  async (seed) => {
    const [random, path] = [new SeededRandom(seed), await createDatabase(600, 20)]
    const database = await databases.open(path, ['a', 'b'])
    // Overlapping batches must leave a seal too.
    await Promise.all([
      database.write([entry(7, 9_000)]),
      database.write([{ ...entry(8, 1), table: 'b' }]),
    ])
    const read = (one: DatabaseReader) =>
      ['a', 'b'].flatMap((table) =>
        [...one.entries(table)].map(([key, value]) => `${key} ${value.join()}`),
      )
    const [records, intact] = [read(database), readFileSync(path)]
    await database.close()
    for (let i = 0; i < 300; i++) {
      // Damage in the first two pages can undo the last commit, which the log repeats.
      const at =
        random.between(2, intact.length / PAGE - 1) * PAGE +
        (i % 2 ? random.int(40) : random.int(PAGE))
      writeFileSync(path, Buffer.from(intact).fill(intact[at]! ^ (1 << random.int(8)), at, at + 1))
      const opened = await databases
        .open(path, ['a', 'b'])
        .catch(({ code }) => void expect(code).toBe('DATABASE_DAMAGED'))
      if (opened !== undefined) expect([at, read(opened)]).toEqual([at, records])
      await opened?.close()
    }
  },
)

/** Returns a batch whose values differ from all earlier ones, and are sometimes large. */
function drawBatch(random: SeededRandom): DatabaseWrite[] {
  return Array.from({ length: random.between(1, 12) }, () => ({
    table: random.pick(['a', 'b']),
    key: `k${random.int(60)}`,
    value: random.chance(0.2) ? undefined : random.bytes(random.chance(0.05) ? 2 * PAGE : 200),
  }))
}

/** Returns a page without its transaction and its free space, which change no record. */
function readContents(page: Buffer): string {
  const [lower, upper] = [24 + page.readUInt16LE(20), 24 + page.readUInt16LE(22)]
  return page.toString('latin1', 16, lower) + page.toString('latin1', upper)
}

test.each(listSeeds(1, 20))(
  'an older copy of a page is damage exactly if the page is in use, with seed %d',
  async (seed) => {
    const [random, path] = [new SeededRandom(seed), await createDatabase(0)]
    const database = await databases.open(path, ['a', 'b'])
    const copies: Buffer[] = []
    for (let i = 0; i < 20; i++) {
      await database.write(drawBatch(random))
      copies.push(readFileSync(path))
    }
    await database.close()
    const intact = copies.pop()!
    const check = (at: number, page: Buffer) => {
      writeFileSync(path, Buffer.from(intact).fill(page, at, at + PAGE))
      return checkDatabase(path).then(
        () => 'intact',
        ({ code }) => code,
      )
    }
    for (let at = 2 * PAGE; at < intact.length; at += PAGE) {
      const expected = await check(at, Buffer.alloc(PAGE, 0x5a))
      const seen = new Set([readContents(intact.subarray(at, at + PAGE))])
      for (const page of copies.map((copy) => copy.subarray(at, at + PAGE))) {
        if (page.length === 0 || seen.has(readContents(page))) continue
        seen.add(readContents(page))
        expect([at, await check(at, page)]).toEqual([at, expected])
      }
    }
  },
)

describe.each([
  ['a changed value', '<first>', '<fIrst>'],
  ['a key that has left its range', 'k1<first>', 'z1<first>'],
])('%s in an open database', (_, before, after) => {
  const READS: Record<string, (database: Database) => unknown> = {
    get: (database) => database.get('a', 'k1'),
    scan: (database) => [...database.entries('a', { to: 'l' })],
    'reverse scan': (database) => [...database.entries('a', { to: 'l', reverse: true })],
    "snapshot's get": (database) => database.snapshot().get('a', 'k1'),
    "snapshot's scan": (database) => [
      ...database.snapshot().entries('a', { from: 'k1', to: 'k2' }),
    ],
  }

  test.each(Object.keys(READS))('fails a %s, and all later writes', async (name) => {
    const path = await createDatabase(1)
    const database = await databases.open(path, ['a', 'b'])
    const reported: Error[] = []
    database.onDamage = (error) => reported.push(error)
    await database.write([{ table: 'a', key: 'k1', value: Buffer.from('<first>') }])
    writeFileSync(path, readFileSync(path, 'latin1').replace(before, after), {
      encoding: 'latin1',
      flag: 'r+',
    })
    expect(() => READS[name]!(database)).toThrow(`${path} is damaged`)
    await expect(database.write([entry(5, 1)])).rejects.toBe(reported[0])
    await database.close()
    await expect(databases.open(path, ['a', 'b'])).rejects.toThrow(`${path} is damaged`)
  })
})

test('a wrong flag of a record in an open database is damage', async () => {
  const path = await createDatabase(3, 1)
  const database = await databases.open(path, ['a', 'b'])
  // The flags and the length of the key stand in front of the key.
  const changed = readFileSync(path, 'latin1').replace('\0\0\x02\0k1', '\x04\0\x02\0k1')
  writeFileSync(path, changed, { encoding: 'latin1', flag: 'r+' })
  expect(() => [...database.entries('a')]).toThrow(`${path} is damaged`)
  await database.close()
})

test('a commit that meets an invalid page reports damage', async () => {
  const path = await createDatabase(3, 100)
  const database = await databases.open(path, ['a', 'b'])
  const content = readFileSync(path)
  const at = Math.floor(content.indexOf(entry(2, 100).value) / PAGE) * PAGE
  writeFileSync(path, content.fill(0, at, at + PAGE), { flag: 'r+' })
  // `lmdb` may also print the error from its thread, even after this file's last test.
  console.error = () => {}
  await expect(database.write([entry(1, 1), entry(2, 1)])).rejects.toThrow(`${path} is damaged`)
  await database.close()
})

test('reads during overlapping commits raise no false alarm', async () => {
  const database = await databases.open(await createDatabase(50, 1), ['a', 'b'])
  let isWriting = true
  const write = async (first: number) => {
    for (let n = first; n < first + 40; n++)
      await database.write([entry(n % 70, n), { ...entry((n * 7) % 70, 0), value: undefined }])
  }
  const writing = Promise.all([write(0), write(100)]).finally(() => {
    isWriting = false
  })
  for (; isWriting; await setImmediate()) {
    const snapshot = database.snapshot()
    for (let n = 0; n < 70; n++) database.get('a', `k${n}`)
    const entries = [...database.entries('a')].length
    await setImmediate()
    expect([...snapshot.entries('a')]).toHaveLength(entries)
    snapshot.close()
  }
  await writing
  await database.close()
})

describe('a database file can be opened', () => {
  test.each([0, 1, 50, 5000])('with %i entries', async (entries) => {
    const path = await createDatabase(entries)
    const database = await databases.open(path, ['a', 'b'])
    expect([...database.entries('a')]).toHaveLength(entries)
    await database.close()
  })

  test('if it was copied while the database was open, as after a crash', async () => {
    const path = newPath()
    const database = await databases.open(path, ['a', 'b'])
    for (let round = 0; round < 150; round++) {
      const batch = [...Array(1 + ((round * 37) % 90)).keys()].map((n) => {
        const write = entry((n * 31 + round * 7) % 400, (n * 977) % (n % 20 ? 1500 : 30_000))
        return (n + round) % 3 ? write : { ...write, value: undefined }
      })
      await database.write(batch)
      await checkDatabase(path)
      if (round % 30 !== 0) continue
      const copy = newPath()
      copyFileSync(path, copy)
      const again = await databases.open(copy, ['a', 'b'])
      expect([...again.entries('a')]).toEqual([...database.entries('a')])
      await again.close()
    }
    await database.close()
  })

  test('if only unused pages are missing at its end', async () => {
    const path = await createDatabase(300)
    const filled = await databases.open(path, ['a', 'b'])
    // Adds large values, and a list of free pages that needs several pages itself.
    for (const size of [30_000, 700])
      await filled.write([...Array(280).keys()].map((n) => entry(n, n % 10 ? size : 30_000)))
    await filled.close()
    const content = readFileSync(path)
    // Makes both meta pages count ten more pages, as if a commit had allocated and freed them.
    for (const page of [0, PAGE]) {
      const at = page + 144
      content.writeBigUInt64LE(BigInt(content.length / PAGE + 9), at)
    }
    writeFileSync(path, content)
    const database = await databases.open(path, ['a', 'b'])
    expect([...database.entries('a')]).toHaveLength(300)
    await database.write([entry(7, 100_000)])
    await database.close()
  })
})
