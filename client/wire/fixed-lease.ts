/**
 * Marks a lease as fixed: its client does not intend to renew it, so a new leader need not extend
 * it. The mark is part of the id, which members of every version store alike. See docs/internals/protocol.md.
 */

const MARK = 0x7f1cn
const RANDOM_BITS = 48

/** Returns the id of a fixed lease, made from the low bits of a random id. */
export function toFixedLeaseId(id: bigint): bigint {
  return (MARK << BigInt(RANDOM_BITS)) | BigInt.asUintN(RANDOM_BITS, id)
}

/** Whether an id has the mark. A lease that has it by chance can be renewed like any other. */
export function isFixedLeaseId(id: bigint): boolean {
  return id >> BigInt(RANDOM_BITS) === MARK
}
