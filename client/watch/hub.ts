/** Manages all of a client's watches on one stream. A feed is the client's record of one watch. */

import { explainDenial } from '../calls/explain-denial.js'
import type { Connection } from '../connection/connection.js'
import { isPermanentFailure } from '../connection/retry.js'
import { SharedStream, type SharedStreamListener } from '../connection/shared-stream.js'
import { ConclaveError } from '../errors.js'
import type { Timer } from '../host/clock.js'
import { StoreResetError } from '../store/monitor.js'
import { FilterType, type WatchRequest, type WatchResponse } from '../wire/generated/rpc.js'
import { Watch } from '../wire/methods.js'
import { RpcError } from '../wire/status.js'
import {
  createCancelError,
  Feed,
  type FeedHub,
  type FeedRequest,
  type FeedSink,
  type WatchFeed,
} from './feed.js'
import { SilenceCheck } from './silence-check.js'

/** Metadata that makes a member close the stream if it has no leader. */
const REQUIRE_LEADER = { metadata: { hasleader: 'true' } }

/** Watch id of responses that belong to no single watch. */
const NO_WATCH = -1

/**
 * How long the stream stays open after its last watch, in milliseconds. A client that waits for a
 * busy lock starts one short watch after another, and a stream costs more than a watch.
 */
const IDLE_MS = 250

/**
 * Manages a client's watches.
 *
 * | state | on the server | left when |
 * | --- | --- | --- |
 * | waiting | no | a stream is open, and another create request may be sent (see below) |
 * | creating | requested | the server has confirmed the watch |
 * | active | yes | stream broken (→ waiting), reader too slow (→ paused), or cancelled by server |
 * | paused | no, cancelled by the client | the reader has caught up |
 *
 * The client requests an id for each watch, and etcd and conclave servers use it. etcd's grpc-proxy
 * and kine choose other ids and may confirm watches in any order, so the client sends them one
 * create request at a time. The first response on a stream shows which kind of server it is.
 *
 * This class relies on the following properties of etcd: the response to a create request has the
 * revision at which the watch started, or the watch id -1 if the request was rejected; these
 * responses arrive in order; all events of a revision are in one message or in consecutive
 * fragments.
 */
export class WatchHub implements SharedStreamListener<WatchResponse>, FeedHub {
  readonly #connection: Connection
  readonly #stream: SharedStream<WatchRequest, WatchResponse>
  readonly #silence: SilenceCheck
  readonly #feeds = new Set<Feed>()
  /** Confirmed feeds on the current stream, by watch id. */
  readonly #byId = new Map<number, Feed>()
  /**
   * Create requests that have no response yet, by requested id, oldest first. Undefined if the feed
   * has been cancelled since.
   */
  readonly #pendingCreates = new Map<number, Feed | undefined>()
  /** Feeds that wait for the response to another create request. */
  readonly #waiting = new Set<Feed>()
  /**
   * Whether the server uses the requested ids. False until a response on the current stream has
   * shown that it does.
   */
  #canChooseIds = false
  /** Last requested id. */
  #lastId = 0
  /** Feeds that have requested a progress notification. */
  readonly #progressWaiters = new Set<Feed>()
  #idleTimer: Timer | undefined
  #unregister: (() => void) | undefined

  /** @param requireLeader whether watches move to another member if theirs has no leader. */
  constructor(connection: Connection, requireLeader: boolean) {
    this.#connection = connection
    const options = requireLeader ? REQUIRE_LEADER : {}
    this.#stream = new SharedStream(connection, Watch.watch, options, this)
    this.#silence = new SilenceCheck(connection.runningClock, {
      probe: () => this.#probe(),
      restart: (reason) => this.#stream.restart(reason),
    })
    connection.store.onReset((reset) => this.#handleStoreReset(new StoreResetError(reset)))
  }

  /** Starts a watch. */
  add(request: FeedRequest, sink: FeedSink): WatchFeed {
    this.#connection.assertOpen()
    const feed = new Feed(this, request, sink)
    this.#feeds.add(feed)
    this.#idleTimer?.cancel()
    this.#unregister ??= this.#connection.registerClosable({
      close: (error) => this.#failAll(error),
    })
    if (this.#stream.isOpen) this.create(feed)
    else this.#stream.ensureOpen()
    return feed
  }

  /** Creates the watch on the server if a stream is open. Used by {@link Feed}. */
  create(feed: Feed): void {
    if (!this.#stream.isOpen || feed.id !== undefined) return
    if (!this.#canChooseIds && this.#pendingCreates.size > 0) {
      this.#waiting.add(feed)
      return
    }
    const watchId = ++this.#lastId
    feed.id = watchId
    this.#pendingCreates.set(watchId, feed)
    const { key, rangeEnd, filters, progressNotify, prevKv, fragment } = feed.request
    this.#stream.send({
      // Not a spread, which is slow if other properties follow it.
      createRequest: {
        key,
        rangeEnd,
        startRevision: feed.nextRevision,
        filters,
        progressNotify,
        prevKv,
        fragment,
        watchId,
      },
    })
  }

  /** Cancels the watch on the server. Used by {@link Feed}. */
  cancel(feed: Feed): void {
    this.#waiting.delete(feed)
    const { id } = feed
    if (id === undefined) return
    feed.id = undefined
    // The server may assign a different id from the requested one, so a create request without a
    // response is cancelled only when its response arrives.
    if (this.#pendingCreates.get(id) === feed) this.#pendingCreates.set(id, undefined)
    else if (this.#byId.delete(id)) this.#stream.send({ cancelRequest: { watchId: id } })
  }

  /** Handles a watch that the server has cancelled. Used by {@link Feed}. */
  onCancelled(feed: Feed, error: ConclaveError): void {
    if (error.cause instanceof RpcError && this.#stream.handleRefusal(error.cause)) return
    // A temporary failure, such as an election behind a proxy: all watches are resumed on another
    // endpoint.
    if (error.transient) this.#stream.restart(error.message)
    else {
      if (feed.id !== undefined) this.#byId.delete(feed.id)
      feed.id = undefined
      feed.fail(explainDenial(error, Watch.watch.path, feed.request))
    }
  }

  /** Removes a watch. Used by {@link Feed}. */
  remove(feed: Feed, failure?: ConclaveError): void {
    if (!this.#feeds.delete(feed)) return
    if (failure !== undefined) this.#connection.telemetry.recordWatchFailure(failure.code)
    this.#progressWaiters.delete(feed)
    this.cancel(feed)
    if (this.#feeds.size > 0) return
    // A stream that has not confirmed a watch may lead to a member that does not respond.
    if (failure !== undefined || !this.#canChooseIds) this.#release()
    else this.#idleTimer = this.#connection.clock.after(IDLE_MS, () => this.#release())
  }

  #release(): void {
    this.#idleTimer?.cancel()
    this.#detachFeeds()
    this.#stream.release()
    this.#unregister?.()
    this.#unregister = undefined
  }

  /** Requests a progress notification. Used by {@link Feed}. */
  requestProgress(feed: Feed): void {
    if (!this.#feeds.has(feed)) return
    this.#progressWaiters.add(feed)
    this.#stream.send({ progressRequest: {} })
  }

  onOpen(): void {
    this.#silence.start()
    for (const feed of this.#feeds) if (!feed.isPaused) this.create(feed)
    if (this.#progressWaiters.size > 0) this.#stream.send({ progressRequest: {} })
  }

  onMessage(response: WatchResponse): void {
    this.#silence.recordMessage()
    const { events, header, fragment } = response
    const feed = this.#byId.get(response.watchId)
    if (events.length > 0) {
      this.#connection.telemetry.recordWatchEvents(events.length, header?.revision ?? 0)
      if (feed !== undefined && !fragment && !feed.request.filters.includes(FilterType.NODELETE))
        this.#connection.store.fingerprint.rememberEvents(events)
    }
    if (response.created) this.#handleCreated(response)
    else if (response.watchId === NO_WATCH) this.#handleProgress(response)
    else feed?.receive(response)
  }

  onBroken(error: RpcError): boolean {
    this.#detachFeeds()
    const failure = ConclaveError.from(error)
    // Watches that have filled the memory of one member would fill that of the next.
    if (isPermanentFailure(error) || failure.code === 'no-space') this.#failAll(failure)
    else for (const feed of [...this.#feeds]) feed.onStreamBroken(failure)
    return this.#feeds.size > 0
  }

  #handleCreated(response: WatchResponse): void {
    const { watchId, canceled, header } = response
    // The response to a rejected create request has no id. It belongs to the oldest request.
    const id = this.#pendingCreates.has(watchId) ? watchId : findOldestId(this.#pendingCreates)
    if (id === undefined) return
    const feed = this.#pendingCreates.get(id)
    this.#pendingCreates.delete(id)
    // kine chooses the ids, which may happen to equal the requested ones. Its responses have no
    // revision.
    if (watchId === id && (header?.revision ?? 0) > 0) this.#canChooseIds = true
    if (canceled) {
      if (feed !== undefined) this.onCancelled(feed, createCancelError(response))
    } else if (feed === undefined) this.#stream.send({ cancelRequest: { watchId } })
    else this.#confirmFeed(feed, response)
    this.#createWaiting()
  }

  #confirmFeed(feed: Feed, { watchId, header }: WatchResponse): void {
    feed.id = undefined
    if (this.#byId.has(watchId)) {
      feed.fail(createDuplicateIdError(watchId))
      return
    }
    feed.id = watchId
    this.#byId.set(watchId, feed)
    this.#connection.store.fingerprint.setReadableKey(feed.request.key)
    const type = feed.hasOpened ? 'resumed' : 'opened'
    this.#connection.telemetry.recordWatchStart(type, feed.nextRevision)
    feed.onCreated(header?.revision ?? 0, this.#connection.store.revision)
  }

  #createWaiting(): void {
    for (const feed of this.#waiting) {
      if (!this.#canChooseIds && this.#pendingCreates.size > 0) return
      this.#waiting.delete(feed)
      this.create(feed)
    }
  }

  /**
   * Delivers a progress notification to the feeds that have requested one.
   *
   * Other feeds do not get it, since etcd before 3.4.25 and 3.5.8 may send it before earlier events
   * (etcd issue 15220).
   */
  #handleProgress(response: WatchResponse): void {
    const revision = response.header?.revision ?? 0
    for (const feed of [...this.#progressWaiters])
      if (feed.reportProgress(revision)) this.#progressWaiters.delete(feed)
  }

  /** Creates a watch that is cancelled once it is confirmed. etcd may ignore a progress request. */
  #probe(): void {
    const [feed] = this.#feeds
    if (feed === undefined || this.#pendingCreates.size > 0) return
    const watchId = ++this.#lastId
    this.#pendingCreates.set(watchId, undefined)
    this.#stream.send({ createRequest: { key: feed.request.key, watchId } })
  }

  #detachFeeds(): void {
    this.#silence.stop()
    this.#byId.clear()
    this.#pendingCreates.clear()
    this.#waiting.clear()
    this.#canChooseIds = false
    for (const feed of this.#feeds) feed.detach()
  }

  #handleStoreReset(error: ConclaveError): void {
    for (const feed of [...this.#feeds]) feed.onStoreReset(error)
  }

  #failAll(error: ConclaveError): void {
    // The stream is closed, so the watches need not be cancelled one by one.
    this.#detachFeeds()
    for (const feed of [...this.#feeds]) feed.fail(error)
    if (this.#feeds.size === 0) this.#release()
  }
}

function findOldestId(pendingCreates: ReadonlyMap<number, unknown>): number | undefined {
  const [id] = pendingCreates.keys()
  return id
}

/**
 * Creates the error for a watch id that two watches have. All ids beyond 2^53 look equal, since
 * they are decoded as the largest safe integer.
 */
function createDuplicateIdError(watchId: number): ConclaveError {
  const message = `The server assigned the watch id ${watchId} twice, or ids beyond 2^53, so events cannot be matched to watches.`
  return new ConclaveError('unimplemented', message)
}
