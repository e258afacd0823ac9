/**
 * Watches through the client's `watch` method, which survive broken connections. Some readers are
 * slow, and some stop early.
 */

import {
  ConclaveError,
  type Range,
  type Watcher,
  type WatchOptions,
} from '../../../client/index.js'
import { FilterType, type WatchCreateRequest } from '../../../client/wire/generated/rpc.js'
import type { ClientWatchRecord } from '../../checkers/client-watch.js'
import type { SeededRandom } from '../random.js'
import type { TrackedWatcher } from './material.js'
import { drawWatch } from './watch-requests.js'
import type { Worker, Workload, WorkloadRow } from './worker.js'

/** Maximum number of batches that a reader gets before it stops early. */
const EARLY_BATCHES_MAX = 30

/** A record that is still being written. */
type MutableWatchRecord = { -readonly [Field in keyof ClientWatchRecord]: ClientWatchRecord[Field] }

/** A watch and its record. */
class ClientWatchReader implements TrackedWatcher {
  readonly name: string
  readonly #record: MutableWatchRecord
  readonly #watcher: Watcher
  #deliveredRevision = 0

  constructor(worker: Worker, request: WatchCreateRequest) {
    this.name = `client watch of ${worker.process}`
    this.#record = {
      process: worker.process,
      request,
      createdRevision: undefined,
      batches: [],
      isStoppedEarly: false,
      error: undefined,
    }
    worker.material.clientWatches.push(this.#record)
    this.#watcher = worker.client.watch(rangeOf(request), optionsOf(request, worker.closing))
    this.#watcher.created.then(
      (revision) => {
        this.#record.createdRevision = revision
        if (request.startRevision === 0)
          this.#deliveredRevision = Math.max(this.#deliveredRevision, revision)
      },
      () => {},
    )
  }

  hasReached(revision: number): boolean {
    const { startRevision } = this.#record.request
    return startRevision > revision || this.#deliveredRevision >= revision
  }

  requestProgress(): void {
    this.#watcher.requestProgress()
  }

  cancelFuture(revision: number): void {
    if (this.#record.request.startRevision <= revision) return
    this.#record.isStoppedEarly = true
    this.#watcher.close()
  }

  /** @param stopsAfter number of batches after which the reader stops early. */
  async read(worker: Worker, random: SeededRandom, stopsAfter: number): Promise<void> {
    const batches = this.#record.batches as ClientWatchRecord['batches'][number][]
    try {
      for await (const batch of this.#watcher.batches()) {
        batches.push(batch)
        this.#deliveredRevision = Math.max(this.#deliveredRevision, batch.revision)
        this.#record.isStoppedEarly = batches.length >= stopsAfter
        if (this.#record.isStoppedEarly) return
        if (random.chance(0.1)) this.requestProgress()
        const { slowReaderMs } = worker.plan
        if (slowReaderMs > 0) await worker.sleep(random.between(0, slowReaderMs))
      }
    } catch (error) {
      if (!(error instanceof ConclaveError)) throw error
      if (worker.closing.aborted && error.code === 'cancelled') return
      worker.log(`client watch ended: ${error.code}`)
      this.#record.error = error
    }
  }
}

class ClientWatches implements Workload {
  readonly #worker: Worker
  readonly #random: SeededRandom
  #open = 0

  constructor(worker: Worker, random: SeededRandom) {
    this.#worker = worker
    this.#random = random
  }

  async step(): Promise<void> {
    const { known, plan } = this.#worker
    if (this.#open >= plan.watchersMax) return
    this.#worker.trackUntilClose(this.#read(drawWatch(this.#random, known, plan)))
  }

  async #read(request: WatchCreateRequest): Promise<void> {
    const stopsEarly = this.#random.chance(0.3)
    const stopsAfter = stopsEarly
      ? this.#random.between(1, EARLY_BATCHES_MAX)
      : Number.POSITIVE_INFINITY
    const reading = new ClientWatchReader(this.#worker, request)
    this.#open++
    this.#worker.material.watchers.add(reading)
    try {
      await reading.read(this.#worker, this.#random, stopsAfter)
    } finally {
      this.#open--
      this.#worker.material.watchers.delete(reading)
    }
  }
}

/** Converts a key interval to the client's options. */
function rangeOf({ key, rangeEnd }: WatchCreateRequest): Range | Uint8Array {
  if (rangeEnd.length === 0) return key
  const isOpen = rangeEnd.length === 1 && rangeEnd[0] === 0
  return isOpen ? { fromKey: key } : { from: key, to: rangeEnd }
}

function optionsOf(request: WatchCreateRequest, signal: AbortSignal): WatchOptions {
  const { startRevision, prevKv, progressNotify, fragment } = request
  const filters = request.filters.map((filter) =>
    filter === FilterType.NOPUT ? ('no-put' as const) : ('no-delete' as const),
  )
  return { startRevision, prevKv, progressNotify, fragment, filters, signal }
}

/** Watches through the client's `watch` method. */
export const clientWatch: WorkloadRow = {
  usualWeight: 4,
  make: (worker, random) => new ClientWatches(worker, random),
}
