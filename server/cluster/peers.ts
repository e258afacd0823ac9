/**
 * Connections to all other members.
 *
 * Members announce themselves to each other at intervals, even when they have no Raft messages to
 * send. Each member therefore knows how long it has been connected to the others, which membership
 * changes depend on, and a removed member learns of its removal.
 */

import type { Clock, Timer } from '../../client/host/clock.js'
import type { Channel, Transport } from '../../client/host/transport.js'
import type { SpaceReport } from '../../client/wire/generated/peer.js'
import type { Message } from '../../client/wire/generated/raft.js'
import {
  PEER_ANNOUNCE_INTERVAL_MS,
  PEER_CONTACT_TIMEOUT_MS,
  REMOVED_PEER_GRACE_PERIOD_MS,
} from '../config/limits.js'
import type { Tuning } from '../config/tuning.js'
import type { PeerStats } from '../metrics/peer-stats.js'
import type { MismatchedPeer } from './cluster-mismatch.js'
import { hasProcessEnded } from './exit-check.js'
import { PeerLink } from './peer-link.js'
import { UnknownPeers } from './unknown-peers.js'

/** Options for {@link Peers}. */
export interface PeersOptions {
  readonly clock: Clock
  readonly transport: Transport
  readonly clusterId: bigint
  readonly selfId: bigint
  readonly tuning: Pick<Tuning, 'peerBatchBytes' | 'peerQueueBytesMax'>
  readonly onUnreachable: (peer: bigint) => void
  /** Called when the stream on which a peer sends messages to this member has ended. */
  readonly onDisconnected: (peer: bigint) => void
  /** Returns this member's peer URLs. */
  readonly getOwnUrls: () => readonly string[]
  /** Returns the database usage of this member. */
  readonly getSpaceReport: () => SpaceReport
  /** Called when a peer reports that this member has been removed from the cluster. */
  readonly onRemoved: (peer: bigint) => void
  /** Called when a peer refuses messages because it belongs to another cluster. */
  readonly onClusterMismatch: (peer: MismatchedPeer) => void
}

/** A member that is not connected to this one, or belongs to another cluster. */
export interface PeerProblem {
  readonly urls: readonly string[]
  readonly reason: string
  /** Id of the peer's cluster if it differs from this member's; 0n if the peer did not send it. */
  readonly clusterId: bigint | undefined
}

/** Id and peer URLs of a member. */
export interface PeerAddress {
  readonly ID: bigint
  readonly peerUrls: readonly string[]
}

interface PeerEntry {
  readonly link: PeerLink
  urls: readonly string[]
  /** Id of the peer's cluster if it differs from this member's; 0n if the peer did not send it. */
  otherClusterId: bigint | undefined
  /**
   * Time of the last message from the peer, in monotonic milliseconds. Undefined before the first.
   */
  lastContactMs: number | undefined
  /**
   * Time of the first message after the peer had last been silent for more than
   * `PEER_CONTACT_TIMEOUT_MS`, in monotonic milliseconds.
   */
  contactSinceMs: number
}

/** Connections to all other members, by id. */
export class Peers {
  readonly #options: PeersOptions
  readonly #entries = new Map<bigint, PeerEntry>()
  readonly #unknownPeers: UnknownPeers
  /** The newest stream from each peer, while it is open. */
  readonly #incomingStreams = new Map<bigint, symbol>()
  /** Links to removed members, each with the timer that closes it. */
  readonly #closingLinks = new Map<PeerLink, Timer>()
  #announceTimer: Timer | undefined
  #isClosed = false

  constructor(options: PeersOptions) {
    this.#options = options
    this.#unknownPeers = new UnknownPeers(options.clock, (id, urls) => this.#createLink(id, urls))
  }

  /**
   * Applies a membership change: opens, updates and closes links. Links to removed members stay
   * open for a second, since messages that are still in flight inform them of their removal.
   */
  update(members: readonly PeerAddress[]): void {
    const wanted = new Map(members.map((member) => [member.ID, member]))
    wanted.delete(this.#options.selfId)
    for (const [id, entry] of this.#entries) {
      const member = wanted.get(id)
      if (member === undefined) {
        this.#closeLater(entry.link)
        this.#entries.delete(id)
        continue
      }
      wanted.delete(id)
      const urls = member.peerUrls
      if (urls.join() === entry.urls.join() || urls.length === 0) continue
      entry.urls = urls
      entry.link.changeUrls(member.peerUrls)
    }
    for (const [id, { peerUrls }] of wanted) {
      this.#unknownPeers.remove(id)
      if (peerUrls.length > 0)
        this.#entries.set(id, {
          link: this.#createLink(id, peerUrls),
          urls: peerUrls,
          otherClusterId: undefined,
          lastContactMs: undefined,
          contactSinceMs: 0,
        })
    }
    if (this.#announceTimer === undefined) this.announce()
  }

  /** Announces this member to all others, now and at intervals. */
  announce(): void {
    if (this.#isClosed) return
    this.#announceTimer?.cancel()
    const ownUrls = this.#options.getOwnUrls()
    const space = this.#options.getSpaceReport()
    for (const { link } of [...this.#entries.values()]) link.announce(ownUrls, space)
    this.#unknownPeers.removeInactive()
    this.#announceTimer = this.#options.clock.after(PEER_ANNOUNCE_INTERVAL_MS, () =>
      this.announce(),
    )
  }

  /** Sends each message to its recipient, in one batch per member. */
  send(messages: readonly Message[]): void {
    if (messages.length === 1) {
      this.#findLink(messages[0]!.to)?.send(messages)
      return
    }
    const byPeer = new Map<bigint, Message[]>()
    for (const message of messages) {
      const batch = byPeer.get(message.to)
      if (batch === undefined) byPeer.set(message.to, [message])
      else batch.push(message)
    }
    for (const [id, batch] of byPeer) this.#findLink(id)?.send(batch)
  }

  /**
   * Records a message from a member.
   *
   * @param announcedUrls the peer URLs in the message; empty if it contained none.
   */
  recordContact(id: bigint, announcedUrls: readonly string[] = []): void {
    const urls = announcedUrls.filter(isHttpUrl)
    const entry = this.#entries.get(id)
    if (entry === undefined) {
      this.#unknownPeers.recordContact(id, urls)
      return
    }
    if (urls.length > 0) entry.link.setFallbackUrls(urls)
    const now = this.#options.clock.now()
    if (entry.lastContactMs === undefined || now - entry.lastContactMs > PEER_CONTACT_TIMEOUT_MS)
      entry.contactSinceMs = now
    entry.lastContactMs = now
    entry.otherClusterId = undefined
    entry.link.retryNow()
  }

  /** Records a stream that a peer has opened. Call the returned function when it is closed. */
  recordStream(id: bigint): () => void {
    const stream = Symbol('stream')
    this.#incomingStreams.set(id, stream)
    return () => {
      if (this.#incomingStreams.get(id) !== stream) return
      this.#incomingStreams.delete(id)
      const stats = this.stats(id)
      if (stats !== undefined) stats.receiveFailures++
      if (!this.#isClosed) this.#options.onDisconnected(id)
    }
  }

  /**
   * Whether the process of a member has ended. False if this cannot be determined; see
   * {@link hasProcessEnded}.
   */
  async hasEnded(id: bigint): Promise<boolean> {
    const link = this.#findLink(id)
    if (link === undefined) return false
    const { clock, transport } = this.#options
    const isConnected = () => this.#incomingStreams.has(id)
    return hasProcessEnded({ clock, transport, urls: link.urls, isConnected })
  }

  /** Lists the members that this one cannot exchange messages with, and the reason for each. */
  findProblems(): PeerProblem[] {
    const problems: PeerProblem[] = []
    for (const [id, { link, urls, otherClusterId: clusterId }] of this.#entries)
      if (clusterId !== undefined || this.activeSinceMs(id) === undefined)
        problems.push({ urls, reason: link.failure ?? 'no response yet', clusterId })
    return problems
  }

  /** Returns why the connection to a member has failed; undefined if it has not. */
  findFailure(id: bigint): string | undefined {
    return this.#entries.get(id)?.link.failure
  }

  /** Ids of the other members. */
  get ids(): bigint[] {
    return [...this.#entries.keys()]
  }

  /** Returns the traffic counts of a peer; undefined if it is not a member. */
  stats(id: bigint): PeerStats | undefined {
    return this.#entries.get(id)?.link.stats
  }

  /** Returns the channel to a member for unary calls and snapshots. Undefined if it is unknown. */
  channel(id: bigint): Channel | undefined {
    return this.#findLink(id)?.channel
  }

  /**
   * Returns the time at which the current connection to a member began, in monotonic milliseconds,
   * or undefined if there is none. Two members are connected while messages arrive in both
   * directions.
   */
  activeSinceMs(id: bigint): number | undefined {
    const entry = this.#entries.get(id)
    const linkedMs = entry?.link.activeSinceMs
    if (entry?.lastContactMs === undefined || linkedMs === undefined) return undefined
    if (this.#options.clock.now() - entry.lastContactMs > PEER_CONTACT_TIMEOUT_MS) return undefined
    return Math.max(linkedMs, entry.contactSinceMs)
  }

  close(): void {
    this.#isClosed = true
    this.#announceTimer?.cancel()
    for (const { link } of this.#entries.values()) link.close()
    this.#entries.clear()
    this.#unknownPeers.close()
    for (const [link, timer] of this.#closingLinks) {
      timer.cancel()
      link.close()
    }
    this.#closingLinks.clear()
  }

  #closeLater(link: PeerLink): void {
    const close = (): void => {
      this.#closingLinks.delete(link)
      link.close()
    }
    this.#closingLinks.set(link, this.#options.clock.after(REMOVED_PEER_GRACE_PERIOD_MS, close))
  }

  #findLink(id: bigint): PeerLink | undefined {
    return this.#entries.get(id)?.link ?? this.#unknownPeers.findLink(id)
  }

  #createLink(id: bigint, urls: readonly string[]): PeerLink {
    const { clock, transport, clusterId, selfId, tuning } = this.#options
    const { onUnreachable, onRemoved } = this.#options
    return new PeerLink({
      clock,
      transport,
      urls,
      clusterId,
      from: selfId,
      batchBytes: tuning.peerBatchBytes,
      queueBytesMax: tuning.peerQueueBytesMax,
      onUnreachable: () => onUnreachable(id),
      onRemoved: () => onRemoved(id),
      onClusterMismatch: (otherClusterId) => {
        const entry = this.#entries.get(id)
        if (entry !== undefined) entry.otherClusterId = otherClusterId ?? 0n
        const address = (entry?.urls ?? urls).join()
        this.#options.onClusterMismatch({ id, address, clusterId: otherClusterId })
      },
    })
  }
}

/** Whether members can connect to a URL that a peer has announced. */
function isHttpUrl(text: string): boolean {
  return URL.canParse(text) && /^https?:$/.test(new URL(text).protocol)
}
