/** Log rotation on a real disk. */

import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { gunzipSync } from 'node:zlib'
import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { type LogRotation, RotatingFile } from './rotating-file.js'

let directory: string
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'rotation-'))
})
afterEach(() => rmSync(directory, { recursive: true, force: true }))

/** Writes each character as a line to files that hold three. */
async function write(characters: string, rotation: Partial<LogRotation> = {}): Promise<void> {
  const file = new RotatingFile(join(directory, 'm.log'), { fileBytesMax: 3, ...rotation })
  for (const character of characters) file.write(character)
  await file.close()
}

const list = () => readdirSync(directory).sort()
const readAll = () =>
  list().map((name) => {
    const bytes = readFileSync(join(directory, name))
    return name.endsWith('.gz') ? `gzip ${gunzipSync(bytes)}` : `${bytes}`
  })

test('keeps every line in order, and counts those from before a restart', async () => {
  await write('ab')
  await write('cdefghij')
  expect(readAll()).toEqual(['abc', 'def', 'ghi', 'j'])
  expect(list()[0]).toMatch(/^m-\d{4}-\d\d-\d\dT\d\d-\d\d-\d\d\.\d{3}\.log$/)
})

test('keeps and compresses the newest backups', async () => {
  await write('abcdefghij', { backupsMax: 2, compress: true })
  expect(readAll()).toEqual(['gzip def', 'gzip ghi', 'j'])
})

test('removes old backups, and no other files', async () => {
  writeFileSync(join(directory, 'm-2001-01-01T00-00-00.000.log'), 'old')
  writeFileSync(join(directory, 'm-1-2001-01-01T00-00-00.000.log'), 'other')
  await write('abcd', { backupAgeMsMax: 86_400_000 })
  expect(readAll()).toEqual(['other', 'abc', 'd'])
})

test('repeats an interrupted compression', async () => {
  writeFileSync(join(directory, 'm-2001-01-01T00-00-00.000.log'), 'old')
  writeFileSync(join(directory, 'm-2001-01-01T00-00-00.000.log.gz'), 'incomplete')
  await write('a', { backupsMax: 1, compress: true })
  expect(readAll()).toEqual(['gzip old', 'a'])
})
