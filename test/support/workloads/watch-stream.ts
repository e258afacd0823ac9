/**
 * A raw watch stream with many watchers.
 *
 * When the stream breaks, its watchers are re-created on the next one, and start after the last
 * revision that they received. Each watcher on each stream has its own trace. A stream that does
 * not respond to progress requests is cancelled, because there is no other sign that its connection
 * is dead.
 */

import type { MessageStream } from '../../../client/host/calls/stream.js'
import type { Init } from '../../../client/wire/codec.js'
import type {
  WatchCreateRequest,
  WatchRequest,
  WatchResponse,
} from '../../../client/wire/generated/rpc.js'
import { Watch } from '../../../client/wire/methods.js'
import { RpcError, Status } from '../../../client/wire/status.js'
import type { WatchTrace } from '../../checkers/watch-trace.js'
import { WatchTraceRecorder } from '../../checkers/watch-trace.js'
import type { SeededRandom } from '../random.js'
import type { Worker } from './worker.js'

/**
 * Interval between progress requests, and the number of requests without a response after which the
 * stream is cancelled.
 */
const PROGRESS_INTERVAL_MS = 2_000
const UNANSWERED_REQUESTS_MAX = 4

/** One stream with its watchers. */
export class WatchConnection {
  /** Resolves when the stream has ended. */
  readonly ended: Promise<void>
  readonly #worker: Worker
  readonly #random: SeededRandom
  readonly #stream: MessageStream<WatchResponse, Init<WatchRequest>>
  readonly #recorder = new WatchTraceRecorder()
  /** Requests that created the watchers, in the same order as the recorder's traces. */
  readonly #requests: WatchCreateRequest[] = []
  readonly #cancelled = new Set<number>()
  #unansweredRequests = 0
  #isOver = false

  constructor(worker: Worker, random: SeededRandom) {
    this.#worker = worker
    this.#random = random
    const metadata = random.chance(0.5) ? { hasleader: 'true' } : undefined
    this.#stream = worker.client.stream(Watch.watch, { metadata })
    this.ended = new Promise((resolve) => {
      this.#stream.receive({
        message: (response) => this.#receive(response),
        close: (error) => {
          this.#worker.log(`watch stream ended: ${error?.details ?? 'ok'}`)
          this.#isOver = true
          resolve()
        },
      })
    })
    worker.trackUntilClose(this.#requestProgressPeriodically())
  }

  /** Number of watchers that have not been cancelled. */
  get size(): number {
    return this.#requests.length - this.#recorder.traces.filter(isCancelled).length
  }

  create(request: WatchCreateRequest): void {
    this.#requests.push(request)
    this.#recorder.create(request)
    this.#stream.send({ createRequest: request })
  }

  /** Cancels a random watcher, if there is one. */
  cancelOne(): void {
    const ids = this.#recorder.ids.filter((id) => !this.#cancelled.has(id))
    if (ids.length === 0) return
    this.#cancel(this.#random.pick(ids))
  }

  /** Cancels watchers that start after this revision. */
  cancelFuture(revision: number): void {
    for (const [i, { startRevision }] of this.#requests.entries()) {
      const trace = this.#recorder.traces[i]
      if (trace === undefined || isCancelled(trace) || startRevision <= revision) continue
      const { watchId } = trace.responses[0]!
      if (!this.#cancelled.has(watchId)) this.#cancel(watchId)
    }
  }

  requestProgress(): void {
    this.#stream.send({ progressRequest: {} })
  }

  /** Breaks the stream, as if the connection had been lost. */
  break(reason: string): void {
    this.#stream.fail(new RpcError(Status.CANCELLED, reason))
  }

  /** The traces of the watchers, without incomplete fragmented messages. */
  get traces(): WatchTrace[] {
    return this.#recorder.traces.map(dropIncompleteFragments)
  }

  /**
   * Requests that re-create the watchers on the next stream, except for cancelled ones. Each starts
   * after the last revision that its watcher received.
   */
  get next(): WatchCreateRequest[] {
    return this.#requests.flatMap((request, i) => {
      const trace = this.#recorder.traces[i]
      if (trace === undefined) return [request]
      if (isCancelled(trace) || this.#cancelled.has(trace.responses[0]!.watchId)) return []
      return [{ ...request, startRevision: nextRevision(dropIncompleteFragments(trace)) }]
    })
  }

  /**
   * Whether every watcher has received all events up to this revision. Watchers that start later
   * are ignored.
   */
  hasReached(revision: number): boolean {
    return this.next.every(({ startRevision }) => startRevision > revision)
  }

  #cancel(watchId: number): void {
    this.#cancelled.add(watchId)
    this.#stream.send({ cancelRequest: { watchId } })
  }

  #receive(response: WatchResponse): void {
    this.#unansweredRequests = 0
    try {
      this.#recorder.receive(response)
      if (response.canceled) this.#cancelled.delete(response.watchId)
    } catch (error) {
      const message = `${this.#worker.process}: ${(error as Error).message}`
      this.#worker.material.violations.push({ rule: 'watch-stream', message })
    }
    const { slowReaderMs } = this.#worker.plan
    if (slowReaderMs > 0 && this.#random.chance(0.1)) this.#pauseReading(slowReaderMs)
  }

  #pauseReading(ms: number): void {
    this.#stream.pause()
    this.#worker.trackUntilClose(this.#worker.sleep(ms).then(() => this.#stream.resume()))
  }

  async #requestProgressPeriodically(): Promise<void> {
    while (!this.#isOver && !this.#worker.closing.aborted) {
      await this.#worker.sleep(PROGRESS_INTERVAL_MS, this.#worker.closing)
      if (++this.#unansweredRequests > UNANSWERED_REQUESTS_MAX)
        this.break('no progress notifications')
      else this.requestProgress()
    }
  }
}

function isCancelled({ responses }: WatchTrace): boolean {
  return responses.at(-1)!.canceled
}

function dropIncompleteFragments({ request, responses }: WatchTrace): WatchTrace {
  const end = responses.findLastIndex(({ fragment }) => !fragment)
  return { request, responses: responses.slice(0, end + 1) }
}

/** Returns the first revision that the watcher has not received. */
function nextRevision({ request, responses }: WatchTrace): number {
  let next = request.startRevision
  for (const { created, canceled, events, header } of responses) {
    const received = events.at(-1)?.kv?.modRevision ?? (canceled ? 0 : (header?.revision ?? 0))
    if (!created || request.startRevision === 0) next = Math.max(next, received + 1)
  }
  return next
}
