/**
 * Raw watch streams with many watchers, which are created, cancelled, asked for progress, and
 * resumed after the stream breaks. Each watcher on each stream is recorded.
 */

import type { WatchCreateRequest } from '../../../client/wire/generated/rpc.js'
import { range } from '../model/requests.js'
import type { SeededRandom } from '../random.js'
import type { TrackedWatcher } from './material.js'
import { drawWatch } from './watch-requests.js'
import { WatchConnection } from './watch-stream.js'
import type { Worker, Workload, WorkloadRow } from './worker.js'

const ACTS = { create: 50, cancel: 15, progress: 20, break: 10 }
/** Maximum pause before a new stream is opened. */
const REOPEN_MS_MAX = 1_000

class Watches implements Workload, TrackedWatcher {
  readonly name: string
  readonly #worker: Worker
  readonly #random: SeededRandom
  #connection: WatchConnection | undefined
  #isRunning = false
  /** Requests for the next stream. */
  #pendingRequests: WatchCreateRequest[] = []

  constructor(worker: Worker, random: SeededRandom) {
    this.#worker = worker
    this.#random = random
    this.name = `watchers of ${worker.process}`
    worker.material.watchers.add(this)
  }

  async step(): Promise<void> {
    const { known, plan } = this.#worker
    const act = this.#random.weighted(ACTS)
    const connection = this.#connection
    if (act === 'create') this.#addWatcher(this.#withWatchId(drawWatch(this.#random, known, plan)))
    else if (act === 'cancel') connection?.cancelOne()
    else if (act === 'progress') connection?.requestProgress()
    else connection?.break('cancelled by the client')
  }

  hasReached(revision: number): boolean {
    const wanted = this.#pendingRequests.every(({ startRevision }) => startRevision > revision)
    return wanted && (this.#connection?.hasReached(revision) ?? true)
  }

  requestProgress(): void {
    this.#connection?.requestProgress()
  }

  cancelFuture(revision: number): void {
    this.#connection?.cancelFuture(revision)
    this.#pendingRequests = this.#pendingRequests.filter(
      ({ startRevision }) => startRevision <= revision,
    )
  }

  #addWatcher(request: WatchCreateRequest): void {
    const count = (this.#connection?.size ?? 0) + this.#pendingRequests.length
    if (count >= this.#worker.plan.watchersMax) return
    if (this.#connection !== undefined) {
      this.#connection.create(request)
      return
    }
    this.#pendingRequests.push(request)
    if (this.#isRunning) return
    this.#isRunning = true
    this.#worker.trackUntilClose(this.#run())
  }

  /** Adds a watch id to some requests. It may already be in use. */
  #withWatchId(request: WatchCreateRequest): WatchCreateRequest {
    return this.#random.chance(0.2) ? { ...request, watchId: this.#random.between(1, 4) } : request
  }

  /** Opens streams one after another while there are watchers. */
  async #run(): Promise<void> {
    const { closing, material } = this.#worker
    while (this.#pendingRequests.length > 0 && !closing.aborted) {
      // Send a unary call first. It makes the client leave the endpoint of a dead member, which
      // opening a stream does not.
      const request = range('r/', 'r0', { countOnly: true })
      await this.#worker.perform({ kind: 'range', request })
      if (closing.aborted) return
      const connection = new WatchConnection(this.#worker, this.#random)
      this.#connection = connection
      for (const each of this.#pendingRequests.splice(0)) connection.create(each)
      const onClose = () => connection.break('end of the workloads')
      closing.addEventListener('abort', onClose, { once: true })
      await connection.ended
      closing.removeEventListener('abort', onClose)
      this.#connection = undefined
      this.#pendingRequests = connection.next
      material.watchTraces.push(...connection.traces)
      await this.#worker.sleep(this.#random.between(0, REOPEN_MS_MAX), closing)
    }
    // In the same turn as the loop's last check, or a watcher that is added in between never starts.
    this.#isRunning = false
  }
}

/** Watches on raw streams. */
export const watch: WorkloadRow = {
  usualWeight: 6,
  make: (worker, random) => new Watches(worker, random),
}
