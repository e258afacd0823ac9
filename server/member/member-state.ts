/** A member's database, and the state machine that uses it. */

import type { ConclaveError } from '../../client/errors.js'
import { type Clock, nextTurn } from '../../client/host/clock.js'
import { InvalidMessage } from '../../client/wire/codec.js'
import type { SnapshotMetadata } from '../../client/wire/generated/raft.js'
import type { MemberConfig } from '../config/config.js'
import type { Tuning } from '../config/tuning.js'
import type { DatabaseSnapshot } from '../host/database/database.js'
import { DatabaseDamaged } from '../host/database/database-damaged.js'
import type { Host } from '../host/host.js'
import type { IndexBuilder } from '../mvcc/index-builder.js'
import { readMark } from '../mvcc/store-meta.js'
import { isAppliedIndexRecord, readAppliedPoint } from '../state/applied-state.js'
import { StateMachine } from '../state/machine.js'
import { Backend } from '../storage/backend.js'
import { crc32c } from '../storage/crc32c.js'
import type { DataDirectory } from '../storage/data-directory.js'
import { DefragmentableDatabase } from '../storage/defragmentable-database.js'
import type { FoundSnapshot } from '../storage/snapshot-file.js'
import { backgroundBudget, TableScan } from '../storage/table-scan.js'
import { TABLES } from '../storage/tables.js'
import { openAndIndex } from './open-database.js'
import { SnapshotInstaller, type SnapshotPreparation } from './snapshot-installer.js'
import { hasRetention } from './space/auto-compaction.js'

/** Heap bytes of a write that the database has not committed yet. */
const WRITE_HEAP_BYTES = 256

/** Heap that these writes may take up, as a share of the heap quota. */
const WRITES_SHARE = 1 / 4

/** Dependencies that are needed each time the state is opened. */
interface MemberStateDependencies {
  readonly host: Host
  readonly config: MemberConfig
  readonly directory: DataDirectory
  readonly tuning: Tuning
}

/** The state of a member. A snapshot replaces the database and the state machine (etcd #14571). */
export class MemberState {
  readonly #deps: MemberStateDependencies
  readonly #installer: SnapshotInstaller
  #database: DefragmentableDatabase
  #backend: Backend
  #machine: StateMachine
  /** Settles with the current install. Never rejects. */
  #installing: Promise<void> = Promise.resolve()

  /** Opens the database and the state machine. Defragments first if the flags ask for it. */
  static async open(
    host: Host,
    config: MemberConfig,
    directory: DataDirectory,
    tuning: Tuning,
  ): Promise<MemberState> {
    const deps = { host, config, directory, tuning }
    const state = new MemberState(deps, await openBackendAndMachine(deps))
    const thresholdBytes = config.bootstrapDefragThresholdMegabytes * 2 ** 20
    const { totalBytes, usedBytes } = state.sizes
    // A failure is logged. The member can run on the larger file.
    if (thresholdBytes > 0 && totalBytes - usedBytes >= thresholdBytes)
      await state.defragment().catch(() => {})
    return state
  }

  private constructor(deps: MemberStateDependencies, opened: OpenedState) {
    this.#deps = deps
    this.#installer = new SnapshotInstaller(deps.host, deps.directory.databasePath)
    this.#database = opened.database
    this.#backend = opened.backend
    this.#machine = opened.machine
  }

  /** The replicated state. Do not keep a reference, because a snapshot replaces the object. */
  get machine(): StateMachine {
    return this.#machine
  }

  /** Size of the applied writes that are not in the database yet. */
  get uncommittedBytes(): number {
    return this.#backend.uncommittedBytes
  }

  /** Size of the database in bytes. */
  get sizes(): { totalBytes: number; usedBytes: number } {
    return this.#backend.sizes()
  }

  /**
   * Whether more entries may be applied. False while too many applied writes are not committed to
   * the database yet.
   */
  get hasRoom(): boolean {
    const { uncommittedBytes, uncommittedWrites } = this.#backend
    const { backendUncommittedBytesMax, backendCommitWritesMax } = this.#deps.tuning
    const heapWritesMax = (WRITES_SHARE * this.#machine.heapQuota.bytesMax) / WRITE_HEAP_BYTES
    return (
      !this.#backend.isBehind &&
      uncommittedBytes <= backendUncommittedBytesMax &&
      uncommittedWrites <= Math.max(heapWritesMax, backendCommitWritesMax)
    )
  }

  /** Whether the database is writing a batch. */
  get isCommitting(): boolean {
    return this.#backend.isCommitting
  }

  /** The last applied entry, durable or not. */
  get point(): SnapshotMetadata {
    return readAppliedPoint(this.#backend)
  }

  /** Resolves when everything applied before the call is durable. */
  commit(): Promise<void> {
    return this.#backend.commit()
  }

  /** Returns a snapshot of the database and its last applied entry. */
  async freeze(): Promise<{ snapshot: DatabaseSnapshot; metadata: SnapshotMetadata }> {
    const snapshot = await this.#backend.snapshot()
    return { snapshot, metadata: readAppliedPoint(snapshot) }
  }

  /**
   * Waits for scheduled compactions, then shrinks the database file while it stays in use. Rejects
   * if the state is closed or replaced meanwhile.
   *
   * @throws {DefragmentationError} if the disk is full or fails.
   */
  async defragment(): Promise<void> {
    const { clock, log } = this.#deps.host
    const [database, backend] = [this.#database, this.#backend]
    await this.#machine.store.compactionDone
    await backend.commit()
    const startedAtMs = clock.now()
    log.info('defragmenting', { ...database.sizes() })
    await database.defragment().catch((error: Error) => {
      log.warn('could not defragment the database', { error: error.message })
      throw error
    })
    const tookMs = Math.round(clock.now() - startedAtMs)
    log.info('finished defragmenting directory', { ...database.sizes(), tookMs })
  }

  /** Hashes all tables. Rejects if the state is closed or replaced meanwhile. */
  async hash(): Promise<DatabaseHash> {
    const { host, tuning } = this.#deps
    const snapshot = await this.#backend.snapshot()
    return hashDatabase(snapshot, host.clock, tuning.sliceRecords).finally(() => snapshot.close())
  }

  /**
   * Starts to load a snapshot that is being received. Returns undefined if this member has ever
   * stored a key, because the heap may have no room for both states.
   */
  prepareInstall(): SnapshotPreparation | undefined {
    return this.#machine.store.revision === 1 ? this.#installer.prepare() : undefined
  }

  /**
   * Replaces the state with a snapshot file. After a crash, the next start completes the install.
   */
  install(snapshot: FoundSnapshot): Promise<void> {
    const installed = this.#install(snapshot)
    this.#installing = installed.catch(() => {})
    return installed
  }

  async #install(snapshot: FoundSnapshot): Promise<void> {
    await this.#close()
    // The heap has no room for both states.
    this.#machine.release()
    const built = await this.#installer.install(snapshot)
    const { database, backend, machine } = await openBackendAndMachine(this.#deps, built)
    this.#database = database
    this.#backend = backend
    const replaced = this.#machine
    this.#machine = machine
    machine.takeOverFrom(replaced)
  }

  /**
   * Waits for an install in progress to finish, commits all applied entries and closes the
   * database.
   */
  async close(): Promise<void> {
    await this.#installing
    await this.#installer.discard()
    await this.#close()
  }

  /** Closes the database without committing, even if an install in progress opens a new one. */
  async abandon(): Promise<void> {
    await this.#abandon()
    await this.#installing
    await this.#installer.discard()
    await this.#abandon()
  }

  async #close(): Promise<void> {
    this.#machine.close()
    await this.#backend.close()
  }

  async #abandon(): Promise<void> {
    this.#machine.close()
    await this.#backend.abandon()
  }
}

interface OpenedState {
  readonly database: DefragmentableDatabase
  readonly backend: Backend
  readonly machine: StateMachine
}

async function openBackendAndMachine(
  { host, config, directory, tuning }: MemberStateDependencies,
  installed?: IndexBuilder,
): Promise<OpenedState> {
  const { clock, log } = host
  const onFatal = (reason: Error): void => host.exit(reason)
  const options = {
    databases: host.databases,
    clock,
    path: directory.databasePath,
    sliceRecords: tuning.sliceRecords,
  }
  const { database, built } = installed
    ? { database: await DefragmentableDatabase.open(options), built: installed }
    : await openAndIndex(options, host.heap)
  const backend = new Backend({
    database,
    clock,
    commitIntervalMs: config.backendBatchIntervalMs,
    commitWritesMax: Math.min(config.backendBatchLimit, tuning.backendCommitWritesMax),
    meter: host.meters?.backendCommit,
    onFatal,
  })
  const quotaBytes = config.quotaBackendBytes
  let machine: StateMachine | undefined
  try {
    machine = await StateMachine.open(
      {
        backend,
        clock,
        quotaBytes,
        compactsForRoom: !hasRetention(config),
        heap: host.heap,
        compactionMeter: host.meters?.compaction,
        recordHeapBytes: host.databases.recordHeapBytes,
        application: host.application,
        snapshotCount: config.snapshotCount,
        leaseCheckpointIntervalMs: tuning.leaseCheckpointIntervalMs,
        sliceRecords: tuning.sliceRecords,
        log,
        onFatal,
      },
      built,
    )
    // The state machine writes initial records to a new database. They must be durable before the
    // first log entry is applied.
    await backend.commit()
    // The read that has found the damage is still running.
    database.onDamage = (error) => void Promise.resolve(error).then(onFatal)
    return { database, backend, machine }
  } catch (error) {
    machine?.close()
    await backend.abandon()
    throw isInvalidRecord(error)
      ? new DatabaseDamaged(directory.databasePath, error.message)
      : error
  }
}

/** Whether loading has failed at a record, which was damaged before the database had checksums. */
function isInvalidRecord(error: unknown): error is Error {
  if (error instanceof DatabaseDamaged) return false
  return error instanceof InvalidMessage || (error as ConclaveError).code === 'DATABASE_DAMAGED'
}

/** An unsigned 32-bit hash, and the revision of the hashed data. */
export interface DatabaseHash {
  readonly hash: number
  readonly revision: number
}

/** Computes a CRC-32C in slices. As in etcd, it skips the applied index, which elections change. */
async function hashDatabase(
  snapshot: DatabaseSnapshot,
  clock: Clock,
  sliceRecords: number,
): Promise<DatabaseHash> {
  const revision = readMark(snapshot, 'mvcc/revision') ?? 1
  const scan = new TableScan(snapshot, TABLES, backgroundBudget(sliceRecords))
  let hash = 0
  while (!scan.isDone) {
    await nextTurn(clock)
    scan.visitSlice((key, value, table) => {
      if (!isAppliedIndexRecord(table, key))
        hash = crc32c(value, crc32c(Buffer.from(table + key, 'latin1'), hash))
    })
  }
  return { hash, revision }
}
