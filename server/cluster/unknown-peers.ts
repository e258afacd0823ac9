/**
 * Connections to members of this cluster that are not in the local member list yet.
 *
 * A member that was down while others were added learns of them from the log, and may have to
 * receive the log from one of them. It sends its responses to the URLs that they announce. etcd
 * calls such peers "remotes".
 */

import type { Clock } from '../../client/host/clock.js'
import {
  PEER_CONTACT_TIMEOUT_MS,
  REMOVED_PEER_GRACE_PERIOD_MS,
  UNKNOWN_PEERS_MAX,
} from '../config/limits.js'
import type { PeerLink } from './peer-link.js'

interface UnknownPeer {
  readonly link: PeerLink
  readonly urls: string
  lastContactMs: number
}

/** Connections to unknown peers, by member id. */
export class UnknownPeers {
  readonly #clock: Clock
  readonly #connect: (id: bigint, urls: readonly string[]) => PeerLink
  /** Has at most `UNKNOWN_PEERS_MAX` entries. */
  readonly #peers = new Map<bigint, UnknownPeer>()

  constructor(clock: Clock, connect: (id: bigint, urls: readonly string[]) => PeerLink) {
    this.#clock = clock
    this.#connect = connect
  }

  /**
   * Records a message from a peer.
   *
   * @param urls the peer URLs in the message; empty if it contained none.
   */
  recordContact(id: bigint, urls: readonly string[]): void {
    const known = this.#peers.get(id)
    const hasNewUrls = urls.length > 0 && urls.join() !== known?.urls
    if (known !== undefined && !hasNewUrls) {
      known.lastContactMs = this.#clock.now()
      known.link.retryNow()
    } else if (hasNewUrls && (known !== undefined || this.#peers.size < UNKNOWN_PEERS_MAX)) {
      this.remove(id)
      const link = this.#connect(id, urls)
      this.#peers.set(id, { link, urls: urls.join(), lastContactMs: this.#clock.now() })
    }
  }

  findLink(id: bigint): PeerLink | undefined {
    return this.#peers.get(id)?.link
  }

  /** Closes the connection to a peer. */
  remove(id: bigint): void {
    this.#peers.get(id)?.link.close()
    this.#peers.delete(id)
  }

  /** Closes the connections to peers that have been silent for too long. */
  removeInactive(): void {
    const sinceMs = this.#clock.now() - PEER_CONTACT_TIMEOUT_MS - REMOVED_PEER_GRACE_PERIOD_MS
    for (const [id, { lastContactMs }] of this.#peers) if (lastContactMs < sinceMs) this.remove(id)
  }

  close(): void {
    for (const id of [...this.#peers.keys()]) this.remove(id)
  }
}
