/**
 * A log file that is renamed when it is full. Backups are named like etcd's: `server.log` becomes
 * `server-2026-01-31T12-00-00.000.log`.
 */

import {
  appendFileSync,
  closeSync,
  createReadStream,
  createWriteStream,
  existsSync,
  fstatSync,
  ftruncateSync,
  mkdirSync,
  openSync,
  renameSync,
} from 'node:fs'
import { readdir, rm } from 'node:fs/promises'
import { dirname, join, parse, resolve } from 'node:path'
import { pipeline } from 'node:stream/promises'

/** When to start a new log file, and which of the old ones to keep. */
export interface LogRotation {
  /** Maximum size of a file in bytes. A longer line gets a file of its own. */
  readonly fileBytesMax: number
  /** Number of backups to keep. Default: all. */
  readonly backupsMax?: number | undefined
  /** Age in milliseconds beyond which the next start or rotation removes a backup. Default: none. */
  readonly backupAgeMsMax?: number | undefined
  /** Whether the names of backups contain the local time instead of UTC. Default false. */
  readonly localTime?: boolean | undefined
  /** Whether to compress backups with gzip. Default false. */
  readonly compress?: boolean | undefined
}

const FILE_MODE = 0o600
const BACKUP_NAME = /^(.*)-(\d{4}-\d\d-\d\dT\d\d)-(\d\d)-(\d\d\.\d{3})(.*)$/

/** Appends lines synchronously. Removes and compresses backups in the background. */
export class RotatingFile {
  readonly #path: string
  readonly #rotation: LogRotation
  #descriptor: number
  #bytes: number
  #rotatedMs = 0
  #cleanUp: Promise<void> = Promise.resolve()
  #isCleanUpQueued = false

  /** Creates the file and its directory. @throws {Error} if that fails, or the path is a device. */
  constructor(path: string, rotation: LogRotation) {
    this.#path = resolve(path)
    this.#rotation = rotation
    mkdirSync(dirname(this.#path), { recursive: true })
    this.#descriptor = openSync(path, 'a', FILE_MODE)
    const stats = fstatSync(this.#descriptor)
    if (!stats.isFile()) {
      closeSync(this.#descriptor)
      throw new Error(`${path} cannot be rotated, because it is not a regular file`)
    }
    this.#bytes = stats.size
    this.#queueCleanUp()
  }

  /** Appends a line, or drops it and returns the error if it cannot be written. */
  write(line: string): Error | undefined {
    const bytes = Buffer.byteLength(line)
    if (this.#bytes > 0 && this.#bytes + bytes > this.#rotation.fileBytesMax) this.#rotate()
    try {
      appendFileSync(this.#descriptor, line)
      this.#bytes += bytes
      return undefined
    } catch (error) {
      this.#removePartialLine()
      return error as Error
    }
  }

  /** Closes the file, and waits for the work on the backups. */
  async close(): Promise<void> {
    closeSync(this.#descriptor)
    this.#descriptor = -1
    this.#bytes = 0
    await this.#cleanUp
  }

  #removePartialLine(): void {
    try {
      ftruncateSync(this.#descriptor, Math.min(this.#bytes, fstatSync(this.#descriptor).size))
    } catch {
      // The caller gets the error of the write.
    }
  }

  #rotate(): void {
    // Two rotations within a millisecond must not use the same name.
    this.#rotatedMs = Math.max(Date.now(), this.#rotatedMs + 1)
    try {
      if (existsSync(this.#path)) renameSync(this.#path, this.#getBackupPath(this.#rotatedMs))
      const previous = this.#descriptor
      this.#descriptor = openSync(this.#path, 'a', FILE_MODE)
      this.#bytes = 0
      closeSync(previous)
      this.#queueCleanUp()
    } catch {
      // The open file keeps growing, and the next line tries again.
    }
  }

  #getBackupPath(timeMs: number): string {
    const { dir, name, ext } = parse(this.#path)
    const offsetMs = this.#rotation.localTime ? new Date(timeMs).getTimezoneOffset() * 60_000 : 0
    const time = new Date(timeMs - offsetMs).toISOString().slice(0, -1).replaceAll(':', '-')
    return join(dir, `${name}-${time}${ext}`)
  }

  #queueCleanUp(): void {
    if (this.#isCleanUpQueued) return
    this.#isCleanUpQueued = true
    this.#cleanUp = this.#cleanUp.then(() => {
      this.#isCleanUpQueued = false
      // After a failure, the next rotation tries again.
      return this.#cleanUpBackups().catch(() => {})
    })
  }

  async #cleanUpBackups(): Promise<void> {
    const { backupsMax = Infinity, backupAgeMsMax = Infinity, compress } = this.#rotation
    const backups = await this.#listBackups()
    // An interrupted compression leaves two files for one backup.
    const newest = [...new Set(backups.map(({ timeMs }) => timeMs))].sort((a, b) => b - a)
    const kept = new Set(
      newest.slice(0, backupsMax).filter((timeMs) => Date.now() - timeMs <= backupAgeMsMax),
    )
    for (const { path, timeMs } of backups) if (!kept.has(timeMs)) await rm(path, { force: true })
    for (const { path, timeMs } of backups)
      if (compress && kept.has(timeMs) && !path.endsWith('.gz')) await compressFile(path)
  }

  async #listBackups(): Promise<{ path: string; timeMs: number }[]> {
    const { dir, name, ext } = parse(this.#path)
    const zone = this.#rotation.localTime ? '' : 'Z'
    return (await readdir(dir)).flatMap((file) => {
      const [, stem, dayAndHour, minute, second, suffix] = BACKUP_NAME.exec(file) ?? []
      if (stem !== name || (suffix !== ext && suffix !== `${ext}.gz`)) return []
      const timeMs = Date.parse(`${dayAndHour}:${minute}:${second}${zone}`)
      return Number.isNaN(timeMs) ? [] : [{ path: join(dir, file), timeMs }]
    })
  }
}

async function compressFile(path: string): Promise<void> {
  const { createGzip } = await import('node:zlib')
  await pipeline(
    createReadStream(path),
    createGzip(),
    createWriteStream(`${path}.gz`, { mode: FILE_MODE, flush: true }),
  )
  await rm(path)
}
