/**
 * Records every change to the store with a watch that bypasses the faulty links. Its events are
 * the reference history for the checkers.
 */

import { type Client, ConclaveError, connect, type WatchBatch } from '../../../client/index.js'
import { WatchCreateRequest } from '../../../client/wire/generated/rpc.js'
import { type ClientWatchRecord, toWatchTrace } from '../../checkers/client-watch.js'
import { createHistoryFromWatch, type StoreHistory } from '../../checkers/store-history.js'

/** A watch of all keys from the first revision on. */
export class ChangeObserver {
  /** When the events of each revision arrived, which is after their commit. */
  readonly observedMs = new Map<number, number>()
  /** Resolves when the watch has ended. Rejects with unexpected errors only. */
  readonly done: Promise<void>
  readonly #client: Client
  readonly #batches: WatchBatch[] = []
  readonly #watcher
  #createdRevision: number | undefined
  #error: ConclaveError | undefined
  #revision = 1

  constructor(endpoints: readonly string[], nowMs: () => number) {
    this.#client = connect({
      endpoints,
      pipeline: 'off',
      keepAliveIntervalMs: 1000,
      keepAliveTimeoutMs: 2000,
    })
    this.#watcher = this.#client.watch({ all: true }, { startRevision: 2 })
    this.#watcher.created.then(
      (revision) => {
        this.#createdRevision = revision
      },
      () => {},
    )
    this.done = this.#read(nowMs)
  }

  /** The revision up to which all events have arrived. */
  get revision(): number {
    return this.#revision
  }

  /** The error that ended the watch, if any. */
  get error(): ConclaveError | undefined {
    return this.#error
  }

  /**
   * The reference history. @throws if the events do not start at revision 2 or are out of order.
   */
  storeHistory(): StoreHistory {
    const trace = toWatchTrace(this.record())
    return createHistoryFromWatch(trace.responses.flatMap(({ events }) => events))
  }

  /** Returns a record of this watch, so that the checkers can treat it like any other. */
  record(): ClientWatchRecord {
    const all = { key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0), startRevision: 2 }
    return {
      process: 'observer',
      request: WatchCreateRequest.create(all),
      createdRevision: this.#createdRevision,
      batches: this.#batches,
      isStoppedEarly: false,
      error: this.#error,
    }
  }

  requestProgress(): void {
    this.#watcher.requestProgress()
  }

  close(): void {
    this.#watcher.close()
    this.#client.close()
  }

  async #read(nowMs: () => number): Promise<void> {
    try {
      for await (const batch of this.#watcher.batches()) {
        this.#batches.push(batch)
        this.#revision = Math.max(this.#revision, batch.revision)
        for (const { kv } of batch.events) this.observedMs.set(kv.modRevision, nowMs())
      }
    } catch (error) {
      if (!(error instanceof ConclaveError)) throw error
      this.#error = error
    }
  }
}
