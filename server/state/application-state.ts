/**
 * Stores the state of an application in the table `meta`: its last snapshot, and the commands that
 * it has applied since. The database thus holds the whole state at its applied index, as restarts,
 * log compaction and snapshot transfers require. The cost is a second write of each command.
 */

import { ConclaveError } from '../../client/errors.js'
import { OPTIONS } from '../config/options.js'
import type { Application } from '../host/application.js'
import type { Steps } from '../mvcc/steps.js'
import type { Backend } from '../storage/backend.js'
import { readAppliedPoint } from './applied-state.js'

const TABLE = 'meta'
/** Followed by the offset of a chunk. */
const SNAPSHOT = 'application/snapshot/'
/** Followed by the log index of a command. */
const COMMAND = 'application/command/'
const CHUNK_BYTES = 60 * 1024
/** Commands are replaced by a snapshot once they exceed both this size and the last snapshot's. */
const COMMAND_BYTES_MAX = 16 * 2 ** 20
const DELETES_PER_STEP = 1_000

const toKey = (prefix: string, number: number) => prefix + String(number).padStart(16, '0')

/** Options for {@link ApplicationState.open}. */
export interface ApplicationStateOptions {
  readonly backend: Backend
  /** Undefined on a key-value server. */
  readonly application?: Application | undefined
  /** Number of commands between two snapshots of the application. Default 10,000. */
  readonly snapshotCount?: number
}

/** Applies commands to an application and stores its state. */
export class ApplicationState {
  readonly #backend: Backend
  readonly #application: Application
  readonly #snapshotCount: number
  #commandKeys: string[] = []
  #commandBytes = 0
  #snapshotBytes = 0

  /**
   * Loads the stored state into the application. Returns undefined if there is no application.
   *
   * @throws {ConclaveError} `BOOT_REFUSED` if a server opens a replica's data, or the reverse.
   */
  static open(options: ApplicationStateOptions): ApplicationState | undefined {
    const { backend, application, snapshotCount = OPTIONS.snapshotCount.default } = options
    const isStored = backend.get(TABLE, toKey(SNAPSHOT, 0)) !== undefined
    if (isStored !== (application !== undefined) && readAppliedPoint(backend).index > 0)
      throw new ConclaveError(
        'BOOT_REFUSED',
        `the data belongs to ${isStored ? 'a replica of conclave/raft, not to a key-value server' : 'a key-value server, not to a replica of conclave/raft'}: check \`dataDir\` and \`initialCluster\``,
      )
    if (application === undefined) return undefined
    const state = new ApplicationState(backend, application, snapshotCount)
    if (isStored) state.#load()
    else state.#storeSnapshot()
    return state
  }

  private constructor(backend: Backend, application: Application, snapshotCount: number) {
    this.#backend = backend
    this.#application = application
    this.#snapshotCount = snapshotCount
  }

  /** Applies a command and returns its outcome. The writes of all steps must share one commit. */
  *apply(command: Uint8Array, index: number): Steps<unknown> {
    if (this.#isSnapshotDue) {
      this.#storeSnapshot()
      yield* this.#deleteCommands()
    }
    const key = toKey(COMMAND, index)
    this.#backend.put(TABLE, key, command)
    return this.#applyStored(key, command, index)
  }

  get #isSnapshotDue(): boolean {
    return (
      this.#commandKeys.length >= this.#snapshotCount ||
      this.#commandBytes > Math.max(COMMAND_BYTES_MAX, this.#snapshotBytes)
    )
  }

  #applyStored(key: string, command: Uint8Array, index: number): unknown {
    this.#commandKeys.push(key)
    this.#commandBytes += command.length
    return this.#application.apply(command, index)
  }

  /** Not in slices: the snapshot alone may be older than a state that readers have seen. */
  #load(): void {
    const read = (prefix: string) =>
      this.#backend.entries(TABLE, { from: prefix, to: `${prefix}~` })
    const snapshot = Buffer.concat(Array.from(read(SNAPSHOT), ([, chunk]) => chunk))
    this.#snapshotBytes = snapshot.length
    this.#application.restore(snapshot)
    for (const [key, command] of read(COMMAND))
      this.#applyStored(key, command, Number(key.slice(COMMAND.length)))
  }

  #storeSnapshot(): void {
    const snapshot = this.#application.snapshot()
    let at = 0
    do {
      this.#backend.put(TABLE, toKey(SNAPSHOT, at), snapshot.subarray(at, at + CHUNK_BYTES))
      at += CHUNK_BYTES
    } while (at < snapshot.length)
    for (; at < this.#snapshotBytes; at += CHUNK_BYTES)
      this.#backend.delete(TABLE, toKey(SNAPSHOT, at))
    this.#snapshotBytes = snapshot.length
  }

  *#deleteCommands(): Steps<void> {
    for (const [i, key] of this.#commandKeys.entries()) {
      if (i % DELETES_PER_STEP === 0) yield
      this.#backend.delete(TABLE, key)
    }
    this.#commandKeys = []
    this.#commandBytes = 0
  }
}
