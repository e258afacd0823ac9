/**
 * The backend database of one member. Writes are visible immediately and committed in batches.
 *
 *     get, entries ->  pending      writes since the last commit was started
 *                      committing   the batch that the database is writing
 *                      database     committed data
 *
 * A commit starts 100 ms after the first write, after 10,000 writes, or on request. It starts in
 * its own turn of the event loop, so all writes of one turn, such as the effects of a log entry and
 * its index, are in the same atomic batch.
 */

import type { Clock, Timer } from '../../client/host/clock.js'
import type {
  Database,
  DatabaseReader,
  DatabaseSnapshot,
  KeyRange,
} from '../host/database/database.js'
import { DatabaseDamaged } from '../host/database/database-damaged.js'
import { diskRemedy } from '../host/disk/disk-remedy.js'
import type { DiskMeter } from '../host/meters.js'
import { mergeEntries, Overlay } from './overlay.js'
import { EARLY_COMMIT_TABLE } from './tables.js'

/** Options for {@link Backend}. */
export interface BackendOptions {
  /** Used only by the backend, which also closes it. */
  readonly database: Database
  readonly clock: Clock
  /**
   * Longest time in milliseconds between a write and the start of its commit. Default 100, as in
   * etcd.
   */
  readonly commitIntervalMs?: number
  /** Number of pending writes that triggers a commit. Default 10,000, as in etcd. */
  readonly commitWritesMax?: number
  /** Measures the commits. */
  readonly meter?: DiskMeter | undefined
  /**
   * Called once if a commit fails. The member must stop, since the failed batch may or may not be
   * on disk.
   */
  readonly onFatal: (reason: Error) => void
}

/** A batch of more than this many times `commitWritesMax` writes is written in parts. */
const LARGE_BATCH_COMMITS = 4
/** Size of held writes from which some are committed early, however few they are. */
const EARLY_COMMIT_BYTES = 4 * 1024 * 1024

/** Reads and writes the state of one member. */
export class Backend implements DatabaseReader {
  /** The committed data. After a restart, the database contains this data or newer data. */
  readonly durable: DatabaseReader
  /** Called after each commit. */
  onCommit: (() => void) | undefined

  readonly #database: Database
  readonly #clock: Clock
  readonly #commitIntervalMs: number
  readonly #commitWritesMax: number
  readonly #meter: DiskMeter | undefined
  readonly #onFatal: (reason: Error) => void

  #pending = new Overlay()
  #committing: Overlay | undefined
  #timer: Timer | undefined
  /** Whether to start another commit when the current one is complete. */
  #isCommitDue = false
  /** Whether a commit starts at the end of this turn of the event loop. */
  #isCommitScheduled = false
  /** Whether {@link hold} is in effect: the pending writes must be committed with later ones. */
  #held = false
  /** While a large batch is written in parts, the number of pending writes to stay within. */
  #pendingWritesMax = Number.POSITIVE_INFINITY
  #failure: Error | undefined
  #closed = false

  constructor(options: BackendOptions) {
    this.#database = options.database
    this.durable = options.database
    this.#clock = options.clock
    this.#commitIntervalMs = options.commitIntervalMs ?? 100
    this.#commitWritesMax = options.commitWritesMax ?? 10_000
    this.#meter = options.meter
    this.#onFatal = options.onFatal
  }

  get(table: string, key: string): Uint8Array | undefined {
    let value = this.#pending.get(table, key)
    if (value === undefined) value = this.#committing?.get(table, key)
    if (value === undefined) return this.#database.get(table, key)
    return value ?? undefined
  }

  /** Returns entries in order, including uncommitted writes, as of this call. */
  entries(table: string, range: KeyRange = {}): Iterable<readonly [string, Uint8Array]> {
    const pending = this.#pending.table(table)
    const committing = this.#committing?.table(table)
    if (!pending && !committing) return this.#database.entries(table, range)
    return mergeEntries(this.#database, table, range, [committing, pending])
  }

  /** Writes a value. The bytes are not copied, so they must not be changed afterwards. */
  put(table: string, key: string, value: Uint8Array): void {
    this.#change(table, key, value)
  }

  /** Deletes a key, if it exists. */
  delete(table: string, key: string): void {
    this.#change(table, key, null)
  }

  /**
   * Puts all writes up to {@link release} in the same commit, even if they take several turns of
   * the event loop. Only writes to {@link EARLY_COMMIT_TABLE} may be committed earlier.
   */
  hold(): void {
    this.#held = true
  }

  /** Ends {@link hold}. */
  release(): void {
    this.#held = false
    if (this.#isCommitDue) this.#requestCommit()
  }

  /**
   * Estimated size of all uncommitted writes in bytes. The backend does not limit it: callers must
   * wait if it grows too large.
   */
  get uncommittedBytes(): number {
    return this.#pending.bytes + (this.#committing?.bytes ?? 0)
  }

  /** Number of uncommitted writes. */
  get uncommittedWrites(): number {
    return this.#pending.writes + (this.#committing?.writes ?? 0)
  }

  /**
   * Whether callers must wait before they write more. New writes join a batch that is being written
   * in parts, and its commit would never end if they arrived as fast as the parts are written.
   */
  get isBehind(): boolean {
    return this.#pending.writes > this.#pendingWritesMax
  }

  /** Whether the database is writing a batch. */
  get isCommitting(): boolean {
    return this.#committing !== undefined
  }

  /** Commits all earlier writes. Resolves when they are durable. Rejects if the commit fails. */
  commit(): Promise<void> {
    if (this.#failure) return Promise.reject(this.#failure)
    if (this.#pending.writes === 0) return this.#committing?.done ?? Promise.resolve()
    this.#requestCommit()
    return this.#pending.done
  }

  /** Commits, and returns a snapshot that contains all earlier writes. The caller must close it. */
  async snapshot(): Promise<DatabaseSnapshot> {
    await this.commit()
    return this.#database.snapshot()
  }

  /** Sizes of the database in bytes, including an estimate for uncommitted writes. */
  sizes(): { readonly totalBytes: number; readonly usedBytes: number } {
    const { totalBytes, usedBytes } = this.#database.sizes()
    const waiting = this.uncommittedBytes
    return { totalBytes: totalBytes + waiting, usedBytes: usedBytes + waiting }
  }

  /** Commits and closes the database. */
  async close(): Promise<void> {
    if (this.#closed) return
    this.#closed = true
    this.#timer?.cancel()
    try {
      if (!this.#failure) await this.commit()
    } finally {
      await this.#database.close()
    }
  }

  /**
   * Closes the database without committing, for a member that cannot trust its state. A batch that
   * is already being written may still become durable.
   */
  async abandon(): Promise<void> {
    if (this.#closed) return
    this.#closed = true
    this.#timer?.cancel()
    this.#failure ??= new Error('the backend was abandoned')
    this.#pending.reject(this.#failure)
    await this.#database.close()
  }

  #change(table: string, key: string, value: Uint8Array | null): void {
    if (this.#closed) throw new Error('the backend is closed')
    const pending = this.#pending
    pending.set(table, key, value)
    if (pending.writes >= this.#commitWritesMax) this.#requestCommit()
    else if (!this.#timer && !this.#isCommitDue) {
      this.#timer = this.#clock.after(this.#commitIntervalMs, () => {
        this.#timer = undefined
        this.#requestCommit()
      })
    }
  }

  /** Starts a commit at the end of this turn, or after the current commit. */
  #requestCommit(): void {
    this.#isCommitDue = true
    if (this.#isCommitScheduled || this.#committing) return
    this.#isCommitScheduled = true
    this.#clock.soon(() => {
      this.#isCommitScheduled = false
      this.#startCommit()
    })
  }

  #startCommit(): void {
    if (this.#failure) return
    const batch = this.#pending
    this.#timer?.cancel()
    this.#timer = undefined
    this.#isCommitDue = false
    if (batch.writes === 0) return
    // Most holds end soon, and one commit then writes everything.
    if (this.#held && batch.writes < this.#commitWritesMax && batch.bytes < EARLY_COMMIT_BYTES) {
      this.#isCommitDue = true
      return
    }
    if (this.#held || batch.writes > LARGE_BATCH_COMMITS * this.#commitWritesMax) {
      // New writes may replace half of each part.
      if (!this.#held)
        this.#pendingWritesMax =
          Math.min(this.#pendingWritesMax, batch.writes) - this.#commitWritesMax / 2
      const early = batch.split(EARLY_COMMIT_TABLE, this.#commitWritesMax)
      // The next commit writes the rest.
      this.#isCommitDue = early !== undefined || this.#held
      if (early !== undefined) this.#write(early)
      if (this.#isCommitDue) return
    }
    this.#pending = new Overlay()
    this.#pendingWritesMax = Number.POSITIVE_INFINITY
    this.#write(batch)
  }

  #write(batch: Overlay): void {
    this.#committing = batch
    const written = this.#database.write(batch.toBatch())
    this.#meter?.measure(written)
    written.then(
      () => this.#onCommitted(batch),
      (cause) => this.#onCommitFailed(batch, cause),
    )
  }

  #onCommitted(batch: Overlay): void {
    this.#committing = undefined
    batch.resolve()
    if (this.#isCommitDue) this.#requestCommit()
    this.onCommit?.()
  }

  #onCommitFailed(batch: Overlay, cause: unknown): void {
    const reason = cause instanceof DatabaseDamaged ? cause : createCommitError(cause)
    this.#failure = reason
    batch.reject(reason)
    this.#pending.reject(reason)
    this.#onFatal(reason)
  }
}

/** Creates the error for a failed commit. It tells the operator what to do. */
function createCommitError(cause: unknown): Error {
  const { code, path, message } = Object(cause) as Record<string, unknown>
  const where = typeof path === 'string' ? ` ${path}` : ''
  const remedy = diskRemedy(typeof code === 'string' ? code : undefined)
  return new Error(
    `The backend database${where} could not commit: ${message ?? cause}. ${remedy} All writes acknowledged before this error are safe.`,
    { cause },
  )
}
