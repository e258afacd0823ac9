/** Databases on disk: one LMDB file each, with one named LMDB database per table. */

import { constants, statfsSync } from 'node:fs'
import {
  access,
  type FileHandle,
  lchown,
  open as openFile,
  rename,
  rm,
  statfs,
} from 'node:fs/promises'
import { dirname } from 'node:path'
import { getSystemErrorName } from 'node:util'
import type { RootDatabase, Database as Store, Transaction } from 'lmdb'
import type {
  Database,
  DatabaseReader,
  DatabaseSnapshot,
  Databases,
  DatabaseWrite,
  KeyRange,
} from './database.js'
import { assertKey, KEY_BYTES_MAX } from './database-key.js'
import { checkDatabase } from './database-lmdb-check.js'
import { withPooledValues } from './database-lmdb-scan.js'
import { shrinkUnlinkedFile } from './database-lmdb-shrink.js'

/** Options for {@link LmdbDatabases}. */
export interface LmdbDatabasesOptions {
  /**
   * Initial size of each file's memory map in bytes. A file that outgrows its map is mapped again.
   * Default 64 GiB.
   */
  readonly mapBytes?: number
}

type Table = Store<Uint8Array, string>

/** Options for `put`. The types of `lmdb` declare them only for `putSync`. */
const APPEND = { append: true } as never

/** Each append has a promise of its own. The promise of its batch reports the same error. */
const ignoreAppendError = (): void => {}

/** The file of an open database. */
interface OpenFile {
  path: string
  /**
   * Set once the file has been replaced. Closing its last descriptor frees its blocks, which takes
   * long. LMDB would do that on the event loop, so this handle is closed after LMDB's.
   */
  lastHandle?: FileHandle
  /** Whether the replacement is durable, so that no crash can bring this file back. */
  isObsolete?: boolean
}

/**
 * Implements {@link Databases} with LMDB.
 *
 * Reads go through a memory map without system calls. All reads in a turn of the event loop share a
 * read transaction, which ends with the turn or the next commit.
 */
export class LmdbDatabases implements Databases {
  readonly #mapBytes: number
  /** Open databases by path. LMDB does not support opening a file twice in the same process. */
  readonly #open = new Map<string, OpenFile>()

  constructor(options: LmdbDatabasesOptions = {}) {
    this.#mapBytes = options.mapBytes ?? 64 * 2 ** 30
  }

  async open(path: string, tables: readonly string[]): Promise<Database> {
    if (this.#open.has(path)) throw new Error(`${path}: this database is already open`)
    const file: OpenFile = { path }
    this.#open.set(path, file)
    try {
      if (await exists(path)) await checkDatabase(path)
      else await this.#create(path, tables)
      return new LmdbDatabase(file, await this.#openEnvironment(path, tables), tables, () => {
        if (this.#open.get(file.path) === file) this.#open.delete(file.path)
      })
    } catch (error) {
      this.#open.delete(path)
      throw error
    }
  }

  async replace(from: string, to: string): Promise<void> {
    const [moved, replaced] = [this.#open.get(from), this.#open.get(to)]
    if (moved && replaced) return this.#replaceOpen(moved, replaced)
    this.#assertClosed(from)
    this.#assertClosed(to)
    await move(from, to)
  }

  async remove(path: string): Promise<void> {
    this.#assertClosed(path)
    await removeFile(path)
    await removeFile(toLockFilePath(path))
  }

  async readFreeBytes(path: string): Promise<number> {
    const { bavail, blocks, bsize } = await statfs(dirname(path))
    // File systems without a limit, such as ramfs, report no blocks at all.
    return blocks === 0 ? Number.POSITIVE_INFINITY : bavail * bsize
  }

  async #replaceOpen(moved: OpenFile, replaced: OpenFile): Promise<void> {
    const [from, to] = [moved.path, replaced.path]
    replaced.lastHandle = await openFile(to, 'r+')
    // If root runs a command on a member's directory, the member must still own its files.
    if (process.geteuid?.() === 0) {
      const { uid, gid } = await replaced.lastHandle.stat()
      if (uid !== 0) for (const path of [from, toLockFilePath(from)]) await lchown(path, uid, gid)
    }
    await rename(from, to)
    moved.path = to
    this.#open.set(to, moved)
    this.#open.delete(from)
    await rename(toLockFilePath(from), toLockFilePath(to))
    await syncPath(dirname(to))
    replaced.isObsolete = true
  }

  /** Creates a file under a temporary name, so that a crash leaves no incomplete database. */
  async #create(path: string, tables: readonly string[]): Promise<void> {
    const draft = `${path}.new`
    await this.remove(draft)
    // LMDB would sync once for each table, and block the event loop meanwhile.
    const environment = await this.#openEnvironment(draft, tables, { noSync: true })
    try {
      await new LmdbDatabase({ path: draft }, environment, tables, () => {}).close()
    } catch (error) {
      await environment.close()
      await this.remove(draft)
      throw error
    }
    await syncPath(draft)
    await move(draft, path)
  }

  async #openEnvironment(
    path: string,
    tables: readonly string[],
    { noSync } = { noSync: false },
  ): Promise<RootDatabase<Uint8Array, string>> {
    const { open } = await loadLmdb()
    const options = {
      noSubdir: true,
      noSync,
      encoding: 'binary' as const,
      keyEncoder,
      maxDbs: tables.length,
      mapSize: this.#mapBytes,
      // Makes a commit durable before it resolves, and before readers see it.
      overlappingSync: false,
      // With `eventTurnBatching`, a failed commit also causes an unhandled rejection.
      eventTurnBatching: false,
      permissionsMode: 0o600,
    }
    return open<Uint8Array, string>(path, options)
  }

  #assertClosed(path: string): void {
    if (this.#open.has(path)) throw new Error(`${path}: this database is open`)
  }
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
    if ((error as NodeJS.ErrnoException).code !== 'ERR_MODULE_NOT_FOUND') throw error
    throw new Error(
      "Could not load the package lmdb, which stores data on disk. Install lmdb and fs-native-extensions where the program runs, or use `storage` 'memory'.",
      { cause: error },
    )
  }
}

class LmdbDatabase implements Database {
  readonly #file: OpenFile
  readonly #root: RootDatabase<Uint8Array, string>
  readonly #tables = new Map<string, Table>()
  readonly #snapshots = new Set<LmdbSnapshot>()
  readonly #onClosed: () => void
  #sizes: { totalBytes: number; usedBytes: number } | undefined
  #failure: unknown
  #isClosed = false

  constructor(
    file: OpenFile,
    root: RootDatabase<Uint8Array, string>,
    tables: readonly string[],
    onClosed: () => void,
  ) {
    this.#file = file
    this.#root = root
    this.#onClosed = onClosed
    for (const name of tables)
      this.#tables.set(
        name,
        root.openDB({ name, encoding: 'binary', keyEncoder } as { name: string }),
      )
  }

  get(table: string, key: string): Uint8Array | undefined {
    this.#assertOpen()
    return getTable(this.#tables, table).get(key)
  }

  entries(table: string, range: KeyRange = {}): Iterable<readonly [string, Uint8Array]> {
    this.#assertOpen()
    const store = getTable(this.#tables, table)
    return readEntries(range.sharesBuffers ? withPooledValues(store) : store, range, undefined)
  }

  async write(batch: readonly DatabaseWrite[]): Promise<void> {
    this.#assertOpen()
    if (this.#failure) throw this.#failure
    // Validate all writes first: LMDB would commit the writes that precede an invalid one.
    for (const { table, key } of batch) {
      getTable(this.#tables, table)
      assertKey(key)
    }
    if (batch.length === 0) return
    try {
      await this.#root.batch(() => {
        for (const { table, key, value, isAppend } of batch) {
          const store = getTable(this.#tables, table)
          if (!value) store.remove(key)
          else if (isAppend) store.put(key, value, APPEND).catch(ignoreAppendError)
          else store.put(key, value)
        }
      })
    } catch (error) {
      this.#failure = createWriteError(this.#file.path, await readCommitError(error))
      throw this.#failure
    }
    this.#sizes = undefined
  }

  snapshot(): DatabaseSnapshot {
    this.#assertOpen()
    const snapshot = new LmdbSnapshot(this.#tables, this.#root.useReadTransaction(), () =>
      this.#snapshots.delete(snapshot),
    )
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
    const { lastHandle, isObsolete } = this.#file
    // After a failure, closing frees the rest of the file.
    if (lastHandle && isObsolete) await shrinkUnlinkedFile(lastHandle).catch(() => {})
    await this.#root.close()
    await lastHandle?.close()
    this.#onClosed()
  }

  #assertOpen(): void {
    if (this.#isClosed) throw new Error('The database is closed')
  }
}

class LmdbSnapshot implements DatabaseSnapshot, DatabaseReader {
  readonly #tables: ReadonlyMap<string, Table>
  readonly #onClosed: () => void
  #transaction: Transaction | undefined

  constructor(tables: ReadonlyMap<string, Table>, transaction: Transaction, onClosed: () => void) {
    this.#tables = tables
    this.#transaction = transaction
    this.#onClosed = onClosed
  }

  get(table: string, key: string): Uint8Array | undefined {
    return getTable(this.#tables, table).get(key, { transaction: this.#getOpenTransaction() })
  }

  entries(table: string, range: KeyRange = {}): Iterable<readonly [string, Uint8Array]> {
    const pooled = withPooledValues(getTable(this.#tables, table))
    return readEntries(pooled, range, this.#getOpenTransaction())
  }

  close(): void {
    this.#transaction?.done()
    this.#transaction = undefined
    this.#onClosed()
  }

  #getOpenTransaction(): Transaction {
    if (!this.#transaction) throw new Error('The snapshot is closed')
    return this.#transaction
  }
}

/**
 * The result of `getStats`, for which `lmdb` has no type. `lastPageNumber` is for the whole file,
 * the other page counts are for one table.
 */
interface Stats {
  readonly pageSize: number
  readonly treeBranchPageCount: number
  readonly treeLeafPageCount: number
  readonly overflowPages: number
  readonly lastPageNumber: number
}

/** The method of `Buffer` that decodes latin1 fastest. */
interface KeySource {
  latin1Slice(start: number, end: number): string
}

/** Encodes each character of a key as one byte. */
const keyEncoder = {
  writeKey(key: string, target: Buffer, start: number): number {
    const length = key.length
    if (length > KEY_BYTES_MAX) assertKey(key)
    // For short keys a loop is faster than a native call.
    for (let i = 0; i < length; i++) target[start + i] = key.charCodeAt(i)
    return start + length
  },
  readKey(source: KeySource, start: number, end: number): string {
    return source.latin1Slice(start, end)
  },
}

/**
 * Reads the entries of a range. For a reverse range, `lmdb` expects the upper bound in `start` and
 * the lower one in `end`. An empty key means no bound.
 */
function* readEntries(
  table: Table,
  range: KeyRange,
  transaction: Transaction | undefined,
): Generator<readonly [string, Uint8Array]> {
  const { from = '', to, reverse = false, limit } = range
  if (to === '' || (limit !== undefined && limit <= 0)) return
  const options = {
    ...(reverse
      ? {
          start: to ?? '',
          end: from,
          reverse,
          exclusiveStart: to !== undefined,
          inclusiveEnd: true,
        }
      : { start: from, end: to ?? '' }),
    ...(limit === undefined ? {} : { limit }),
    ...(transaction ? { transaction } : {}),
  }
  for (const { key, value } of table.getRange(options)) yield [key, value]
}

function getTable(tables: ReadonlyMap<string, Table>, name: string): Table {
  const table = tables.get(name)
  if (!table) throw new Error(`There is no table ${name}`)
  return table
}

/** Waits for the cause of a failed commit, which `lmdb` reports as a rejected promise. */
async function readCommitError(error: unknown): Promise<unknown> {
  const { commitError } = error as { commitError?: Promise<never> }
  return commitError ? commitError.catch((cause) => cause) : error
}

/**
 * Adds the system's error code to an LMDB error. LMDB often reports a full disk as an I/O error.
 */
function createWriteError(path: string, cause: unknown): Error {
  const { code: errno, message } = Object(cause) as { code?: unknown; message?: unknown }
  const named = typeof errno === 'number' && errno > 0 ? getSystemErrorName(-errno) : undefined
  const code = named !== 'EDQUOT' && isFull(dirname(path)) ? 'ENOSPC' : named
  const text = code === 'ENOSPC' ? 'no space left on device' : String(message ?? cause)
  return Object.assign(new Error(code ? `${code}: ${text}` : text, { cause }), { code, path })
}

/**
 * A disk with fewer free bytes than this counts as full: a commit that fails for lack of space may
 * leave a few blocks unused.
 */
const FREE_BYTES_MIN = 2 ** 16

function isFull(directory: string): boolean {
  try {
    const { bavail, bsize } = statfsSync(directory)
    return bavail * bsize < FREE_BYTES_MIN
  } catch {
    return false
  }
}

const toLockFilePath = (path: string) => `${path}-lock`

const removeFile = (path: string) => rm(path, { force: true })

function exists(path: string): Promise<boolean> {
  return access(path, constants.F_OK).then(
    () => true,
    (error: NodeJS.ErrnoException) => {
      if (error.code === 'ENOENT') return false
      throw error
    },
  )
}

/** Renames a closed database file durably, replacing the target. */
async function move(from: string, to: string): Promise<void> {
  await rename(from, to)
  await removeFile(toLockFilePath(from))
  await syncPath(dirname(to))
}

/** Makes the content of a file, or the renames in a directory, durable. */
async function syncPath(path: string): Promise<void> {
  const handle = await openFile(path, 'r')
  try {
    await handle.sync()
  } finally {
    await handle.close()
  }
}
