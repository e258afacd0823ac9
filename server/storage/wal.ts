/**
 * The write-ahead log.
 *
 *     append, append, append -> [one durable write] -> done, done, done
 *              append, append -> [the next batch]
 *
 * Appends that arrive during a write share the next one (group commit). A crash never leaves part
 * of an append, or an append without the ones before it. After a failed write or sync, the log
 * writes nothing more.
 */

import { dirname } from 'node:path'
import { ConclaveError } from '../../client/errors.js'
import type { Log } from '../../client/host/log.js'
import { silentLog } from '../../client/host/log.js'
import { queueMicrotask } from '../../client/host/runtime/real-timers.js'
import type { Entry, SnapshotMetadata } from '../../client/wire/generated/raft.js'
import { HardState } from '../../client/wire/generated/raft.js'
import type { Disk } from '../host/disk/disk.js'
import { diskRemedy } from '../host/disk/disk-remedy.js'
import type { DiskMeter } from '../host/meters.js'
import { TermRuns } from './term-runs.js'
import { estimateGroupBytes, type RecordGroup } from './wal-group.js'
import { readWal } from './wal-reader.js'
import { repairWal } from './wal-repair.js'
import type { WalContents } from './wal-replay.js'
import { createSegment, listSegments, removeUnfinishedSegments } from './wal-segment.js'
import { WalWriter } from './wal-writer.js'

export { WalDamaged } from './wal-damaged.js'
export type { WalContents } from './wal-replay.js'

/** Default size in bytes at which a new segment is started. */
export const SEGMENT_BYTES_DEFAULT = 64 * 1024 * 1024

/** Default size in bytes of the preallocated zeros after the last record. */
export const RESERVE_BYTES_DEFAULT = 1024 * 1024

/** Maximum batch size in bytes. A larger append is written alone. */
const BATCH_BYTES_MAX = 16 * 1024 * 1024

/** Options for a {@link Wal}. */
export interface WalOptions {
  readonly disk: Disk
  /** A directory that contains only the log. */
  readonly directory: string
  /** Default {@link SEGMENT_BYTES_DEFAULT}. */
  readonly segmentBytes?: number
  /**
   * Size in bytes of the zeros that are preallocated after the last record, so that appends do not
   * change the size of the file. 0 disables this. Default {@link RESERVE_BYTES_DEFAULT}.
   */
  readonly reserveBytes?: number
  readonly log?: Log
  /** Measures the writes. */
  readonly meter?: DiskMeter | undefined
  /** Called once with a {@link WalFailed} if the log cannot be written. The member must stop. */
  readonly onFatal: (reason: Error) => void
}

/** One append. After a crash, the log contains either all of it or nothing. */
export interface WalBatch {
  readonly hardState?: HardState | undefined
  /** Consecutive entries. They replace existing entries at the first one's index and after it. */
  readonly entries?: readonly Entry[] | undefined
  /**
   * Records that the database covers all entries up to the snapshot's index. If the log does not
   * contain the entry with this index and term, the snapshot replaces the log.
   */
  readonly snapshot?: SnapshotMetadata | undefined
  /**
   * Whether to write and sync without waiting for a later append. Not needed if only the commit
   * index is new.
   */
  readonly mustSync: boolean
}

interface QueuedAppend {
  readonly group: RecordGroup
  readonly bytes: number
  readonly mustSync: boolean
  readonly done: () => void
  /** Called instead of `done` if the log fails. */
  readonly failed?: (reason: Error) => void
}

/** An open log. The lock on the data directory ensures that no other process has it open. */
export class Wal {
  /** Whether small writes may block the event loop, which saves waking a thread. Default false. */
  mayBlock = false
  readonly #writer: WalWriter
  readonly #directory: string
  readonly #log: Log
  readonly #meter: DiskMeter | undefined
  readonly #onFatal: (reason: Error) => void
  /** The terms of all entries, including queued ones. */
  #terms: TermRuns
  /**
   * Appends waiting to be written. Their size is limited, because Raft limits the size of
   * uncommitted entries.
   */
  #queue: QueuedAppend[] = []
  /** The batch that is being written. */
  #inFlight: QueuedAppend[] = []
  #isWriting = false
  #failure: Error | undefined
  #closed = false
  #releasing: Promise<void> = Promise.resolve()

  private constructor(options: WalOptions, writer: WalWriter, terms: TermRuns) {
    this.#writer = writer
    this.#terms = terms
    this.#directory = options.directory
    this.#log = options.log ?? silentLog
    this.#meter = options.meter
    this.#onFatal = options.onFatal
  }

  /**
   * Creates an empty log, or one that starts after `snapshot`. The log is durable when the promise
   * resolves.
   *
   * @throws {Error} if the directory already contains a log, or on a disk error.
   */
  static async create(
    options: WalOptions & {
      readonly clusterId: bigint
      readonly memberId: bigint
      readonly snapshot?: SnapshotMetadata
    },
  ): Promise<Wal> {
    const { disk, directory, clusterId, memberId } = options
    await disk.makeDirectory(directory)
    await disk.syncDirectory(dirname(directory))
    if (await Wal.exists(disk, directory))
      throw new Error(`${directory} already has a write-ahead log`)
    await removeUnfinishedSegments(disk, directory)
    const snapshot = options.snapshot ?? { index: 0, term: 0, confState: undefined }
    const nextIndex = snapshot.index + 1
    const header = { sequence: 1, nextIndex, clusterId, memberId, previousBytes: 0, previousCrc: 0 }
    const hardState = HardState.create({ term: snapshot.term, commit: snapshot.index })
    const state = { snapshot, hardState, nextIndex }
    const open = await createSegment(disk, directory, header, state)
    const writer = new WalWriter(
      toLocation(options, clusterId, memberId),
      open,
      [open.segment],
      state,
    )
    return new Wal(options, writer, new TermRuns(snapshot.index, snapshot.term))
  }

  /**
   * Opens an existing log. Removes what an interrupted write has left at its end (a torn tail). The
   * returned contents are durable.
   *
   * @throws {WalDamaged} or a disk error.
   */
  static async open(options: WalOptions): Promise<{ wal: Wal; contents: WalContents }> {
    const { disk, directory, log = silentLog } = options
    const found = await readWal(disk, directory)
    const { tornBytes } = found.end
    if (tornBytes > 0)
      log.warn('removed an incomplete write from the end of the log', {
        directory,
        bytes: tornBytes,
      })
    const open = await repairWal(disk, directory, found)
    const { contents, segments } = found
    const { clusterId, memberId, snapshot, hardState, entries } = contents
    const terms = new TermRuns(snapshot.index, snapshot.term)
    for (const entry of entries) terms.append(entry.index, entry.term)
    const state = { snapshot, hardState, nextIndex: terms.last + 1 }
    const writer = new WalWriter(toLocation(options, clusterId, memberId), open, segments, state)
    return { wal: new Wal(options, writer, terms), contents }
  }

  /** Whether the directory contains a log. */
  static async exists(disk: Disk, directory: string): Promise<boolean> {
    return (await listSegments(disk, directory)).length > 0
  }

  /**
   * Appends to the log. Calls `done` once the append is durable, in the order of the appends, and
   * not at all if the log fails. An append without `mustSync` waits for the next one that has it.
   *
   * @throws {Error} if the batch does not fit the log: it leaves a gap, has an entry before the
   *   snapshot, or a commit index beyond the last entry. The member must stop.
   */
  append(batch: WalBatch, done: () => void): void {
    if (this.#closed) throw new Error('the write-ahead log is closed')
    if (this.#failure !== undefined) return
    const { mustSync } = batch
    const group = this.#validateBatch(batch)
    this.#enqueue({ group, bytes: estimateGroupBytes(group), mustSync, done })
  }

  /**
   * Appends to the log, and resolves when the append is durable.
   *
   * @throws {WalFailed} and the errors of {@link append}.
   */
  async appendDurably(batch: Omit<WalBatch, 'mustSync'>): Promise<void> {
    if (this.#closed) throw new Error('the write-ahead log is closed')
    await this.#flush(this.#validateBatch({ ...batch, mustSync: true }))
  }

  /**
   * Removes segments whose last entry is neither after `index` nor after the last snapshot marker.
   *
   * @throws {WalFailed} if the log has failed, or a segment cannot be removed.
   */
  release(index: number): Promise<void> {
    if (this.#closed) return Promise.reject(new Error('the write-ahead log is closed'))
    const before = this.#releasing
    this.#releasing = before.catch(() => {}).then(() => this.#remove(index))
    return this.#releasing
  }

  /**
   * Makes all appends durable and closes the file. After a failure it only closes the file.
   *
   * Ends the log with a record that marks everything before it as durable. When the log is next
   * opened, damage to the last append can then be distinguished from an interrupted write.
   */
  async close(): Promise<void> {
    if (this.#closed) return
    this.#closed = true
    const ignore = () => {}
    await this.#flush().catch(ignore)
    await this.#flush({ closed: true }).catch(ignore)
    await this.#releasing.catch(ignore)
    if (this.#failure === undefined) await this.#writer.close().catch(ignore)
    else await this.#writer.abandon()
  }

  async #remove(index: number): Promise<void> {
    const markerIndex = this.#terms.first
    await this.#flush()
    try {
      const removed = await this.#writer.removeUpTo(Math.min(index, markerIndex))
      if (removed > 0) this.#log.debug('removed log segments', { removed, index })
    } catch (error) {
      this.#fail(error)
      throw this.#failure
    }
  }

  /** Validates a batch and updates `#terms`. */
  #validateBatch(batch: WalBatch): RecordGroup {
    const { snapshot, entries, hardState } = batch
    let terms = this.#terms
    let replaces = false
    if (snapshot !== undefined) {
      if (snapshot.index < terms.first)
        throw new Error(
          `snapshot ${snapshot.index} is older than the log, which begins at ${terms.first}`,
        )
      replaces = terms.term(snapshot.index) !== snapshot.term
      if (replaces) terms = new TermRuns(snapshot.index, snapshot.term)
      else terms.forget(snapshot.index)
    }
    for (const entry of entries ?? []) terms.append(entry.index, entry.term)
    if (hardState !== undefined && hardState.commit > terms.last)
      throw new Error(`commit index ${hardState.commit} is beyond the last entry, ${terms.last}`)
    this.#terms = terms
    return { snapshot, replaces, entries, hardState }
  }

  /** Appends a group. Resolves when it and all earlier ones are durable. */
  #flush(group: RecordGroup = {}): Promise<void> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure)
    return new Promise((resolve, reject) => {
      this.#enqueue({ group, bytes: 0, mustSync: true, done: resolve, failed: reject })
    })
  }

  #enqueue(item: QueuedAppend): void {
    this.#queue.push(item)
    if (this.#isWriting || !item.mustSync) return
    this.#isWriting = true
    // Deferred, so that all appends in this turn of the event loop share one batch.
    queueMicrotask(() => void this.#writeQueue())
  }

  async #writeQueue(): Promise<void> {
    while (this.#queue.some(needsSync)) {
      const batch = this.#takeBatch()
      this.#inFlight = batch
      try {
        const written = this.#writer.write(
          batch.map((item) => item.group),
          this.mayBlock,
        )
        this.#meter?.measure(
          written,
          batch.reduce((sum, { bytes }) => sum + bytes, 0),
        )
        await written
      } catch (error) {
        this.#fail(error)
      }
      if (this.#failure !== undefined) return
      for (const item of batch) item.done()
    }
    this.#isWriting = false
  }

  /** Takes the next batch from the queue. */
  #takeBatch(): QueuedAppend[] {
    let bytes = this.#queue[0]!.bytes
    let count = 1
    while (count < this.#queue.length && bytes + this.#queue[count]!.bytes <= BATCH_BYTES_MAX)
      bytes += this.#queue[count++]!.bytes
    return this.#queue.splice(0, count)
  }

  #fail(cause: unknown): void {
    if (this.#failure !== undefined) return
    const failure = new WalFailed(this.#directory, cause)
    this.#failure = failure
    this.#log.error('the write-ahead log failed', { directory: this.#directory, cause })
    for (const item of [...this.#inFlight, ...this.#queue]) item.failed?.(failure)
    this.#queue = []
    this.#onFatal(failure)
  }
}

function needsSync({ mustSync }: QueuedAppend): boolean {
  return mustSync
}

function toLocation(options: WalOptions, clusterId: bigint, memberId: bigint) {
  const { disk, directory } = options
  const { segmentBytes = SEGMENT_BYTES_DEFAULT, reserveBytes = RESERVE_BYTES_DEFAULT } = options
  return { disk, directory, clusterId, memberId, segmentBytes, reserveBytes }
}

/**
 * The log cannot be written. The member must stop, since some of the unacknowledged data may be on
 * disk and some not. Retrying the sync does not help: it may succeed even though data was lost.
 */
export class WalFailed extends ConclaveError {
  override readonly name = 'WalFailed'
  declare readonly code: 'WAL_FAILED'
  /** The disk's error code, such as ENOSPC or EIO. */
  readonly diskCode: string | undefined

  constructor(directory: string, cause: unknown) {
    const { code, message } = cause as { code?: unknown; message?: unknown }
    const diskCode = typeof code === 'string' ? code : undefined
    super(
      'WAL_FAILED',
      `The write-ahead log in ${directory} cannot be written: ${message ?? cause}. ${diskRemedy(diskCode)} All writes acknowledged before this error are safe.`,
      { cause },
    )
    this.diskCode = diskCode
  }
}
