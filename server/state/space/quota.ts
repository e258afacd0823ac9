/**
 * The space quota: what a request costs, and whether there is room for it.
 *
 * Each member checks its own quota. The result decides how the member responds and whether it
 * requests an alarm, but never how an entry is applied.
 *
 * The quota counts data, not the size of the file: the database reuses freed pages, so
 * compaction alone makes room.
 */

import type {
  LeaseGrantRequest,
  PutRequest,
  RequestOp,
  TxnRequest,
} from '../../../client/wire/generated/rpc.js'

/** Cost of a put in addition to the bytes of its key and value, as in etcd. */
const KEY_OVERHEAD_BYTES = 256
/** Cost of a lease grant, as in etcd. */
const LEASE_BYTES = 64

/** Written bytes after which the database size is read again. */
const SAMPLE_BYTES = 1 << 20
/** Writes after which the database size is read again. */
const SAMPLE_WRITES = 256

/** Requests that can cost space, named as in a Command. */
export interface CostlyRequest {
  readonly put?: PutRequest | undefined
  readonly txn?: TxnRequest | undefined
  readonly leaseGrant?: LeaseGrantRequest | undefined
}

/**
 * Number of bytes that a request may add; 0 if it adds nothing. A transaction costs as much as its
 * larger branch.
 */
export function cost(request: CostlyRequest): number {
  if (request.put) return putCost(request.put)
  if (request.txn) return txnCost(request.txn)
  return request.leaseGrant ? LEASE_BYTES : 0
}

function putCost(put: PutRequest): number {
  return KEY_OVERHEAD_BYTES + put.key.length + put.value.length
}

function txnCost(txn: TxnRequest): number {
  return Math.max(branchCost(txn.success), branchCost(txn.failure))
}

function branchCost(ops: readonly RequestOp[]): number {
  let sum = 0
  for (const { requestPut, requestTxn } of ops) {
    if (requestPut) sum += putCost(requestPut)
    else if (requestTxn) sum += txnCost(requestTxn)
  }
  return sum
}

/** Estimates the bytes of a database that a compaction frees. */
export function estimateHistoryBytes(
  { liveBytes, historyBytes }: { readonly liveBytes: number; readonly historyBytes: number },
  usedBytes: number,
): number {
  // The difference includes partly filled pages of live data. The store's own estimate leaves
  // out deletions, of which each old version has at most one.
  return Math.max(historyBytes, Math.min(usedBytes - liveBytes, 2 * historyBytes))
}

/** Tracks the size of the data against a limit. */
export class Quota {
  /** Limit in bytes; infinite without a quota. */
  readonly bytesMax: number
  readonly #sizeBytes: () => number
  readonly #freeableBytes: () => number
  #sampledBytes: number
  /** Cost of the writes since the size was last read. */
  #addedBytes = 0
  #addedWrites = 0

  /**
   * @param bytesMax 0 means `bytesDefault`; a negative number disables the quota.
   * @param sizeBytes returns the current size of the data.
   * @param freeableBytes returns the part of that size for which no request is rejected.
   */
  constructor(
    bytesMax: number,
    bytesDefault: number,
    sizeBytes: () => number,
    freeableBytes = () => 0,
  ) {
    this.bytesMax = bytesMax < 0 ? Number.POSITIVE_INFINITY : bytesMax || bytesDefault
    this.#sizeBytes = sizeBytes
    this.#freeableBytes = freeableBytes
    this.#sampledBytes = sizeBytes()
  }

  /** Whether there is room for a request. Requests without cost always fit. */
  available(request: CostlyRequest): boolean {
    const bytes = cost(request)
    return bytes === 0 || this.#fitsAfterCompaction(bytes)
  }

  /** Whether the data takes less than this share of the limit. */
  isBelow(share: number): boolean {
    return this.#fits((1 - share) * this.bytesMax)
  }

  /** Counts an applied request. */
  spend(request: CostlyRequest): void {
    this.#addedBytes += cost(request)
    this.#addedWrites++
  }

  /**
   * Counts several applied writes with their total cost.
   *
   * @returns whether the data is still within the limit.
   */
  spendBatch(bytes: number, writes: number): boolean {
    this.#addedBytes += bytes
    this.#addedWrites += writes
    return bytes === 0 || this.#fitsAfterCompaction(0)
  }

  #fitsAfterCompaction(bytes: number): boolean {
    return this.#fits(bytes) || this.#sampledBytes - this.#freeableBytes() + bytes < this.bytesMax
  }

  /** Whether `bytes` more would still be within the limit. */
  #fits(bytes: number): boolean {
    if (this.bytesMax === Number.POSITIVE_INFINITY) return true
    if (this.#addedBytes >= SAMPLE_BYTES || this.#addedWrites >= SAMPLE_WRITES) this.#sample()
    if (this.#sampledBytes + this.#addedBytes + bytes < this.bytesMax) return true
    // The estimate only grows: read the size before rejecting a request.
    this.#sample()
    return this.#sampledBytes + bytes < this.bytesMax
  }

  #sample(): void {
    this.#sampledBytes = this.#sizeBytes()
    this.#addedBytes = 0
    this.#addedWrites = 0
  }
}
