/** Encodes and decodes the values of a semaphore's keys. */

import { ConclaveError, type GetOpResult, type KeyValue } from '../../client/index.js'
import { checkInteger } from '../../client/internal.js'

/**
 * Upper bound on the limit. A waiting client may have to read that many claims to find out whether
 * its own has been granted.
 */
export const LIMIT_MAX = 10_000

/** The value of a claim. */
export interface PermitClaim {
  readonly owner: string
  readonly permits: number
  /** The caller's option, if it has one. */
  readonly limit?: number | undefined
  /** Whether the claim was granted. Written only to wake the next waiter. */
  readonly granted?: true | undefined
}

const CLAIM_START = '{ "permits":'

/**
 * Encodes a claim as JSON. The texts sort by their permits, and before other JSON objects.
 */
export function encodeClaim({ owner, permits, limit, granted }: PermitClaim): string {
  const count = String(permits).padStart(String(LIMIT_MAX).length)
  return `${CLAIM_START}${count},${JSON.stringify({ owner, limit, granted }).slice(1)}`
}

/**
 * Returns an upper bound on the permits of all claims, which may be infinite.
 *
 * @param largest a read of the claim with the highest value.
 */
export function boundPermits({ kvs: [kv], count }: Pick<GetOpResult, 'kvs' | 'count'>): number {
  if (kv === undefined) return 0
  const isSorted = kv.text().startsWith(CLAIM_START)
  return isSorted ? count * decodeClaim(kv).permits : Number.POSITIVE_INFINITY
}

/** Decodes a claim. An invalid value counts as one permit without an owner. */
export function decodeClaim(kv: KeyValue): PermitClaim {
  try {
    const { owner, permits, limit, granted } = kv.json<Partial<PermitClaim>>()
    if (isCount(permits) && typeof owner === 'string')
      return { owner, permits, ...(isCount(limit) && { limit }), ...(granted && { granted }) }
  } catch {
    // Not JSON.
  }
  return { owner: '', permits: 1 }
}

function isCount(value: number | undefined): value is number {
  return Number.isInteger(value) && value! >= 1 && value! <= LIMIT_MAX
}

/** Decodes a stored limit. @throws {ConclaveError} `invalid-value`. */
export function decodeLimit(kv: KeyValue | undefined): number | undefined {
  if (kv === undefined) return undefined
  const limit = /^[1-9][0-9]{0,4}$/.test(kv.text()) ? Number(kv.text()) : Number.NaN
  if (limit <= LIMIT_MAX) return limit
  throw new ConclaveError(
    'invalid-value',
    `The key ${kv.keyString} must contain an integer from 1 to ${LIMIT_MAX}, not '${kv.text().slice(0, 40)}'.`,
  )
}

/** Checks a number of permits. @throws {ConclaveError} `invalid-argument`. */
export function checkPermits(count: number, label: string): void {
  checkInteger(count, label, 1, LIMIT_MAX)
}

/** Returns the total number of permits in the claims. */
export function sumPermits(claims: readonly KeyValue[]): number {
  return claims.reduce((sum, kv) => sum + decodeClaim(kv).permits, 0)
}
