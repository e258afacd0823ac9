/**
 * Receives a snapshot into a file.
 *
 *     write   decode each chunk and append it to `<name>.<n>.part`
 *     finish  verify the end -> sync the file -> rename it to `<name>` -> sync the directory
 *
 * If the directory were not synced, a power failure could undo the rename after the log has
 * recorded the snapshot (etcd #22340).
 */

import { encodeBytes } from '../../client/wire/codec.js'
import { SnapshotMetadata } from '../../client/wire/generated/raft.js'
import type { Disk, File } from '../host/disk/disk.js'
import { SnapshotDecoder } from './snapshot-decoder.js'
import { PART_SUFFIX, snapshotName } from './snapshot-file.js'
import { SnapshotDamaged } from './snapshot-format.js'

/** Maximum number of incomplete files for one snapshot. */
const PARTS_MAX = 100

/** Bytes between two syncs. One sync of a large file would delay all other syncs on the disk. */
const SYNC_INTERVAL_BYTES = 8 * 2 ** 20

/** Chunks are written once they have this many bytes, since each write wakes another thread. */
const WRITE_BYTES_MIN = 2 ** 20

/** Options for {@link SnapshotReceiver}. */
export interface SnapshotReceiverOptions {
  readonly disk: Disk
  /** Directory for the file. It must exist. */
  readonly directory: string
  /** Metadata that the sender announced. The metadata in the snapshot must match it. */
  readonly metadata: SnapshotMetadata
}

/** Receives one snapshot. Removes its file after an error or {@link SnapshotReceiver.abort}. */
export class SnapshotReceiver {
  readonly #disk: Disk
  readonly #directory: string
  readonly #metadata: SnapshotMetadata
  readonly #decoder: SnapshotDecoder
  #part: { readonly path: string; readonly file: File } | undefined
  /** The last operation. Operations run one at a time. */
  #last: Promise<unknown> = Promise.resolve()
  #closed = false
  #unwritten: Uint8Array[] = []
  #unwrittenBytes = 0
  #syncedBytes = 0
  /** The last write. */
  #writing: Promise<void> | undefined
  /** The last sync before the end of the file. */
  #syncing: Promise<void> | undefined

  constructor(options: SnapshotReceiverOptions) {
    this.#disk = options.disk
    this.#directory = options.directory
    this.#metadata = options.metadata
    this.#decoder = new SnapshotDecoder({
      onMetadata: (metadata) => this.#checkMetadata(metadata),
    })
  }

  /**
   * Appends a chunk. Await the result before receiving the next chunk, to limit buffered data.
   *
   * @param chunk must not be changed afterwards.
   * @throws {SnapshotDamaged} or a disk error, possibly of an earlier chunk. The receiver cannot be
   *   used afterwards.
   */
  write(chunk: Uint8Array): Promise<void> {
    return this.#run(async () => {
      this.#decoder.feed(chunk)
      this.#part ??= await this.#openPart()
      this.#unwritten.push(chunk)
      this.#unwrittenBytes += chunk.length
      if (this.#unwrittenBytes < WRITE_BYTES_MIN && !this.#decoder.isFinished) return
      this.#unwrittenBytes = 0
      await this.#writing
      // The next chunks are received meanwhile. The next `await` throws the error.
      this.#writing = this.#append(this.#part.file, this.#unwritten.splice(0))
      this.#writing.catch(() => {})
    })
  }

  async #append(file: File, chunks: Uint8Array[]): Promise<void> {
    await file.writeAt(file.size, chunks)
    if (file.size - this.#syncedBytes < SYNC_INTERVAL_BYTES) return
    this.#syncedBytes = file.size
    await this.#syncing
    this.#syncing = file.sync()
    this.#syncing.catch(() => {})
  }

  /** Completes the file and returns its path. The file is durable when the promise resolves. */
  finish(): Promise<string> {
    return this.#run(async () => {
      this.#decoder.end()
      const part = this.#part!
      const path = `${this.#directory}/${snapshotName(this.#metadata)}`
      await this.#writing
      await this.#syncing
      await part.file.sync()
      await part.file.close()
      await this.#disk.rename(part.path, path)
      this.#part = undefined
      this.#closed = true
      await this.#disk.syncDirectory(this.#directory)
      return path
    })
  }

  /**
   * Removes the file, unless it is complete. Never rejects: if the file cannot be removed, the
   * member removes it when it next starts.
   */
  async abort(): Promise<void> {
    this.#closed = true
    await this.#last.catch(() => {})
    await this.#discard()
  }

  #run<T>(operation: () => Promise<T>): Promise<T> {
    const result = this.#last.then(async () => {
      if (this.#closed) throw new Error('this snapshot receiver is closed')
      try {
        return await operation()
      } catch (error) {
        this.#closed = true
        await this.#discard()
        throw error
      }
    })
    this.#last = result.catch(() => {})
    return result
  }

  async #discard(): Promise<void> {
    const part = this.#part
    this.#part = undefined
    if (!part) return
    await this.#writing?.catch(() => {})
    await this.#syncing?.catch(() => {})
    await part.file.close().catch(() => {})
    await this.#disk.remove(part.path).catch(() => {})
  }

  /**
   * Creates the file, with the first unused number in its name: another receiver for the same
   * snapshot may be running, or may have left a file behind.
   */
  async #openPart(): Promise<{ path: string; file: File }> {
    const name = snapshotName(this.#metadata)
    for (let n = 0; ; n++) {
      const path = `${this.#directory}/${name}.${n}${PART_SUFFIX}`
      try {
        return { path, file: await this.#disk.open(path, 'create') }
      } catch (error) {
        if ((error as { code?: string }).code !== 'EEXIST' || n === PARTS_MAX) throw error
      }
    }
  }

  #checkMetadata(metadata: SnapshotMetadata): void {
    const [sent, announced] = [metadata, this.#metadata].map((each) =>
      encodeBytes(SnapshotMetadata, each),
    )
    if (Buffer.compare(sent!, announced!) !== 0)
      throw new SnapshotDamaged('The metadata in the snapshot differs from the announced metadata')
  }
}
