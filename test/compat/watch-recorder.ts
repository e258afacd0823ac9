/**
 * Records all watchers of one sequence on one stream to one server.
 *
 * Servers may distribute events over responses in different ways, so only the events are recorded.
 * The recorder also checks what must hold in every case: the events of a revision come in one
 * response, and no header is older than its events.
 */

import type { MessageStream } from '../../client/host/calls/stream.js'
import type { Channel } from '../../client/host/transport.js'
import type { Init } from '../../client/wire/codec.js'
import {
  type WatchCreateRequest,
  type WatchRequest,
  WatchResponse,
} from '../../client/wire/generated/rpc.js'
import { Watch } from '../../client/wire/methods.js'
import { RpcError, Status } from '../../client/wire/status.js'
import { bytesOf } from '../support/model/requests.js'
import { MARKER_KEY } from './sequence.js'
import { shiftRevisions } from './shift-revisions.js'
import type { Answer, WatchHistory } from './side.js'

/** Timeout for a response that must come, in milliseconds. */
const RESPONSE_TIMEOUT_MS = 10_000
/** Time to wait for a response that should not come, in milliseconds. */
const SILENCE_TIMEOUT_MS = 25
/**
 * Interval between progress requests, in milliseconds. etcd responds only after its watchers have
 * caught up, which it checks every 100 ms.
 */
const PROGRESS_INTERVAL_MS = 150

/** The first id of the recorder's own watchers, far above the ids in any sequence. */
const PROBE_ID = 1_000_000

/** Records the watchers of a sequence and waits for their events. */
export class WatchRecorder {
  readonly #stream: MessageStream<WatchResponse, Init<WatchRequest>>
  readonly #baseRevision: number
  readonly #createRequests: WatchCreateRequest[] = []
  readonly #histories: WatchHistory[] = []
  readonly #open = new Map<number, WatchHistory>()
  #progress: WatchResponse | undefined
  #cancelAnswer: WatchResponse | undefined
  #probes = 0
  /**
   * Id of the newest probe that has received the marker. Probes are watchers that the recorder
   * creates for itself.
   */
  #answeredProbeId: number | undefined
  #closed: RpcError | undefined
  /** Called after every message. */
  #checkCondition: () => void = () => {}

  constructor(channel: Channel, base: number) {
    this.#baseRevision = base
    this.#stream = channel.stream(Watch.watch)
    this.#stream.receive({
      message: (message) => {
        this.#receive(shiftRevisions(message, -this.#baseRevision))
        this.#checkCondition()
      },
      close: (error) => {
        this.#closed = error ?? new RpcError(Status.OK, '')
        this.#checkCondition()
      },
    })
  }

  get histories(): readonly WatchHistory[] {
    return this.#histories
  }

  async create(request: WatchCreateRequest): Promise<Answer> {
    const count = this.#histories.length
    this.#createRequests.push(request)
    this.#stream.send({ createRequest: shiftRevisions(request, this.#baseRevision) })
    await this.waitUntil(() => this.#histories.length > count)
    const history = this.#histories[count]
    return history === undefined ? { silent: true } : { response: history.created }
  }

  async cancel(watchId: number, answered: boolean): Promise<Answer> {
    this.#cancelAnswer = undefined
    this.#stream.send({ cancelRequest: { watchId } })
    await this.waitUntil(() => this.#cancelAnswer !== undefined, chooseTimeoutMs(answered))
    return this.#cancelAnswer === undefined ? { silent: true } : { response: this.#cancelAnswer }
  }

  async progress(answered: boolean): Promise<Answer> {
    this.#progress = undefined
    for (let waitedMs = 0; waitedMs < RESPONSE_TIMEOUT_MS; waitedMs += PROGRESS_INTERVAL_MS) {
      this.#stream.send({ progressRequest: {} })
      await this.waitUntil(
        () => this.#progress !== undefined,
        answered ? PROGRESS_INTERVAL_MS : SILENCE_TIMEOUT_MS,
      )
      if (this.#progress !== undefined) return { response: this.#progress }
      if (!answered) break
    }
    return { silent: true }
  }

  /**
   * Waits until a condition holds for the histories, `timeoutMs` has passed, or the stream ends.
   */
  waitUntil(
    holds: (histories: readonly WatchHistory[]) => boolean,
    timeoutMs = RESPONSE_TIMEOUT_MS,
  ) {
    return new Promise<void>((resolve) => {
      const done = () => {
        clearTimeout(timer)
        this.#checkCondition = () => {}
        resolve()
      }
      const timer = setTimeout(done, timeoutMs)
      this.#checkCondition = () => {
        if (this.#closed !== undefined || holds(this.#histories)) done()
      }
      this.#checkCondition()
    })
  }

  /**
   * Waits until every watcher has caught up with a write to {@link MARKER_KEY}. A server sends
   * older events to all watchers together. So once a new watcher has received the marker, which was
   * written before it started, the other watchers have all of their events. Responses on a stream
   * are in order, so no older event can arrive later.
   */
  async waitForCatchUp(revision: number): Promise<void> {
    const watchId = PROBE_ID + this.#probes++
    const startRevision = revision + this.#baseRevision
    this.#stream.send({ createRequest: { key: bytesOf(MARKER_KEY), startRevision, watchId } })
    await this.waitUntil(() => this.#answeredProbeId === watchId)
    if (this.#closed !== undefined) throw this.#closed
    if (this.#answeredProbeId !== watchId) throw new Error('a watcher never caught up')
    this.#stream.send({ cancelRequest: { watchId } })
  }

  close(): void {
    this.#stream.fail(new RpcError(Status.CANCELLED, 'the test has closed the stream'))
  }

  #receive(response: WatchResponse): void {
    const { watchId } = response
    if (watchId >= PROBE_ID) {
      if (response.events.length > 0) this.#answeredProbeId = watchId
    } else if (response.created) this.#handleCreated(response)
    else if (watchId === -1) this.#progress = response
    else if (response.canceled && response.compactRevision === 0) this.#handleCanceled(response)
    else this.#recordEvents(response)
  }

  #handleCreated(created: WatchResponse): void {
    const request = this.#createRequests.shift()
    if (request === undefined) throw new Error('the server created a watcher without a request')
    const history = { request, created, events: [], oddities: [], canceled: undefined }
    this.#histories.push(history)
    if (!created.canceled) this.#open.set(created.watchId, history)
  }

  #handleCanceled(response: WatchResponse): void {
    this.#cancelAnswer = response
    this.#open.delete(response.watchId)
  }

  #recordEvents(response: WatchResponse): void {
    const history = this.#open.get(response.watchId)
    if (history === undefined) {
      // Record the response as the history of another watcher, so that it is reported as a
      // difference.
      const created = WatchResponse.create({ watchId: response.watchId })
      const oddities = ['a response without a watcher']
      const request = {} as WatchCreateRequest
      this.#histories.push({ request, created, events: [], oddities, canceled: response })
      return
    }
    if (response.canceled) history.canceled = response
    checkResponse(history, response)
    history.events.push(...response.events)
  }
}

function chooseTimeoutMs(answered: boolean): number {
  return answered ? RESPONSE_TIMEOUT_MS : SILENCE_TIMEOUT_MS
}

function checkResponse(
  history: WatchHistory,
  { events, header, canceled, fragment }: WatchResponse,
): void {
  const [first, last] = [events[0]?.kv?.modRevision, events.at(-1)?.kv?.modRevision]
  if (first === undefined || last === undefined) {
    if (!canceled) history.oddities.push('a response without events')
    return
  }
  if (first === history.events.at(-1)?.kv?.modRevision)
    history.oddities.push(`revision ${first} came in two responses`)
  if ((header?.revision ?? 0) < last)
    history.oddities.push(
      `the header has revision ${header?.revision}, but the events go up to ${last}`,
    )
  if (fragment) history.oddities.push(`a fragment, though the events are small`)
}
