/** Databases on disk: opens, replaces and removes LMDB files. */

import { type FileHandle, lchown, open as openFile, statfs, truncate } from 'node:fs/promises'
import { dirname } from 'node:path'
import {
  renameFile,
  syncDirectory,
  syncFile,
  withFile,
} from '../../../client/host/files/file-system.js'
import { Checksums } from './checksums.js'
import type { Database, Databases, OpenOptions } from './database.js'
import { checkDatabase } from './lmdb-check.js'
import { type DatabaseFile, openLmdbDatabase } from './lmdb-environment.js'
import {
  allocateLockFile,
  markCopyAsCurrent,
  moveDatabase,
  readFileSize,
  removeDatabase,
  resolveCopies,
  toCopyPath,
  toLockFilePath,
} from './lmdb-files.js'
import { createAddressSpaceError, planMaps } from './lmdb-map.js'

/** Options for {@link LmdbDatabases}. */
export interface LmdbDatabasesOptions {
  /**
   * Initial size of each file's memory map in bytes. A file that outgrows its map is mapped again.
   * Default 64 GiB. If address space is scarce, maps are smaller and do not grow.
   */
  readonly mapBytes?: number
  /** Whether open files can be renamed. Default true, except on Windows. */
  readonly canRenameOpenFiles?: boolean
}

/**
 * Whether LMDB's commits flush the drive's cache. Their last write relies on O_DSYNC, which does not
 * on macOS, or on Windows' write-through mode, which many drives ignore.
 */
const HAS_DURABLE_COMMITS = process.platform === 'linux'

/** The file of an open database. */
interface OpenFile {
  /** Where the file is. Differs from the path of its database if `copyOf` is set. */
  path: string
  /** Path of the database that the file has been created to replace, without a rename. */
  readonly copyOf: string | undefined
  /**
   * For syncs, and for a replaced file: closing its last descriptor frees its blocks, which takes
   * long. LMDB would do that on the event loop, so this handle is closed after LMDB's.
   */
  handle?: FileHandle
  /** Set from the start of a replacement, after which a crash may bring back either file. */
  isReplacing?: boolean
  /** Whether the file has been replaced durably, so that no crash can bring it back. */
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
  readonly #canRenameOpenFiles: boolean
  /** Open databases by path. LMDB does not support opening a file twice in the same process. */
  readonly #open = new Map<string, OpenFile>()
  /** All open files, including replaced ones. */
  readonly #files = new Set<OpenFile>()
  #copyCount = 0

  constructor(options: LmdbDatabasesOptions = {}) {
    this.#mapBytes = options.mapBytes ?? 64 * 2 ** 30
    this.#canRenameOpenFiles = options.canRenameOpenFiles ?? process.platform !== 'win32'
  }

  async open(
    path: string,
    tables: readonly string[],
    options: OpenOptions = {},
  ): Promise<Database> {
    const { replaces, onRecord } = options
    if (this.#open.has(path)) throw new Error(`${path}: this database is already open`)
    const copyOf = this.#canRenameOpenFiles ? undefined : replaces
    const filePath = copyOf === undefined ? path : toCopyPath(copyOf, ++this.#copyCount)
    const file: OpenFile = { path: filePath, copyOf }
    this.#open.set(path, file)
    this.#files.add(file)
    try {
      await resolveCopies(path)
      if ((await readFileSize(filePath)) === undefined) await this.#create(filePath, tables)
      const checked = await checkDatabase(filePath, onRecord)
      if (!HAS_DURABLE_COMMITS) file.handle = await openFile(filePath, 'r+')
      const databaseFile: DatabaseFile = {
        get path() {
          return file.path
        },
        sync: HAS_DURABLE_COMMITS ? undefined : () => syncFile(file.handle!),
        close: (closeEnvironment) => this.#close(file, closeEnvironment),
      }
      return await this.#map(databaseFile, tables, {
        ...checked,
        isReplacement: replaces !== undefined,
      })
    } catch (error) {
      await this.#close(file, async () => {}).catch(() => {})
      throw error
    }
  }

  async replace(from: string, to: string): Promise<void> {
    const [moved, replaced] = [this.#open.get(from), this.#open.get(to)]
    if (moved && replaced) return this.#replaceOpen(from, to, moved, replaced)
    this.#assertClosed(from)
    this.#assertClosed(to)
    await resolveCopies(to)
    await moveDatabase(from, to)
  }

  async remove(path: string): Promise<void> {
    this.#assertClosed(path)
    await resolveCopies(path)
    await removeDatabase(path)
  }

  async readFreeBytes(path: string): Promise<number> {
    const { bavail, blocks, bsize } = await statfs(dirname(path))
    // File systems without a limit, such as ramfs, report no blocks at all.
    return blocks === 0 ? Number.POSITIVE_INFINITY : bavail * bsize
  }

  async #replaceOpen(from: string, to: string, moved: OpenFile, replaced: OpenFile): Promise<void> {
    moved.isReplacing = true
    if (moved.copyOf === undefined) await renameOpenFile(moved, replaced)
    else await markCopyAsCurrent(moved.path)
    this.#open.set(to, moved)
    this.#open.delete(from)
    replaced.isObsolete = true
  }

  async #close(file: OpenFile, closeEnvironment: () => Promise<void>): Promise<void> {
    try {
      // After a failure, closing frees the rest of the file.
      if (file.handle && file.isObsolete) await shrinkUnlinkedFile(file.handle).catch(() => {})
      await closeEnvironment()
      await file.handle?.close()
      if (!this.#canRenameOpenFiles) await discardIfUnused(file)
    } finally {
      this.#files.delete(file)
      for (const [path, each] of this.#open) if (each === file) this.#open.delete(path)
    }
    const path = file.copyOf ?? file.path
    const isInUse = [...this.#files].some((each) => (each.copyOf ?? each.path) === path)
    if (!this.#canRenameOpenFiles && !isInUse) await resolveCopies(path)
  }

  /** Creates a file under a temporary name, so that a crash leaves no incomplete database. */
  async #create(path: string, tables: readonly string[]): Promise<void> {
    const draft: DatabaseFile = { path: `${path}.new`, close: (close) => close() }
    await removeDatabase(draft.path)
    try {
      // LMDB would sync once for each table, and block the event loop meanwhile.
      await (await this.#map(draft, tables, { noSync: true })).close()
      await withFile(draft.path, 'r+', syncFile)
    } catch (error) {
      await removeDatabase(draft.path)
      throw error
    }
    await moveDatabase(draft.path, path)
  }

  async #map(
    file: DatabaseFile,
    tables: readonly string[],
    { dataBytes = 0, checksums = new Checksums(), isReplacement = false, noSync = false },
  ): Promise<Database> {
    await allocateLockFile(file.path)
    const maps = planMaps({ dataBytes, wantedBytes: this.#mapBytes, isReplacement })
    const database = await openLmdbDatabase(file, tables, maps, checksums, noSync)
    if (database === undefined) throw createAddressSpaceError(file.path, dataBytes)
    return database
  }

  #assertClosed(path: string): void {
    if (this.#open.has(path)) throw new Error(`${path}: this database is open`)
  }
}

async function renameOpenFile(moved: OpenFile, replaced: OpenFile): Promise<void> {
  const [from, to] = [moved.path, replaced.path]
  replaced.handle ??= await openFile(to, 'r+')
  // If root runs a command on a member's directory, the member must still own its files.
  if (process.geteuid?.() === 0) {
    const { uid, gid } = await replaced.handle.stat()
    if (uid !== 0) for (const path of [from, toLockFilePath(from)]) await lchown(path, uid, gid)
  }
  await renameFile(from, to)
  moved.path = to
  await renameFile(toLockFilePath(from), toLockFilePath(to))
  await syncDirectory(dirname(to))
}

/** Frees a closed file that a copy has replaced, or a copy that has replaced nothing. */
async function discardIfUnused({ path, copyOf, isObsolete, isReplacing }: OpenFile): Promise<void> {
  if (copyOf !== undefined && (isObsolete || !isReplacing)) await removeDatabase(path)
  // The name stays, because it shows that the directory has a database.
  else if (isObsolete) await truncate(path)
}

const SHRINK_STEP_BYTES = 16 * 2 ** 20

/** Bytes that stay in a shrunk file. They include the meta pages, which LMDB may read until it is closed. */
const KEPT_BYTES = 2 ** 20

/**
 * Truncates a replaced file in steps, unless it has a name, such as a hard link. Freeing a gigabyte
 * at once delays the syncs of the log by hundreds of milliseconds, and blocks the event loop.
 */
async function shrinkUnlinkedFile(file: FileHandle): Promise<void> {
  const { nlink, size } = await file.stat()
  if (nlink > 0) return
  for (let bytes = size - SHRINK_STEP_BYTES; bytes >= KEPT_BYTES; bytes -= SHRINK_STEP_BYTES) {
    await file.truncate(bytes)
    await syncFile(file)
  }
}
