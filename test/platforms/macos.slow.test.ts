/** Runs members with the system calls of macOS, as `macos-preload.ts` emulates them. */

import { mkdirSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { expect, test } from '@jest/globals'
import { LmdbDatabases } from '../../server/host/database/lmdb.js'
import { describeWithTools } from '../support/skip.js'
import { createDirectory, DISK_PROGRAM, run, runDiskProgram } from './run.js'

const NODE = [process.execPath, '--import', resolve('dist/test/platforms/macos-preload.js')]

const runOnMacos = (code: string, env = {}) =>
  run([...NODE, '--input-type=module', '-e', code], { env: { ...process.env, ...env } })

const lock = (directory: string) =>
  runOnMacos(`
    import { NodeDisk } from './dist/server/host/disk/node.js'
    const locked = new NodeDisk(console).lock(${JSON.stringify(directory)})
    console.log(await locked.then((release) => release()).then(() => 'held', (error) => error.code))`)

describeWithTools({ Linux: process.platform === 'linux' }, 'on macOS', () => {
  test('a member keeps its data through defragmentations, a restart and a snapshot', async () => {
    expect(await runDiskProgram([...NODE, DISK_PROGRAM])).toEqual({ status: 0, output: 'ok\n' })
  })

  test('a ticket whose pid another program has does not lock the directory', async () => {
    const directory = createDirectory()
    writeFileSync(join(directory, `LOCK.${process.pid}.t1700000000000`), 'held\n')
    expect(await lock(directory)).toEqual({ status: 0, output: 'held\n' })
  })

  test('an older server is recognized by its open database', async () => {
    const directory = createDirectory()
    mkdirSync(join(directory, 'member'))
    const database = await new LmdbDatabases().open(join(directory, 'member/db'), ['table'])
    expect(await lock(directory)).toEqual({ status: 0, output: 'ELOCKED\n' })
    await database.close()
  })

  test('a commit survives a power failure', async () => {
    const [directory, drive] = [createDirectory(), createDirectory()]
    const code = `
      import { LmdbDatabases } from './dist/server/host/database/lmdb.js'
      const database = await new LmdbDatabases().open('${directory}/db', ['table'])
      await database.write([{ table: 'table', key: 'key', value: Uint8Array.of(7) }])
      process.kill(process.pid, 'SIGKILL')`
    expect(await runOnMacos(code, { DRIVE_DIR: drive })).toEqual({ status: 'SIGKILL', output: '' })
    const database = await new LmdbDatabases().open(join(drive, 'db'), ['table'])
    expect(database.get('table', 'key')?.[0]).toBe(7)
    await database.close()
  })
})
