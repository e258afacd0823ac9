/** However far a preparation gets, an install gives the contents of its snapshot. */

import { expect, test } from '@jest/globals'
import { silentLog } from '../../client/host/log.js'
import { SnapshotMetadata } from '../../client/wire/generated/raft.js'
import { MemoryDatabases } from '../host/database/memory.js'
import { MemoryDisk } from '../host/disk/memory.js'
import type { Heap } from '../host/process/heap.js'
import { encodeRecord, KV_TABLE, readRecordKey } from '../mvcc/kv-record.js'
import { revisionKey } from '../mvcc/revision.js'
import { SnapshotEncoder } from '../storage/snapshot-format.js'
import { toNextPath } from '../storage/snapshot-install.js'
import { TABLES } from '../storage/tables.js'
import { SnapshotInstaller, type SnapshotPreparation } from './snapshot-installer.js'

const KEYS = ['a', 'b', 'c']
const SNAPSHOT = createSnapshot(9, KEYS)
const OTHER = createSnapshot(7, ['w', 'x', 'y', 'z'])

function createSnapshot(index: number, keys: readonly string[]) {
  const metadata = SnapshotMetadata.create({ index, term: 2 })
  const encoder = new SnapshotEncoder()
  const chunks = [encoder.encodeMetadata(metadata)]
  for (const [i, key] of keys.entries()) {
    const revisions = { createRevision: i + 2, modRevision: i + 2, version: 1 }
    const record = encodeRecord({ key, value: Buffer.from('v'), lease: 0n, ...revisions })
    chunks.push(encoder.encodeRecords(KV_TABLE, [[revisionKey(i + 2, 0), record]]))
  }
  return { path: 'file', metadata, chunks: [...chunks, encoder.encodeFooter()] }
}

async function feed(preparation: SnapshotPreparation, chunks: readonly Uint8Array[]) {
  for (const chunk of chunks) await preparation.write(chunk)
}

async function setup({ hasFile = true, bytesMax = 2 ** 30 } = {}) {
  const [disk, databases] = [new MemoryDisk(), new MemoryDatabases()]
  const heap: Heap = { bytesMax, data: new Set() }
  if (hasFile) await (await disk.open(SNAPSHOT.path, 'create')).writeAt(0, SNAPSHOT.chunks)
  const installer = new SnapshotInstaller({ disk, databases, heap, log: silentLog }, 'db')
  const readKeys = async (path: string) =>
    Array.from((await databases.open(path, TABLES)).entries(KV_TABLE), ([, v]) => readRecordKey(v))
  const expectNothingLeft = async () =>
    expect([heap.data.size, await readKeys(toNextPath('db'))]).toEqual([0, []])
  const expectInstall = async () => {
    const { index } = await installer.install(SNAPSHOT)
    expect([index.size, ...KEYS.map((key) => index.get(key)?.main)]).toEqual([3, 2, 3, 4])
    expect(await readKeys('db')).toEqual(KEYS)
    await expectNothingLeft()
  }
  return { databases, installer, expectInstall, expectNothingLeft }
}

test('a prepared snapshot is installed without reading its file', async () => {
  const { installer, expectInstall } = await setup({ hasFile: false })
  await feed(installer.prepare(), SNAPSHOT.chunks)
  await expectInstall()
})

test.each([
  ['no data', []],
  ['a part', SNAPSHOT.chunks.slice(0, 2)],
  ['a gap', SNAPSHOT.chunks.filter((_, i) => i !== 2)],
  ['another snapshot', OTHER.chunks],
])('after a preparation with %s, the file is installed', async (_, chunks) => {
  const { installer, expectInstall } = await setup()
  await feed(installer.prepare(), chunks)
  await expectInstall()
})

test('after a preparation whose last write has failed, the file is installed', async () => {
  const { databases, installer, expectInstall } = await setup()
  const open = databases.open.bind(databases)
  databases.open = async (path, tables) => {
    databases.open = open
    return Object.assign(await open(path, tables), {
      write: () => Promise.reject(new Error('EIO')),
    })
  }
  await feed(installer.prepare(), SNAPSHOT.chunks)
  await expectInstall()
})

test('a replaced preparation does not affect its successor', async () => {
  const { installer, expectInstall } = await setup({ hasFile: false })
  const earlier = installer.prepare()
  await Promise.all([feed(earlier, OTHER.chunks), feed(installer.prepare(), SNAPSHOT.chunks)])
  await earlier.discard()
  await expectInstall()
})

test('a discarded preparation frees its memory and its database', async () => {
  const { installer, expectNothingLeft } = await setup()
  const preparation = installer.prepare()
  await feed(preparation, SNAPSHOT.chunks)
  await preparation.discard()
  await expectNothingLeft()
})

test('a snapshot that exceeds the heap fails in the install, which stops the member', async () => {
  const { installer, expectNothingLeft } = await setup({ bytesMax: 1_000 })
  await feed(installer.prepare(), SNAPSHOT.chunks)
  await expect(installer.install(SNAPSHOT)).rejects.toMatchObject({ code: 'HEAP_TOO_SMALL' })
  await expectNothingLeft()
})
