/** Counts the operations on a member's keys and leases. */

import type { Init } from '../../client/wire/codec.js'
import type { TxnResponse } from '../../client/wire/generated/rpc.js'
import { doublingBounds, Histogram } from './histogram.js'

/** Operations since the member started. A snapshot does not reset the counts. */
export class StoreStats {
  ranges = 0
  puts = 0
  deletes = 0
  txns = 0
  leasesGranted = 0
  /** Includes expired leases. */
  leasesRevoked = 0
  leasesExpired = 0
  /** Granted TTLs in seconds. */
  readonly leaseTtls = new Histogram(doublingBounds(1, 24))

  /** Counts a transaction, and the operations that it has run. */
  countTxn(response: Init<TxnResponse>): void {
    this.txns++
    this.#countOperations(response)
  }

  #countOperations({ responses = [] }: Init<TxnResponse>): void {
    for (const op of responses)
      if (op.responsePut) this.puts++
      else if (op.responseRange) this.ranges++
      else if (op.responseDeleteRange) this.deletes++
      else if (op.responseTxn) this.#countOperations(op.responseTxn)
  }
}
