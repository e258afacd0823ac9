/**
 * Keeps a {@link RevisionMap} in the file `member/revision-times`. Each record is one span with its
 * own checksum, so damage loses only the records that it hits. The file is never synced, and no
 * error of it stops the member.
 */

import { join } from 'node:path'
import type { Log } from '../../../client/host/log.js'
import type { Disk, File } from '../../host/disk/disk.js'
import { crc32c } from '../../storage/crc32c.js'
import { readFully } from '../../storage/file-window.js'
import type { BootResult } from '../boot.js'
import { RevisionMap, SPANS_MAX, type Span } from './revision-map.js'

/** A record has these fields as little-endian doubles, and then their CRC-32C. */
const FIELDS = ['first', 'last', 'fromMs', 'toMs'] as const
const FIELDS_BYTES = 8 * FIELDS.length
const RECORD_BYTES = FIELDS_BYTES + 4

/** Keeps a member's map from one start to the next. */
export type RevisionMapStore = Pick<RevisionMapFile, 'map' | 'save' | 'close'>

/** The stored map of one member. */
export class RevisionMapFile {
  readonly #disk: Disk
  readonly #log: Log
  readonly #path: string
  /** Start value of the checksums. With it, the records of another member count as damaged. */
  readonly #seed: number
  #map = new RevisionMap()
  /** Whether the file has the map's spans at their positions, so that writing changes is enough. */
  #isInStep = false
  #hasWarned = false
  #saving: Promise<void> | undefined

  /** Reads the file. On a first start, it belongs to an earlier store and is removed. Never rejects. */
  static async open(disk: Disk, log: Log, booted: BootResult): Promise<RevisionMapFile> {
    const file = new RevisionMapFile(disk, log, booted)
    await (booted.isFirstStart ? disk.remove(file.#path) : file.#read()).catch((error) => {
      if (!isMissing(error)) file.#warn(error)
    })
    return file
  }

  private constructor(disk: Disk, log: Log, { directory, clusterId, memberId }: BootResult) {
    this.#disk = disk
    this.#log = log
    this.#path = join(directory.path, 'member', 'revision-times')
    this.#seed = crc32c(Buffer.from(`${clusterId}/${memberId}`))
  }

  get map(): RevisionMap {
    return this.#map
  }

  /** Writes the changes of the map, unless a write is in progress. Never rejects. */
  save(): Promise<void> {
    this.#saving ??= this.#write()
      .catch((error) => this.#warn(error))
      .finally(() => {
        this.#saving = undefined
      })
    return this.#saving
  }

  /** Waits for a write in progress, and then writes the last changes if `shouldSave`. */
  async close(shouldSave: boolean): Promise<void> {
    await this.#saving
    if (shouldSave) await this.save()
  }

  async #read(): Promise<void> {
    const file = await this.#disk.open(this.#path, 'read')
    const bytes = await readFully(file, 0, SPANS_MAX * RECORD_BYTES).finally(() => file.close())
    const spans: Span[] = []
    for (let at = 0; at + RECORD_BYTES <= bytes.length; at += RECORD_BYTES) {
      const end = at + FIELDS_BYTES
      if (bytes.readUInt32LE(end) !== crc32c(bytes, this.#seed, at, end)) continue
      const field = (position: number) => bytes.readDoubleLE(at + 8 * position)
      spans.push({ first: field(0), last: field(1), fromMs: field(2), toMs: field(3) })
    }
    this.#map = new RevisionMap(spans)
  }

  async #write(): Promise<void> {
    const changes = this.#map.takeChanges(!this.#isInStep)
    if (changes === undefined) return
    const bytes = this.#encode(changes.spans)
    const offset = changes.position * RECORD_BYTES
    this.#isInStep = false
    const file = await this.#openForWriting()
    try {
      const isComplete = file.size >= offset
      await file.writeAt(offset, [bytes])
      if (file.size > offset + bytes.length) await file.truncate(offset + bytes.length)
      this.#isInStep = isComplete
    } finally {
      await file.close()
    }
  }

  #openForWriting(): Promise<File> {
    return this.#disk.open(this.#path, 'write').catch((error) => {
      if (!isMissing(error)) throw error
      return this.#disk.open(this.#path, 'create')
    })
  }

  #encode(spans: readonly Span[]): Buffer {
    const bytes = Buffer.alloc(spans.length * RECORD_BYTES)
    for (const [position, span] of spans.entries()) {
      const start = position * RECORD_BYTES
      let at = start
      for (const field of FIELDS) at = bytes.writeDoubleLE(span[field], at)
      bytes.writeUInt32LE(crc32c(bytes, this.#seed, start, at), at)
    }
    return bytes
  }

  #warn(error: unknown): void {
    if (this.#hasWarned) return
    this.#hasWarned = true
    this.#log.warn('could not keep the times of revisions; after a restart they will be unknown', {
      path: this.#path,
      error: String(error),
    })
  }
}

function isMissing(error: unknown): boolean {
  return (error as { code?: unknown }).code === 'ENOENT'
}
