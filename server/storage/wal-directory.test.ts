/** A member whose write-ahead log is outside its data directory. */

import { mkdir, mkdtemp, readdir, rename, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { connectPatiently } from '../../test/support/client/patient.js'
import { startCluster } from '../start-cluster.js'

let root: string
beforeEach(async () => {
  root = await mkdtemp(join(tmpdir(), 'wal-dir-'))
})
afterEach(() => rm(root, { recursive: true, force: true }))

function start(data: string, wal?: string) {
  return startCluster({
    size: 1,
    storage: 'disk',
    initialClusterToken: data,
    dataDir: join(root, data),
    ...(wal && { walDir: join(root, wal) }),
  })
}

/** Starts a member, writes a key and stops the member. Returns the number of such writes. */
async function run(data: string, wal?: string): Promise<number> {
  const cluster = await start(data, wal)
  const client = connectPatiently({ endpoints: [...cluster.members[0]!.clientUrls], env: {} })
  try {
    await client.kv.put('key', '')
    return (await client.kv.get('key'))!.version
  } finally {
    await client.close()
    await cluster.stop()
  }
}

test('keeps its data, and refuses to start without its log', async () => {
  await run('data', 'wal')
  expect(await readdir(join(root, 'data/m1/member/log'))).toEqual([])
  await expect(run('data')).rejects.toThrow(/holds no log.*`walDir`/)
  await expect(run('data', 'other')).rejects.toThrow('holds no log')
  expect(await run('data', 'wal')).toBe(2)
})

test('uses an existing log once it has been moved', async () => {
  await run('data')
  await expect(run('data', 'wal')).rejects.toThrow(`Move its files to ${join(root, 'wal/m1/log')}`)
  await mkdir(join(root, 'wal/m1'), { recursive: true })
  await rename(join(root, 'data/m1/member/log'), join(root, 'wal/m1/log'))
  expect(await run('data', 'wal')).toBe(2)
})

test('refuses the log of another member, running or not', async () => {
  await run('a', 'wal-a')
  const other = await start('b', 'wal-b')
  await expect(run('a', 'wal-b').finally(() => other.stop())).rejects.toMatchObject({
    code: 'ELOCKED',
  })
  await expect(run('a', 'wal-b')).rejects.toThrow('does not belong to the database')
  await expect(run('empty', 'wal-b')).rejects.toMatchObject({ code: 'BOOT_REFUSED' })
  expect(await run('a', 'wal-a')).toBe(2)
})
