/**
 * Builds the database and the key index of a snapshot, if possible while it is being received.
 *
 * Such a preparation only saves time. If it fails or is incomplete, the install reads the snapshot's
 * file, as the start after a crash does.
 */

import { messageOf } from '../../client/thrown-value.js'
import type { Host } from '../host/host.js'
import { IndexBuilder } from '../mvcc/index-builder.js'
import { KV_TABLE } from '../mvcc/kv-record.js'
import { HeapQuota } from '../state/space/heap-quota.js'
import type { FoundSnapshot } from '../storage/snapshot-file.js'
import { NextDatabase } from '../storage/snapshot-install.js'
import { TABLES } from '../storage/tables.js'

/** Takes a snapshot that is being received. Its methods never reject. */
export interface SnapshotPreparation {
  /** Takes a chunk whose CRCs have been verified. Await the result before the next chunk. */
  write(chunk: Uint8Array): Promise<void>
  /** Frees the memory and disk space of a snapshot that will not be installed. */
  discard(): Promise<void>
}

/** The state of a snapshot, before it replaces the member's state. */
interface NextState {
  readonly database: NextDatabase
  readonly builder: IndexBuilder
  readonly heapQuota: HeapQuota
}

type InstallerHost = Pick<Host, 'disk' | 'databases' | 'heap' | 'log'>

/** Prepares and installs the snapshots of one member, one at a time. */
export class SnapshotInstaller {
  readonly #host: InstallerHost
  readonly #databasePath: string
  #next: NextState | undefined
  /** The last operation. All operations use the same file, so they run in order. Never rejects. */
  #last: Promise<unknown> = Promise.resolve()

  constructor(host: InstallerHost, databasePath: string) {
    this.#host = host
    this.#databasePath = databasePath
  }

  /** Starts to prepare a snapshot. An earlier preparation has no effect from now on. */
  prepare(): SnapshotPreparation {
    let own: NextState | undefined
    void this.#runOptional(async () => {
      own = await this.#start()
    })
    const ifCurrent = (operation: (next: NextState) => Promise<void>) =>
      this.#runOptional(async () => {
        if (own !== undefined && own === this.#next) await operation(own)
      })
    return {
      write: (chunk) => ifCurrent(({ database }) => database.writeVerified(chunk)),
      discard: () => ifCurrent(() => this.#discard()),
    }
  }

  /**
   * Replaces the database, which must be closed, and returns its key index.
   *
   * @throws {SnapshotDamaged} or a disk error; `HEAP_TOO_SMALL`.
   */
  install({ path, metadata }: FoundSnapshot): Promise<IndexBuilder> {
    return this.#run(async () => {
      let next = this.#next
      if (next?.database.metadata?.index !== metadata.index) {
        next = await this.#start()
        await next.database.readFile(this.#host.disk, path)
      }
      await next.database.install()
      next.heapQuota.close()
      this.#next = undefined
      return next.builder
    })
  }

  /** Discards the current preparation, if there is one. Never rejects. */
  discard(): Promise<void> {
    return this.#run(() => this.#discard())
  }

  /** Runs an operation after the earlier ones. If it fails, discards what has been built. */
  #run<T>(operation: () => Promise<T>): Promise<T> {
    const result = this.#last.then(operation).catch(async (error) => {
      await this.#discard()
      throw error
    })
    this.#last = result.catch(() => {})
    return result
  }

  #runOptional(operation: () => Promise<void>): Promise<void> {
    return this.#run(operation).catch((error) =>
      this.#host.log.warn('could not load a snapshot during its transfer, will use its file', {
        error: messageOf(error),
      }),
    )
  }

  async #start(): Promise<NextState> {
    await this.#discard()
    const { databases, heap } = this.#host
    const builder = new IndexBuilder(databases.recordHeapBytes)
    const heapQuota = new HeapQuota(heap)
    const database = await NextDatabase.create({
      databases,
      databasePath: this.#databasePath,
      tables: TABLES,
      onRecords: (table, entries) => {
        if (table !== KV_TABLE) return
        for (const [key, record] of entries) builder.add(key, record)
        heapQuota.assertFits()
      },
    })
    heapQuota.track(builder.index)
    this.#next = { database, builder, heapQuota }
    return this.#next
  }

  async #discard(): Promise<void> {
    const next = this.#next
    if (next === undefined) return
    this.#next = undefined
    // A transfer that goes on still refers to the index.
    next.builder.index.clear()
    next.heapQuota.close()
    await next.database.discard()
  }
}
