/** Counts the traffic between two members. */

import { doublingBounds, Histogram } from './histogram.js'

/** The snapshots in one direction. */
export class TransferStats {
  inflight = 0
  successes = 0
  failures = 0
  /** Successful transfers, in seconds. */
  readonly durations = new Histogram(doublingBounds(0.1, 10))

  /** Counts a transfer. Call the returned function at its end; only the first call counts. */
  start(now: () => number): (isDelivered: boolean) => void {
    const startedAtMs = now()
    let isOver = false
    this.inflight++
    return (isDelivered) => {
      if (isOver) return
      isOver = true
      this.inflight--
      this[isDelivered ? 'successes' : 'failures']++
      if (isDelivered) this.durations.observe((now() - startedAtMs) / 1000)
    }
  }
}

/** The traffic to and from one peer. */
export class PeerStats {
  /** Encoded size of the Raft messages, without the data of snapshots. */
  sentBytes = 0
  receivedBytes = 0
  /** Raft messages of the type APPEND. */
  sentAppends = 0
  receivedAppends = 0
  /** Dropped messages and failed streams. */
  sendFailures = 0
  /** Streams from the peer that have ended. */
  receiveFailures = 0
  /** Times that the peer became inactive. */
  disconnections = 0
  readonly sentSnapshots = new TransferStats()
  readonly receivedSnapshots = new TransferStats()
  /** In seconds. */
  readonly roundTrips = new Histogram(doublingBounds(0.0001, 16))
}
