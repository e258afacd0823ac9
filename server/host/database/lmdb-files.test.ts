/** Replacing an open database without a rename, as on Windows. */

import { cpSync, mkdtempSync, readdirSync, renameSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, test } from '@jest/globals'
import type { Database } from './database.js'
import { LmdbDatabases } from './lmdb.js'

const TABLES = ['table']
const root = mkdtempSync(join(tmpdir(), 'copies-'))
afterAll(() => rmSync(root, { recursive: true }))

/** A directory whose databases each hold one number. */
class Subject {
  readonly databases = new LmdbDatabases({ canRenameOpenFiles: false })
  readonly directory = mkdtempSync(join(root, 'd'))
  readonly path = join(this.directory, 'db')

  async create(number: number, isReplacement = true): Promise<Database> {
    const database = isReplacement
      ? await this.databases.open(`${this.path}.defrag`, TABLES, { replaces: this.path })
      : await this.databases.open(this.path, TABLES)
    await database.write([{ table: 'table', key: 'n', value: Uint8Array.of(number) }])
    return database
  }

  async replaceWith(number: number): Promise<Database> {
    const database = await this.create(number)
    await this.databases.replace(`${this.path}.defrag`, this.path)
    return database
  }

  /** Returns a copy of the directory, as a crash would leave it. */
  crash(): string {
    const copy = mkdtempSync(join(root, 'crashed'))
    cpSync(this.directory, copy, { recursive: true })
    return copy
  }
}

/** Opens the directory as any platform does, and checks that no copy remains. */
async function recover(directory: string): Promise<number | undefined> {
  const database = await new LmdbDatabases().open(join(directory, 'db'), TABLES)
  const number = database.get('table', 'n')?.[0]
  await database.close()
  expect(readdirSync(directory).sort()).toEqual(['db', 'db-lock'])
  return number
}

test('a crash leaves the last database that has taken over', async () => {
  const subject = new Subject()
  const open = [await subject.create(0, false)]
  for (let number = 1; number <= 11; number++) {
    open.push(await subject.create(number))
    expect(await recover(subject.crash())).toBe(number - 1)
    await subject.databases.replace(`${subject.path}.defrag`, subject.path)
    if (number % 2 === 0) await open.shift()!.close()
    expect(await recover(subject.crash())).toBe(number)
  }
  await Promise.all(open.map((database) => database.close()))
  expect(readdirSync(subject.directory).sort()).toEqual(['db', 'db-lock'])
  expect(await recover(subject.directory)).toBe(11)
})

test('a crash during the recovery does not bring back an older copy', async () => {
  const subject = new Subject()
  const open = [
    await subject.create(0, false),
    await subject.replaceWith(1),
    await subject.replaceWith(2),
  ]
  const crashed = subject.crash()
  renameSync(join(crashed, 'db.copy-2'), join(crashed, 'db'))
  expect(await recover(crashed)).toBe(2)
  for (const database of open) await database.close()
})

test('replaced files and abandoned copies free their space while the database is open', async () => {
  const subject = new Subject()
  const [first, second] = [await subject.create(0, false), await subject.replaceWith(1)]
  const current = await subject.replaceWith(2)
  for (const database of [first, second, await subject.create(3)]) await database.close()
  const hasBytes = (name: string) => statSync(join(subject.directory, name)).size > 0
  const names = readdirSync(subject.directory).filter((name) => !name.endsWith('-lock'))
  expect(names.filter(hasBytes)).toEqual(['db.copy-2'])
  await current.close()
})

test('a database that is removed after a crash does not come back from its copy', async () => {
  const subject = new Subject()
  const open = [await subject.create(0, false), await subject.replaceWith(1)]
  const crashed = subject.crash()
  await subject.databases.remove(join(crashed, 'db'))
  expect(readdirSync(crashed)).toEqual([])
  for (const database of open) await database.close()
})
