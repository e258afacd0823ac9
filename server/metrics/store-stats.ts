/** Counts the operations on a member's keys and leases. */

import type { Init } from '../../client/wire/codec.js'
import type { PutRequest, TxnRequest, TxnResponse } from '../../client/wire/generated/rpc.js'
import { doublingBounds, Histogram, OPERATION_BOUNDS, OutcomeDurations } from './histogram.js'

/** Operations since the member started. A snapshot does not reset the counts. */
export class StoreStats {
  ranges = 0
  puts = 0
  /** Size of the keys and values in puts. */
  putBytes = 0
  deletes = 0
  txns = 0
  leasesGranted = 0
  /** Includes expired leases. */
  leasesRevoked = 0
  leasesExpired = 0
  /** Granted TTLs in seconds. */
  readonly leaseTtls = new Histogram(doublingBounds(1, 24))
  /** Range calls, without their wait for the read index. */
  readonly rangeDurations = new OutcomeDurations(OPERATION_BOUNDS)
  /** Applied writes, by etcd's name for the operation. */
  readonly applyDurations = new Map<string, OutcomeDurations>()

  /** Returns the durations of an applied operation, and creates them on first use. */
  forApplied(operation: string): OutcomeDurations {
    let durations = this.applyDurations.get(operation)
    if (durations === undefined) {
      durations = new OutcomeDurations(OPERATION_BOUNDS)
      this.applyDurations.set(operation, durations)
    }
    return durations
  }

  countPut({ key, value }: PutRequest): void {
    this.puts++
    this.putBytes += key.length + value.length
  }

  /** Counts a transaction, and the operations that it has run. Writes need `request`. */
  countTxn(response: Init<TxnResponse>, request?: TxnRequest): void {
    this.txns++
    this.#countOperations(response, request)
  }

  #countOperations({ succeeded, responses = [] }: Init<TxnResponse>, request?: TxnRequest): void {
    const branch = succeeded ? request?.success : request?.failure
    let i = 0
    for (const op of responses) {
      const { requestPut, requestTxn } = branch?.[i++] ?? {}
      if (requestPut) this.countPut(requestPut)
      else if (op.responseRange) this.ranges++
      else if (op.responseDeleteRange) this.deletes++
      else if (op.responseTxn) this.#countOperations(op.responseTxn, requestTxn)
    }
  }
}
