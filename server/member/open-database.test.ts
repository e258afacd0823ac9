/** What a start and a backup read from a database on disk. */

import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals'
import { takeBackup } from '../../test/support/state/backup-bed.js'
import { resolveConfig } from '../config/config.js'
import { DEFAULT_TUNING } from '../config/tuning.js'
import type { DatabaseReader } from '../host/database/database.js'
import type { Host } from '../host/host.js'
import { createNodeHost } from '../host/host-node.js'
import { encodeRecord, KV_TABLE } from '../mvcc/kv-record.js'
import { revisionKey } from '../mvcc/revision.js'
import { writeMark } from '../mvcc/store-meta.js'
import { Backend } from '../storage/backend.js'
import { DataDirectory } from '../storage/data-directory.js'
import { TABLES } from '../storage/tables.js'
import { MemberState } from './member-state.js'

const KEYS = 3_000
let host: Host
let directory: DataDirectory
/** Versions that scans have read with their values. */
let readCount = 0

beforeEach(async () => {
  host = await createNodeHost({ storage: 'disk', exit: () => {} })
  directory = await DataDirectory.open(host.disk, mkdtempSync(join(tmpdir(), 'open-database-')))
  const database = await host.databases.open(directory.databasePath, TABLES)
  const backend = new Backend({ database, clock: host.clock, onFatal: () => {} })
  const numbers = { createRevision: 2, modRevision: 2, version: 1, lease: 0n }
  for (let i = 0; i < KEYS; i++) {
    const value = Buffer.alloc(i % 500 === 0 ? 70_000 : i % 300, 'v')
    backend.put(KV_TABLE, revisionKey(2, i), encodeRecord({ key: `<${i}>`, value, ...numbers }))
  }
  writeMark(backend, 'mvcc/revision', 2)
  await backend.close()
  readCount = 0
})

afterEach(async () => {
  await directory.close()
  rmSync(directory.path, { recursive: true })
})

function countReads<Reader extends DatabaseReader>(reader: Reader): Reader {
  const entries = reader.entries.bind(reader)
  reader.entries = function* (table, range) {
    for (const entry of entries(table, range)) {
      if (table === KV_TABLE && !range?.needsOnlyLengths) readCount++
      yield entry
    }
  }
  return reader
}

function start(heap = host.heap): Promise<MemberState> {
  return MemberState.open({ ...host, heap }, resolveConfig({}), directory, DEFAULT_TUNING)
}

test('a start reads no version again after the check of the file', async () => {
  const open = host.databases.open.bind(host.databases)
  jest.spyOn(host.databases, 'open').mockImplementation((...args) => open(...args).then(countReads))
  const state = await start()
  expect([state.machine.store.keyCount, readCount]).toEqual([KEYS, 0])
  await state.close()
})

test('a backup reads each version once', async () => {
  const state = await start()
  const { snapshot } = await state.freeze()
  expect((await takeBackup(countReads(snapshot))).includes(`<${KEYS - 1}>`)).toBe(true)
  // Each slice reads the first record of the next one.
  expect(readCount).toBeLessThan(1.01 * KEYS)
  await state.close()
})

test('a record that cannot be indexed is reported as damage by its checksum', async () => {
  const path = directory.databasePath
  writeFileSync(path, readFileSync(path, 'latin1').replace('\x05<777>', '\xff<777>'), 'latin1')
  await expect(start()).rejects.toThrow('a record of its table "kv" is missing or has changed')
})

test('a start with too small a heap fails, and leaves no data on it', async () => {
  const heap = { bytesMax: 2 ** 20, data: new Set<never>() }
  await expect(start(heap)).rejects.toMatchObject({ code: 'HEAP_TOO_SMALL' })
  expect(heap.data.size).toBe(0)
})
