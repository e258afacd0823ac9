/**
 * Uses databases on a full disk or with little address space, and prints one line for each outcome.
 * Its arguments are the name of a scenario and an empty directory.
 */

import { execFileSync } from 'node:child_process'
import { readFileSync, rmSync, statfsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { nodeClock } from '../../client/host/clock-node.js'
import type { Database } from '../../server/host/database/database.js'
import { LmdbDatabases } from '../../server/host/database/lmdb.js'
import { DefragmentableDatabase } from '../../server/storage/defragmentable-database.js'
import { TABLES } from '../../server/storage/tables.js'

const MIB = 2 ** 20
const [scenario, directory] = process.argv.slice(2) as [keyof typeof SCENARIOS, string]
const databases = new LmdbDatabases()
const table = TABLES[0]!

const open = (name: string) =>
  DefragmentableDatabase.open({
    databases,
    clock: nodeClock,
    path: join(directory, name),
    sliceRecords: 1000,
  })

/** Writes values of 1 MiB, eight in a batch. */
async function write(database: Database, prefix: string, batches: number): Promise<void> {
  const value = new Uint8Array(MIB)
  for (let batch = 0; batch < batches; batch++)
    await database.write([...'01234567'].map((i) => ({ table, key: prefix + batch + i, value })))
}

async function report(name: string, step: Promise<unknown>): Promise<void> {
  const outcome = await step.then(
    () => 'works',
    (error: Error) => error.message,
  )
  console.log(`\n${name}: ${outcome}`)
}

function leaveDiskSpace(bytes: number): void {
  const filler = join(directory, 'filler')
  rmSync(filler, { force: true })
  const { bavail, bsize } = statfsSync(directory)
  writeFileSync(filler, Buffer.alloc(bavail * bsize - bytes))
}

function leaveAddressSpace(bytes: number): void {
  const [, kib] = /VmSize:\s+(\d+)/.exec(readFileSync('/proc/self/status', 'latin1'))!
  execFileSync('prlimit', [`--pid=${process.pid}`, `--as=${1024 * Number(kib) + bytes}:`])
}

const SCENARIOS = {
  async disk() {
    // LMDB's error message contains the position, so its length depends on the size of the file.
    const large = await open('large')
    await write(large, 'old', 13)
    await large.close()
    leaveDiskSpace(0)
    for (let round = 0; round < 8; round++) {
      const database = await open('large')
      await report('write', write(database, 'new', 1))
      await database.close()
    }
    for (let pages = 0; pages < 24; pages++) {
      leaveDiskSpace(4096 * pages)
      await report(
        'create',
        open('new').then((database) => write(database, '', 1).finally(() => database.close())),
      )
      await databases.remove(join(directory, 'new'))
    }
  },

  async addressSpace() {
    // Starts the threads, each of which reserves address space for its stack.
    const first = await open('db')
    await write(first, 'first', 1)
    await first.close()
    leaveAddressSpace(800 * MIB)
    let database = await open('db')
    await report('small defragmentation', database.defragment())
    await report('write until full', write(database, 'many', 100))
    const { totalBytes } = database.sizes()
    await database.close()
    leaveAddressSpace(450 * MIB)
    await report('open with less', open('db'))
    leaveAddressSpace(totalBytes + 550 * MIB)
    database = await open('db')
    await report('large defragmentation', database.defragment())
    await report('write afterwards', write(database, 'last', 1))
    await database.close()
  },
}

await SCENARIOS[scenario]()
