/**
 * Sends Raft messages to one peer.
 *
 *     idle --send--> connecting or open --close--> waiting --timer--> idle
 *
 * Raft tolerates lost messages. The link keeps messages in order as long as the stream stays open.
 * If its queue is full, it drops further messages and reports the peer as unreachable, so that Raft
 * probes it. After a failure it opens a new connection, since a broken one may look open for
 * minutes.
 */

import { computeBackoffMs } from '../../client/backoff.js'
import type { MessageStream } from '../../client/host/calls/stream.js'
import type { Clock, Timer } from '../../client/host/clock.js'
import type { Channel, Transport } from '../../client/host/transport.js'
import type { Init } from '../../client/wire/codec.js'
import type { PeerAck, PeerBatch, SpaceReport } from '../../client/wire/generated/peer.js'
import { type Message, MessageType } from '../../client/wire/generated/raft.js'
import { Peer } from '../../client/wire/methods.js'
import {
  PEER_CONNECT_TIMEOUT_MS,
  PEER_KEEP_ALIVE_INTERVAL_MS,
  PEER_KEEP_ALIVE_TIMEOUT_MS,
  PEER_RETRY_MS,
  PEER_RETRY_MS_MAX,
} from '../config/limits.js'
import { countEncoded } from '../metrics/counting-codec.js'
import { PeerStats } from '../metrics/peer-stats.js'
import { isClusterMismatchError, readMismatchedClusterId } from './cluster-mismatch.js'
import { isRemovedError } from './removed.js'

/** Options of a {@link PeerLink}. */
export interface PeerLinkOptions {
  readonly clock: Clock
  readonly transport: Transport
  /** URLs of the peer, at least one. After a failure the next one is used. */
  readonly urls: readonly string[]
  readonly clusterId: bigint
  readonly from: bigint
  /** Maximum number of message bytes in one batch. A larger message is sent alone. */
  readonly batchBytes: number
  /** Maximum number of message bytes that wait for the stream. Further messages are dropped. */
  readonly queueBytesMax: number
  /** Called when messages are dropped and when the stream breaks. */
  readonly onUnreachable: () => void
  /**
   * Called when the peer refuses messages because this member has been removed from the cluster.
   */
  readonly onRemoved: () => void
  /** Called when the peer refuses messages because it belongs to another cluster. */
  readonly onClusterMismatch: (clusterId: bigint | undefined) => void
}

/** Bytes counted for each message and for each of its entries, in addition to the entries' data. */
const MESSAGE_OVERHEAD_BYTES = 64

function countMessageBytes(message: Message): number {
  let bytes = MESSAGE_OVERHEAD_BYTES
  for (const entry of message.entries) bytes += MESSAGE_OVERHEAD_BYTES + entry.data.length
  return bytes
}

/** Splits messages into batches of limited size. */
function splitBatches(messages: readonly Message[], batchBytes: number): (readonly Message[])[] {
  const batches: (readonly Message[])[] = []
  let start = 0
  let bytes = 0
  for (let i = 0; i < messages.length; i++) {
    const size = countMessageBytes(messages[i]!)
    if (i > start && bytes + size > batchBytes) {
      batches.push(messages.slice(start, i))
      start = i
      bytes = 0
    }
    bytes += size
  }
  batches.push(start === 0 ? messages : messages.slice(start))
  return batches
}

/** Whether this is a heartbeat or its response. Raft accepts these in any order. */
function isHeartbeat({ type }: Message): boolean {
  return type === MessageType.HEARTBEAT || type === MessageType.HEARTBEAT_RESPONSE
}

/** Sends Raft messages to one peer. Provides the channel for other calls. */
export class PeerLink {
  readonly stats = new PeerStats()
  readonly #exchange = {
    ...Peer.exchange,
    request: countEncoded(Peer.exchange.request, (bytes) => {
      this.stats.sentBytes += bytes
    }),
  }
  readonly #options: PeerLinkOptions
  #channel: Channel | undefined
  #stream: MessageStream<PeerAck, Init<PeerBatch>> | undefined
  /**
   * Carries heartbeats while the main stream is blocked. Behind a large entry they would arrive too
   * late, and the peer would start an election. Opened when it is first needed.
   */
  #heartbeatStream: MessageStream<PeerAck, Init<PeerBatch>> | undefined
  #isHeartbeatStreamBlocked = false
  /** The last APPEND message with entries that was sent or queued. */
  #lastAppend = { term: 0, index: 0, entries: 0 }
  /** Invariant: at most `queueBytesMax` bytes, unless it is a single larger message. */
  #queue: Message[] = []
  #queuedBytes = 0
  /** Whether the stream's buffer is full. */
  #isBlocked = false
  #retryTimer: Timer | undefined
  #failuresInRow = 0
  #urls: readonly string[]
  /** Position of the current URL in `#urls` and `#fallbackUrls`. */
  #urlIndex = 0
  #fallbackUrls: readonly string[] = []
  #isClosed = false
  /** When the stream was opened, in monotonic milliseconds. Undefined while there is none. */
  #activeSinceMs: number | undefined
  #failure: string | undefined

  constructor(options: PeerLinkOptions) {
    if (options.urls.length === 0) throw new Error('a peer needs at least one URL')
    this.#options = options
    this.#urls = options.urls
  }

  /**
   * When the current stream was opened, in monotonic milliseconds. Undefined while there is none.
   */
  get activeSinceMs(): number | undefined {
    return this.#activeSinceMs
  }

  /** Why the last connection failed. Undefined before the first failure. */
  get failure(): string | undefined {
    return this.#failure
  }

  /** All known URLs of the peer. */
  get urls(): readonly string[] {
    return [...new Set([...this.#urls, ...this.#fallbackUrls])]
  }

  /** The channel for unary calls and snapshots to this peer. */
  get channel(): Channel {
    if (this.#channel === undefined) {
      const { transport } = this.#options
      const { urls } = this
      this.#channel = transport.connect(urls[this.#urlIndex % urls.length]!, {
        keepAliveIntervalMs: PEER_KEEP_ALIVE_INTERVAL_MS,
        keepAliveTimeoutMs: PEER_KEEP_ALIVE_TIMEOUT_MS,
        connectTimeoutMs: PEER_CONNECT_TIMEOUT_MS,
      })
    }
    return this.#channel
  }

  /** Sends messages in order. Drops them if the peer is unreachable or too slow. */
  send(messages: readonly Message[]): void {
    if (this.#isClosed) return
    if (this.#retryTimer !== undefined) {
      this.stats.sendFailures += messages.length
      return
    }
    for (const { type } of messages) if (type === MessageType.APPEND) this.stats.sentAppends++
    if (!this.#isBlocked && this.#queue.length === 0) {
      this.#write(messages)
      return
    }
    for (const message of messages)
      if (isHeartbeat(message)) this.#sendHeartbeat(message)
      else this.#enqueue(message)
  }

  #sendHeartbeat(message: Message): void {
    const { clusterId, from } = this.#options
    this.#heartbeatStream ??= this.#openHeartbeatStream()
    if (this.#isHeartbeatStreamBlocked) return
    if (!this.#heartbeatStream.send({ clusterId, from, messages: [message] }))
      this.#isHeartbeatStreamBlocked = true
  }

  /** Opens the stream for heartbeats. If the connection breaks, only the main stream reports it. */
  #openHeartbeatStream(): MessageStream<PeerAck, Init<PeerBatch>> {
    const stream = this.channel.stream(this.#exchange)
    this.#isHeartbeatStreamBlocked = false
    stream.receive({
      message: () => {},
      drain: () => {
        if (this.#heartbeatStream === stream) this.#isHeartbeatStreamBlocked = false
      },
      close: () => {
        if (this.#heartbeatStream === stream) this.#heartbeatStream = undefined
      },
    })
    return stream
  }

  /** Announces this member's URLs and database usage. Skipped while other messages are queued. */
  announce(peerUrls: readonly string[], space?: SpaceReport): void {
    if (this.#isClosed || this.#retryTimer !== undefined) return
    if (this.#isBlocked || this.#queue.length > 0) return
    const { clusterId, from } = this.#options
    const stream = this.#stream ?? this.#open()
    if (!stream.send({ clusterId, from, messages: [], peerUrls: [...peerUrls], space }))
      this.#isBlocked = true
  }

  /**
   * Changes the peer's URLs. An open connection stays in use, since the peer might not listen on
   * its new URLs yet.
   */
  changeUrls(urls: readonly string[]): void {
    this.#urls = urls
    // If a connection is open, the index is incremented when it breaks, and must then be 0.
    this.#urlIndex = this.#stream === undefined ? 0 : -1
    if (this.#stream === undefined) {
      this.#channel?.close()
      this.#channel = undefined
    }
    this.retryNow()
  }

  /** Sets the URLs that the peer has announced. They are tried after the configured ones. */
  setFallbackUrls(urls: readonly string[]): void {
    this.#fallbackUrls = urls
  }

  /** Ends the delay after a failure, so that the next message opens a connection immediately. */
  retryNow(): void {
    if (this.#retryTimer === undefined) return
    this.#retryTimer.cancel()
    this.#retryTimer = undefined
    this.#failuresInRow = 0
  }

  close(): void {
    this.#isClosed = true
    this.#retryTimer?.cancel()
    this.#stream?.end()
    this.#stream = undefined
    this.#heartbeatStream = undefined
    this.#channel?.close()
    this.#channel = undefined
    this.#queue = []
    this.#queuedBytes = 0
  }

  #enqueue(message: Message): void {
    // Raft repeats an unacknowledged append after each heartbeat response, even while the first
    // copy is still being sent.
    if (this.#isRepeated(message)) return
    const bytes = countMessageBytes(message)
    if (this.#queue.length > 0 && this.#queuedBytes + bytes > this.#options.queueBytesMax) {
      this.stats.sendFailures++
      this.#options.onUnreachable()
      return
    }
    this.#queue.push(message)
    this.#queuedBytes += bytes
    this.#recordAppend(message)
  }

  #isRepeated({ type, term, index, entries }: Message): boolean {
    const last = this.#lastAppend
    return (
      type === MessageType.APPEND &&
      entries.length > 0 &&
      term === last.term &&
      index === last.index &&
      entries.length <= last.entries
    )
  }

  #recordAppend({ type, term, index, entries }: Message): void {
    if (type === MessageType.APPEND && entries.length > 0)
      this.#lastAppend = { term, index, entries: entries.length }
  }

  #write(messages: readonly Message[]): void {
    const stream = this.#stream ?? this.#open()
    const { clusterId, from } = this.#options
    for (const message of messages) this.#recordAppend(message)
    for (const batch of splitBatches(messages, this.#options.batchBytes))
      if (!stream.send({ clusterId, from, messages: batch })) this.#isBlocked = true
  }

  #open(): MessageStream<PeerAck, Init<PeerBatch>> {
    const stream = this.channel.stream(this.#exchange)
    this.#stream = stream
    this.#isBlocked = false
    this.#lastAppend = { term: 0, index: 0, entries: 0 }
    this.#activeSinceMs = this.#options.clock.now()
    stream.receive({
      message: () => {},
      drain: () => this.#handleDrain(stream),
      close: (error) => {
        this.#failure = error?.details ?? 'the peer closed the connection'
        this.#handleClose(stream)
        if (isRemovedError(error)) this.#options.onRemoved()
        if (isClusterMismatchError(error))
          this.#options.onClusterMismatch(readMismatchedClusterId(error))
      },
    })
    return stream
  }

  #handleDrain(stream: MessageStream<PeerAck, Init<PeerBatch>>): void {
    if (stream !== this.#stream) return
    this.#isBlocked = false
    this.#failuresInRow = 0
    if (this.#queue.length === 0) return
    const messages = this.#queue
    this.#queue = []
    this.#queuedBytes = 0
    this.#write(messages)
  }

  #handleClose(stream: MessageStream<PeerAck, Init<PeerBatch>>): void {
    if (stream !== this.#stream || this.#isClosed) return
    this.#stream = undefined
    this.#heartbeatStream = undefined
    this.#activeSinceMs = undefined
    this.#isBlocked = false
    this.#queue = []
    this.#queuedBytes = 0
    this.stats.sendFailures++
    this.#urlIndex++
    this.#channel?.close()
    this.#channel = undefined
    const bounds = { minMs: PEER_RETRY_MS, maxMs: PEER_RETRY_MS_MAX }
    const pauseMs = computeBackoffMs(bounds, this.#failuresInRow++)
    this.#retryTimer = this.#options.clock.after(pauseMs, () => {
      this.#retryTimer = undefined
    })
    this.#options.onUnreachable()
  }
}
