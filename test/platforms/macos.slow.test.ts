/** Runs members with the system calls of macOS, as `macos-preload.ts` emulates them. */

import { join, resolve } from 'node:path'
import { expect, test } from '@jest/globals'
import { LmdbDatabases } from '../../server/host/database/lmdb.js'
import { describeWithTools } from '../support/skip.js'
import { createDirectory, DISK_PROGRAM, run, runDiskProgram } from './run.js'

const NODE = [process.execPath, '--import', resolve('dist/test/platforms/macos-preload.js')]

const runOnMacos = (code: string, env = {}) =>
  run([...NODE, '--input-type=module', '-e', code], { env: { ...process.env, ...env } })

describeWithTools({ Linux: process.platform === 'linux' }, 'on macOS', () => {
  test('a member keeps its data through defragmentations, a restart and a snapshot', async () => {
    expect(await runDiskProgram([...NODE, DISK_PROGRAM])).toEqual({ status: 0, output: 'ok\n' })
  })

  test('a directory is locked until its holder releases it', async () => {
    const directory = createDirectory()
    const code = `
      import { NodeDisk } from './dist/server/host/disk/node.js'
      const lock = () => new NodeDisk(console).lock(${JSON.stringify(directory)})
      const release = await lock()
      console.log(await lock().catch((error) => error.code))
      await release()
      await (await lock())()`
    expect(await runOnMacos(code)).toEqual({ status: 0, output: 'ELOCKED\n' })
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
