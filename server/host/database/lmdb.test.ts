/** Detection of damaged LMDB files. */

import { execFile } from 'node:child_process'
import {
  copyFileSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { promisify } from 'node:util'
import { afterAll, describe, expect, test } from '@jest/globals'
import { build } from 'esbuild'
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

/** Returns what a read throws. LMDB prints to its process's stderr when it meets a damaged page. */
async function readInProcess(path: string, key: string): Promise<string> {
  const program = `import { LmdbDatabases } from './server/host/database/lmdb.ts'
    const database = await new LmdbDatabases().open(${JSON.stringify(path)}, ['a', 'b'])
    try { database.get('a', '${key}') } catch (error) { console.log(error.message) }
    await database.close()`
  const stdin = { contents: program, resolveDir: resolve('.') }
  const { outputFiles } = await build({
    ...{ stdin, bundle: true, write: false },
    ...{ format: 'esm', platform: 'node', packages: 'external' },
  })
  const running = promisify(execFile)(process.execPath, ['--input-type=module'])
  running.child.stdin!.end(outputFiles[0]!.text)
  return (await running).stdout
}

/** LMDB takes the page size of the system: 16 KiB on Apple's processors, and mostly 4 KiB elsewhere. */
const PAGE = readFileSync(await createDatabase(0)).readUInt32LE(48)

describe('a database file is rejected if it is', () => {
  const expectDamaged = async (path: string) => {
    const opening = databases.open(path, ['a', 'b'])
    await expect(opening).rejects.toMatchObject({ code: 'DATABASE_DAMAGED' })
    await expect(opening).rejects.toThrow(`${path} is damaged`)
    await expect(opening).rejects.toThrow('join the cluster again, or restore a backup')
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

  test('damaged below its root pages, once it is read or checked thoroughly', async () => {
    const path = await createDatabase(300)
    const content = readFileSync(path)
    for (let at = 0; at < content.length; at += PAGE) {
      const page = content.subarray(at, at + PAGE)
      if (page.includes(Buffer.alloc(700, 150))) page.fill(0)
    }
    writeFileSync(path, content)
    await expect(checkDatabase(path, true)).rejects.toThrow(`${path} is damaged`)
    expect(await readInProcess(path, 'k150')).toContain(`${path} is damaged`)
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
