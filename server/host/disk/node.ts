/** The machine's file system. Creates directories with mode 0700 and files with mode 0600. */

import * as fs from 'node:fs'
import { mkdir, readdir, stat } from 'node:fs/promises'
import { removeFile, renameFile, syncDirectory } from '../../../client/host/files/file-system.js'
import { type Log, silentLog } from '../../../client/host/log.js'
import type { Disk, File, OpenMode, Release } from './disk.js'
import { DiskError } from './disk-error.js'
import { lockDirectory } from './lock.js'

/** Maximum number of buffers in a `writev` call (IOV_MAX on Linux and macOS). */
const BUFFERS_MAX = 1024

/** Whether a write with O_DSYNC also flushes the drive's cache. Elsewhere, only a sync does. */
const HAS_DURABLE_WRITES = process.platform === 'linux'

/** A write that blocks the event loop has at most this many bytes. */
const BLOCKING_BYTES_MAX = 16 * 1024
/** Writes block the event loop only while they take less than this many milliseconds on average. */
const BLOCKING_MS_MAX = 1.5
/** Weight of the newest write in that average. */
const AVERAGE_WEIGHT = 1 / 16

let ownsEventLoop = false

/** Declares that the process only runs a server. Otherwise no write blocks the event loop. */
export function allowBlockingWrites(): void {
  ownsEventLoop = true
}

const FLAGS: Readonly<Record<OpenMode, number>> = {
  read: fs.constants.O_RDONLY,
  write: fs.constants.O_RDWR,
  create: fs.constants.O_RDWR | fs.constants.O_CREAT | fs.constants.O_EXCL,
}

/** Implements {@link File} with a file descriptor. */
class NodeFile implements File {
  readonly #fd: number
  readonly #path: string
  #size: number
  /** A second descriptor, whose writes are durable. Undefined if it cannot be opened. */
  #durableFd: Promise<number | undefined> | undefined
  /** Moving average of the duration of the writes that may block, in milliseconds. */
  #smallWriteMs = 0
  /** Resolves when the last sync has ended. */
  #lastSync: Promise<void> = Promise.resolve()
  /** The error of the last sync that failed. */
  #syncError: unknown
  #isClosed = false

  constructor(fd: number, path: string, size: number) {
    this.#fd = fd
    this.#path = path
    this.#size = size
  }

  get size(): number {
    return this.#size
  }

  async readAt(offset: number, length: number): Promise<Uint8Array> {
    this.#assertOpen()
    const bytes = Buffer.allocUnsafe(Math.max(0, Math.min(length, this.#size - offset)))
    let filled = 0
    while (filled < bytes.length) {
      const left = bytes.length - filled
      const count = await toPromise<number>((done) =>
        fs.read(this.#fd, bytes, filled, left, offset + filled, done),
      )
      if (count === 0) break
      filled += count
    }
    return bytes.subarray(0, filled)
  }

  async writeAt(offset: number, chunks: readonly Uint8Array[]): Promise<void> {
    this.#assertOpen()
    let at = offset
    for (let first = 0; first < chunks.length; first += BUFFERS_MAX)
      at = await this.#writeAll(this.#fd, at, chunks.slice(first, first + BUFFERS_MAX))
  }

  async writeDurably(
    offset: number,
    chunks: readonly Uint8Array[],
    mayBlock = false,
  ): Promise<void> {
    this.#assertOpen()
    // With several system calls, one sync at the end is faster.
    if (HAS_DURABLE_WRITES && chunks.length <= BUFFERS_MAX) {
      this.#durableFd ??= reopenForDurableWrites(this.#fd)
      const fd = await this.#durableFd
      if (fd !== undefined) {
        if (mayBlock && ownsEventLoop && countBytes(chunks) <= BLOCKING_BYTES_MAX)
          await this.#writeSmall(fd, offset, chunks)
        else await this.#writeAll(fd, offset, chunks)
        return
      }
    }
    const errorBefore = this.#syncError
    await this.writeAt(offset, chunks)
    await this.sync()
    // The system reports a lost write to only one sync of a descriptor, which may be an earlier one.
    if (this.#syncError !== errorBefore) throw this.#syncError
  }

  /** Syncs run in turn, so that the results of earlier ones are known when this one ends. */
  sync(): Promise<void> {
    const sync = this.#lastSync.then(() => {
      this.#assertOpen()
      // fdatasync also makes a changed file size durable.
      return toPromise<void>((done) => fs.fdatasync(this.#fd, done))
    })
    this.#lastSync = sync.catch((error) => {
      this.#syncError = error
    })
    return sync
  }

  async truncate(size: number): Promise<void> {
    this.#assertOpen()
    await toPromise<void>((done) => fs.ftruncate(this.#fd, size, done))
    this.#size = size
  }

  async close(): Promise<void> {
    if (this.#isClosed) return
    this.#isClosed = true
    const durableFd = await this.#durableFd
    if (durableFd !== undefined) await toPromise<void>((done) => fs.close(durableFd, done))
    await toPromise<void>((done) => fs.close(this.#fd, done))
  }

  /** Writes on the event loop as long as the disk is fast. */
  async #writeSmall(fd: number, offset: number, chunks: readonly Uint8Array[]): Promise<void> {
    const startedAtMs = performance.now()
    const written = this.#smallWriteMs < BLOCKING_MS_MAX ? fs.writevSync(fd, chunks, offset) : 0
    if (written < countBytes(chunks))
      await this.#writeAll(fd, offset + written, dropLeadingBytes(chunks, written))
    else this.#size = Math.max(this.#size, offset + written)
    this.#smallWriteMs += AVERAGE_WEIGHT * (performance.now() - startedAtMs - this.#smallWriteMs)
  }

  /** Writes at most {@link BUFFERS_MAX} chunks completely. Returns the offset after them. */
  async #writeAll(fd: number, offset: number, chunks: readonly Uint8Array[]): Promise<number> {
    let at = offset
    let left = chunks.filter((chunk) => chunk.length > 0)
    while (left.length > 0) {
      const written = await toPromise<number>((done) => fs.writev(fd, left, at, done))
      if (written === 0) throw new DiskError('EIO', this.#path, 'no bytes were written')
      at += written
      if (at > this.#size) this.#size = at
      left = dropLeadingBytes(left, written)
    }
    return at
  }

  /** Throws if the file is closed: the system may have reused its descriptor for another file. */
  #assertOpen(): void {
    if (this.#isClosed) throw new DiskError('EBADF', this.#path)
  }
}

/** Implements {@link Disk} with the machine's file system. */
export class NodeDisk implements Disk {
  readonly #log: Log

  /** @param log receives a warning if the platform or file system has no file locks. */
  constructor(log: Log = silentLog) {
    this.#log = log
  }

  async open(path: string, mode: OpenMode): Promise<File> {
    const fd = await toPromise<number>((done) => fs.open(path, FLAGS[mode], 0o600, done))
    const stats = await toPromise<fs.Stats>((done) => fs.fstat(fd, done))
    return new NodeFile(fd, path, stats.size)
  }

  async rename(from: string, to: string): Promise<void> {
    await renameFile(from, to)
  }

  async remove(path: string): Promise<void> {
    await removeFile(path)
  }

  async list(directory: string): Promise<string[]> {
    return (await readdir(directory)).sort()
  }

  async makeDirectory(directory: string): Promise<void> {
    await mkdir(directory, { recursive: true, mode: 0o700 })
  }

  syncDirectory(directory: string): Promise<void> {
    return syncDirectory(directory)
  }

  async readMode(path: string): Promise<number | undefined> {
    return process.platform === 'win32' ? undefined : (await stat(path)).mode & 0o777
  }

  lock(directory: string): Promise<Release> {
    return lockDirectory(directory, this.#log)
  }
}

/**
 * Opens the file of a descriptor again, whatever its current name. Returns undefined if /proc is not
 * mounted.
 */
async function reopenForDurableWrites(fd: number): Promise<number | undefined> {
  const flags = fs.constants.O_WRONLY | fs.constants.O_DSYNC
  try {
    return await toPromise<number>((done) => fs.open(`/proc/self/fd/${fd}`, flags, done))
  } catch {
    return undefined
  }
}

/** Returns the chunks without their first `count` bytes. */
function dropLeadingBytes(chunks: readonly Uint8Array[], count: number): Uint8Array[] {
  let left = count
  let at = 0
  while (at < chunks.length && left >= chunks[at]!.length) left -= chunks[at++]!.length
  const rest = chunks.slice(at)
  if (left > 0) rest[0] = rest[0]!.subarray(left)
  return rest
}

/** Calls a function of `node:fs` and returns a promise. Faster than `node:fs/promises`. */
function toPromise<T>(start: (done: (error: Error | null, value?: T) => void) => void): Promise<T> {
  return new Promise((resolve, reject) => {
    start((error, value) => (error ? reject(error) : resolve(value as T)))
  })
}

/** Not the one in `client/wire`, so that this file loads without any package. */
function countBytes(chunks: readonly Uint8Array[]): number {
  return chunks.reduce((sum, chunk) => sum + chunk.length, 0)
}
