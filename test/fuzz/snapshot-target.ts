/**
 * Fuzzes snapshots with damage in transfer and on disk, and checks:
 *
 *     transfer: however it is split, a completed file equals what was sent; an incomplete
 *               transfer leaves no file
 *     disk:     `findSnapshots` and `installSnapshot` throw only SnapshotDamaged; a failed
 *               installation keeps the old database, and a successful one creates
 *               exactly the tables that were sent
 */

import { isDeepStrictEqual } from 'node:util'
import type { SnapshotMetadata } from '../../client/wire/generated/raft.js'
import { MemoryDatabases } from '../../server/host/database/memory.js'
import type { Disk } from '../../server/host/disk/disk.js'
import { MemoryDisk } from '../../server/host/disk/memory.js'
import { findSnapshots, snapshotName } from '../../server/storage/snapshot-file.js'
import {
  SnapshotDamaged,
  SnapshotEncoder,
  type SnapshotEntry,
} from '../../server/storage/snapshot-format.js'
import { installSnapshot } from '../../server/storage/snapshot-install.js'
import { SnapshotReceiver } from '../../server/storage/snapshot-receiver.js'
import { applyDamage, type Damage, drawDamage, readAll, writeAll } from '../support/bytes/damage.js'
import { splitRandomly } from '../support/bytes/mutate.js'
import { SeededRandom } from '../support/random.js'
import { defineTarget } from './target.js'

type SnapshotCase = {
  /** Seed of the snapshot's content and of its parts. */
  readonly seed: number
  readonly where: 'wire' | 'file'
  readonly damage: readonly Damage[]
}

interface SentSnapshot {
  readonly metadata: SnapshotMetadata
  readonly bytes: Buffer
  readonly tables: ReadonlyMap<string, readonly SnapshotEntry[]>
}

const TABLES = ['kv', 'lease', 'meta']
const SNAPSHOTS = '/snap'
const DATABASE = '/db'

/** Fuzzes snapshots. */
export const snapshotTarget = defineTarget<SnapshotCase>({
  name: 'snapshot',
  about: 'damaged snapshots in transfer and on disk: rejected completely, never installed in part',

  draw(random, known) {
    const seed = random.between(0, 1e9)
    if (known.length > 0 && random.chance(0.1)) return { ...random.pick(known), seed }
    const damage = random.chance(0.05) ? [] : drawDamage(random, 2)
    return { seed, where: random.pick(['wire', 'file'] as const), damage }
  },

  async run({ seed, where, damage }) {
    const random = new SeededRandom(seed)
    const disk = new MemoryDisk()
    await disk.makeDirectory(SNAPSHOTS)
    const sent = randomSnapshot(random)
    if (where === 'file') await checkInstall(disk, sent, damage)
    else await checkReceiver(random, disk, sent, damage)
  },
})

function randomSnapshot(random: SeededRandom): SentSnapshot {
  const voters = Array.from({ length: random.between(0, 3) }, (_, i) => BigInt(i + 1))
  const none = { learners: [], votersOutgoing: [], learnersNext: [], autoLeave: false }
  const index = random.between(1, 1e6)
  const metadata = { index, term: random.between(1, 9), confState: { voters, ...none } }
  const encoder = new SnapshotEncoder()
  const parts = [encoder.encodeMetadata(metadata)]
  const tables = new Map<string, readonly SnapshotEntry[]>()
  for (const table of TABLES) {
    const keys = Array.from({ length: random.between(0, 8) }, (_, i) => `k${i}`)
    const entries = keys.map((key): SnapshotEntry => [key, random.bytes(random.between(0, 200))])
    tables.set(table, entries)
    if (entries.length > 0) parts.push(encoder.encodeRecords(table, entries))
  }
  parts.push(encoder.encodeFooter())
  return { metadata, bytes: Buffer.concat(parts), tables }
}

/**
 * Applies all damage to the snapshot. There is only one file, so damage cannot move data between
 * files.
 */
async function applyAllDamage(
  bytes: Buffer,
  damage: readonly Damage[],
): Promise<Buffer | undefined> {
  const disk = new MemoryDisk()
  await disk.makeDirectory('/one')
  await writeAll(disk, '/one/file', bytes)
  for (const piece of damage) await applyDamage(disk, '/one', piece)
  return (await disk.list('/one')).length > 0 ? readAll(disk, '/one/file') : undefined
}

async function checkReceiver(
  random: SeededRandom,
  disk: Disk,
  sent: SentSnapshot,
  damage: readonly Damage[],
): Promise<void> {
  const arriving = await applyAllDamage(sent.bytes, damage)
  if (arriving === undefined) return
  const { metadata } = sent
  const receiver = new SnapshotReceiver({ disk, directory: SNAPSHOTS, metadata })
  let path: string | undefined
  try {
    for (const piece of splitRandomly(random, arriving, 12)) await receiver.write(piece)
    path = await receiver.finish()
  } catch (error) {
    if (!(error instanceof SnapshotDamaged)) throw error
  }
  const names = await disk.list(SNAPSHOTS)
  if (path === undefined) {
    if (arriving.equals(sent.bytes)) throw new Error('a valid snapshot was rejected')
    if (names.length > 0) throw new Error(`rejected, but left the files ${names.join()}`)
    return
  }
  if (!isDeepStrictEqual(names, [snapshotName(metadata)]))
    throw new Error(`left the files ${names.join()}`)
  if (!(await readAll(disk, path)).equals(sent.bytes))
    throw new Error('accepted data that differs from what was sent')
}

async function checkInstall(
  disk: Disk,
  sent: SentSnapshot,
  damage: readonly Damage[],
): Promise<void> {
  const damaged = await applyAllDamage(sent.bytes, damage)
  if (damaged === undefined) return
  const path = `${SNAPSHOTS}/${snapshotName(sent.metadata)}`
  await writeAll(disk, path, damaged)
  for (const found of await findSnapshots(disk, SNAPSHOTS))
    if (!isDeepStrictEqual(found.metadata, sent.metadata))
      throw new Error('found an invalid snapshot')
  const databases = new MemoryDatabases()
  const old = await databases.open(DATABASE, TABLES)
  await old.write([{ table: 'kv', key: 'old', value: Uint8Array.of(1) }])
  await old.close()
  let isInstalled = true
  try {
    await installSnapshot({ disk, databases, path, databasePath: DATABASE, tables: TABLES })
  } catch (error) {
    if (!(error instanceof SnapshotDamaged)) throw error
    isInstalled = false
  }
  if (isInstalled !== damaged.equals(sent.bytes))
    throw new Error(isInstalled ? 'installed a damaged snapshot' : 'rejected a valid snapshot')
  await checkTables(databases, isInstalled ? sent.tables : undefined)
}

/** Checks that the database has these tables, or only the old state. */
async function checkTables(databases: MemoryDatabases, tables: SentSnapshot['tables'] | undefined) {
  const database = await databases.open(DATABASE, TABLES)
  for (const table of TABLES) {
    const old: SnapshotEntry[] = table === 'kv' ? [['old', Uint8Array.of(1)]] : []
    const expected = (tables?.get(table) ?? (tables ? [] : old)).map(printable)
    const found = [...database.entries(table)].map(printable)
    if (!isDeepStrictEqual(found, expected))
      throw new Error(`${table} contains ${JSON.stringify(found)}, not ${JSON.stringify(expected)}`)
  }
  await database.close()
}

function printable([key, value]: SnapshotEntry): readonly [string, string] {
  return [key, Buffer.from(value).toString('hex')]
}
