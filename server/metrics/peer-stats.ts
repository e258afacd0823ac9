/** Counts the traffic between two members. */

import { doublingBounds, Histogram } from './histogram.js'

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
  snapshotsSent = 0
  snapshotsFailed = 0
  /** In seconds. */
  readonly roundTrips = new Histogram(doublingBounds(0.0001, 16))

  countSnapshot(isDelivered: boolean): void {
    if (isDelivered) this.snapshotsSent++
    else this.snapshotsFailed++
  }
}
