/** An open LMDB file, with one named LMDB database per table. */

import type { RootDatabase, Database as Store, Transaction } from 'lmdb'
import { ConclaveError } from '../../../client/errors.js'
import { allocate, copyBytes } from '../../../client/wire/allocate.js'
import { type Checksums, describeMismatch, SEAL_KEY } from './checksums.js'
import type { Database, DatabaseSnapshot, DatabaseWrite, KeyRange } from './database.js'
import { DatabaseDamaged } from './database-damaged.js'
import { assertKey, KEY_BYTES_MAX, readKey, writeKey } from './key.js'
import { readCommitError, toDamageError, toSystemError } from './lmdb-errors.js'
import { createAddressSpaceError, estimateGrowth, type MemoryMap } from './lmdb-map.js'
import { ReadVerifier } from './read-verifier.js'

type Table = Store<Uint8Array, string>
type Root = RootDatabase<Uint8Array, string>

/** Options for `put`. The types of `lmdb` declare them only for `putSync`. */
const APPEND = { append: true } as never

/** Each append has a promise of its own. The promise of its batch reports the same error. */
const ignoreAppendError = (): void => {}

/** The file of an {@link LmdbDatabase}. */
export interface DatabaseFile {
  /** Current path of the file. */
  readonly path: string
  /** Makes a commit durable. Undefined where LMDB does. */
  readonly sync?: (() => Promise<void>) | undefined
  /** Closes the file. Must call `closeEnvironment`, which ends LMDB's use of it. */
  close(closeEnvironment: () => Promise<void>): Promise<void>
}

/**
 * Opens or creates an LMDB file with the first map that fits.
 *
 * @param checksums those of the file's records.
 * @param noSync whether LMDB leaves all syncs to the caller.
 * @returns undefined if no map fits into the address space.
 */
export async function openLmdbDatabase(
  file: DatabaseFile,
  tables: readonly string[],
  maps: readonly MemoryMap[],
  checksums: Checksums,
  noSync = false,
): Promise<Database | undefined> {
  const { open } = await loadLmdb()
  const options = {
    noSubdir: true,
    noSync,
    encoding: 'binary' as const,
    keyEncoder,
    maxDbs: tables.length,
    // Makes a commit durable before it resolves, and before readers see it.
    overlappingSync: false,
    // With `eventTurnBatching`, a failed commit also causes an unhandled rejection.
    eventTurnBatching: false,
    permissionsMode: 0o600,
  }
  for (const map of maps) {
    let root: Root | undefined
    try {
      root = open<Uint8Array, string>(file.path, {
        ...options,
        mapSize: map.bytes,
        remapChunks: false,
      })
      return new LmdbDatabase(file, root, tables, map, checksums)
    } catch (cause) {
      await root?.close()
      const damage = toDamageError(file.path, cause)
      if (damage) throw damage
      const error = toSystemError(file.path, cause)
      if (error.code === 'ENOMEM') continue
      error.message += `, open '${file.path}'`
      throw error
    }
  }
  return undefined
}

/**
 * Loads the package `lmdb`. Bundlers cannot include its native code. They do not follow an import
 * with a computed name, so a bundled program loads the installed package as well.
 */
async function loadLmdb(): Promise<typeof import('lmdb')> {
  const name = ['lmdb'].join()
  try {
    return (await import(name)) as typeof import('lmdb')
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException
    const reason = code === 'ERR_MODULE_NOT_FOUND' ? '' : ` (${message.split('\n')[0]})`
    throw new ConclaveError(
      'failed-precondition',
      `Could not load the package lmdb, which stores data on disk${reason}. Install lmdb and fs-native-extensions where the program runs, or use \`storage\` 'memory'. On Linux, lmdb needs glibc 2.34 or musl, or else a C++ compiler while it is installed.`,
      { cause: error },
    )
  }
}

class LmdbDatabase implements Database {
  onDamage: Database['onDamage']
  readonly #file: DatabaseFile
  readonly #root: Root
  readonly #map: MemoryMap
  readonly #tables = new Map<string, Table>()
  readonly #verifier: ReadVerifier
  readonly #snapshots = new Set<DatabaseSnapshot>()
  #sizes: { totalBytes: number; usedBytes: number } | undefined
  #pageBytes = 0
  /** Upper bound on the bytes by which the pending writes extend the file. */
  #reservedBytes = 0
  /** Settles when the sync after the last commit has ended. */
  #synced: Promise<void> | undefined
  #failure: unknown
  #isClosed = false

  constructor(
    file: DatabaseFile,
    root: Root,
    tables: readonly string[],
    map: MemoryMap,
    checksums: Checksums,
  ) {
    this.#file = file
    this.#verifier = new ReadVerifier(checksums, (detail) =>
      this.#fail(new DatabaseDamaged(file.path, detail)),
    )
    this.#root = root
    this.#map = map
    for (const name of tables)
      this.#tables.set(
        name,
        root.openDB({ name, encoding: 'binary', keyEncoder } as { name: string }),
      )
  }

  get(table: string, key: string): Uint8Array | undefined {
    this.#assertOpen()
    try {
      const reused = getTable(this.#tables, table).getBinaryFast(key)
      // `get` would allocate memory for each value.
      return this.#verifier.verify(table, key, reused && copyBytes(reused, allocate(reused.length)))
    } catch (error) {
      return this.#fail(error)
    }
  }

  entries(table: string, range: KeyRange = {}): Iterable<readonly [string, Uint8Array]> {
    this.#assertOpen()
    const store = getTable(this.#tables, table)
    const select = () => this.#verifier.select(() => this.#root.get(SEAL_KEY))
    return this.#scan(table, range.sharesBuffers ? withPooledValues(store) : store, range, select)
  }

  async write(batch: readonly DatabaseWrite[]): Promise<void> {
    this.#assertOpen()
    if (this.#failure) throw this.#failure
    // Validate all writes first: LMDB would commit the writes that precede an invalid one.
    for (const { table, key } of batch) {
      getTable(this.#tables, table)
      assertKey(key)
    }
    if (batch.length > 0) await this.#commit(batch)
  }

  async #commit(batch: readonly DatabaseWrite[]): Promise<void> {
    const reservedBytes = this.#map.canGrow ? 0 : this.#reserve(batch)
    // Behind another batch, the transaction's id is not known, and the seal does not count yet.
    const isOverlapping = this.#verifier.hasPendingCommits
    const { lastTxnId } = this.#root.getStats() as Stats
    const commit = this.#verifier.beginCommit(batch, lastTxnId + 1)
    try {
      await this.#root.batch(() => {
        for (const { table, key, value, isAppend } of batch) {
          const store = getTable(this.#tables, table)
          if (!value) store.remove(key)
          else if (isAppend) store.put(key, value, APPEND).catch(ignoreAppendError)
          else store.put(key, value)
        }
        this.#root.put(SEAL_KEY, commit.seal)
      })
      this.#verifier.endCommit(commit)
      this.#sizes = undefined
      this.#reservedBytes -= reservedBytes
      const { sync } = this.#file
      if (sync !== undefined) {
        this.#synced = this.#synced?.then(sync) ?? sync()
        await this.#synced
      }
    } catch (error) {
      const [{ path }, cause] = [this.#file, await readCommitError(error)]
      this.#failure = toDamageError(path, cause) ?? toSystemError(path, cause)
      throw this.#failure
    }
    const isLast = !this.#verifier.hasPendingCommits && !this.#isClosed && !this.#failure
    if (isOverlapping && isLast) await this.#commit([])
  }

  snapshot(): DatabaseSnapshot {
    this.#assertOpen()
    const transaction = this.#root.useReadTransaction()
    const checksums = this.#verifier.select(() => this.#root.get(SEAL_KEY, { transaction }))
    const getOpenTable = (name: string): Table => {
      if (!this.#snapshots.has(snapshot)) throw new Error('The snapshot is closed')
      return getTable(this.#tables, name)
    }
    const snapshot: DatabaseSnapshot = {
      get: (table, key) => {
        try {
          const value = getOpenTable(table).get(key, { transaction })
          return this.#verifier.verify(table, key, value, checksums)
        } catch (error) {
          return this.#fail(error)
        }
      },
      entries: (table, range = {}) =>
        this.#scan(
          table,
          withPooledValues(getOpenTable(table)),
          range,
          () => checksums,
          transaction,
        ),
      close: () => {
        if (this.#snapshots.delete(snapshot)) transaction.done()
      },
    }
    this.#snapshots.add(snapshot)
    return snapshot
  }

  sizes(): { totalBytes: number; usedBytes: number } {
    if (!this.#sizes) {
      this.#assertOpen()
      let totalBytes = 0
      let usedBytes = 0
      for (const table of this.#tables.values()) {
        const stats = table.getStats() as Stats
        const pages = stats.treeBranchPageCount + stats.treeLeafPageCount + stats.overflowPages
        usedBytes += pages * stats.pageSize
        this.#pageBytes = stats.pageSize
        totalBytes = (stats.lastPageNumber + 1) * stats.pageSize
      }
      this.#sizes = { totalBytes, usedBytes }
    }
    return this.#sizes
  }

  async close(): Promise<void> {
    if (this.#isClosed) return
    this.#isClosed = true
    for (const snapshot of this.#snapshots) snapshot.close()
    await this.#file.close(async () => {
      await this.#root.close()
      await this.#synced?.catch(() => {})
    })
  }

  /** Returns the entries of a range. Fails at the first one that is wrong or missing. */
  *#scan(
    name: string,
    table: Table,
    range: KeyRange,
    select: () => Checksums,
    transaction?: Transaction,
  ): Generator<readonly [string, Uint8Array]> {
    let { limit: remaining = Number.POSITIVE_INFINITY } = range
    if (range.to === '' || remaining <= 0) return
    const expected = select().startScan(name, range)
    if (range.needsOnlyLengths) return yield* expected.listBlank(remaining)
    const createMismatch = () => new DatabaseDamaged(this.#file.path, describeMismatch(name))
    const options = { ...toRangeOptions(range), ...(transaction && { transaction }) }
    try {
      for (const { key, value } of table.getRange(options)) {
        if (!expected.isNext(key, value)) throw createMismatch()
        remaining--
        yield [key, value]
      }
      if (remaining > 0 && expected.hasMore()) throw createMismatch()
    } catch (error) {
      this.#fail(error)
    }
  }

  /** Throws the error of a read. After damage, nothing that depends on the read may be written. */
  #fail(cause: unknown): never {
    const error = toDamageError(this.#file.path, cause) ?? cause
    if (error instanceof DatabaseDamaged && !(this.#failure instanceof DatabaseDamaged)) {
      this.#failure = error
      this.onDamage?.(error)
    }
    throw error
  }

  /** Reserves room for a batch in a map that cannot grow. Returns its size in bytes. */
  #reserve(batch: readonly DatabaseWrite[]): number {
    const fileBytes = this.sizes().totalBytes + this.#reservedBytes
    const bytes = Math.ceil(estimateGrowth(batch, fileBytes, this.#pageBytes))
    if (fileBytes + bytes > this.#map.bytes) {
      this.#failure = createAddressSpaceError(this.#file.path, fileBytes)
      throw this.#failure
    }
    this.#reservedBytes += bytes
    return bytes
  }

  #assertOpen(): void {
    if (this.#isClosed) throw new Error('The database is closed')
  }
}

/**
 * The result of `getStats`, for which `lmdb` has no type. The counts of pages are for one table,
 * the rest is for the whole file.
 */
interface Stats {
  readonly pageSize: number
  readonly treeBranchPageCount: number
  readonly treeLeafPageCount: number
  readonly overflowPages: number
  readonly lastPageNumber: number
  readonly lastTxnId: number
}

/** Encodes each character of a key as one byte. */
const keyEncoder = {
  writeKey(key: string, target: Buffer, start: number): number {
    if (key.length > KEY_BYTES_MAX) assertKey(key)
    return writeKey(target, start, key)
  },
  readKey,
}

/**
 * Converts a range. For a reverse one, `lmdb` expects the upper bound in `start` and the lower one in
 * `end`. An empty key means no bound.
 */
function toRangeOptions({ from = '', to, reverse = false, limit }: KeyRange) {
  const bounds = reverse
    ? { start: to ?? '', end: from, reverse, exclusiveStart: to !== undefined, inclusiveEnd: true }
    : { start: from, end: to ?? '' }
  return limit === undefined ? bounds : { ...bounds, limit }
}

function getTable(tables: ReadonlyMap<string, Table>, name: string): Table {
  const table = tables.get(name)
  if (!table) throw new Error(`There is no table ${name}`)
  return table
}

/** Size in bytes of the buffers that values share. Values above a quarter of it get their own. */
const POOL_BYTES = 64 * 1024

/**
 * Returns a handle for long scans of a table, whose values share buffers: by default, `lmdb`
 * allocates memory for each. A caller that keeps one value keeps its whole buffer in memory.
 */
function withPooledValues<Table extends object>(table: Table): Table {
  return Object.assign(Object.create(table), { decoder: { decode: copy }, decoderCopies: true })
}

let pool = new ArrayBuffer(0)
let usedBytes = POOL_BYTES

/** Copies a value out of the buffer that `lmdb` reuses for each read. */
function copy(source: Uint8Array, size: number): Uint8Array {
  if (size > POOL_BYTES / 4) return new Uint8Array(source.buffer, source.byteOffset, size).slice()
  if (usedBytes + size >= POOL_BYTES) {
    pool = new ArrayBuffer(POOL_BYTES)
    usedBytes = 0
  }
  usedBytes += size
  return copyBytes(source, new Uint8Array(pool, usedBytes - size, size))
}
