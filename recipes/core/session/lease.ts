/** Grants and renews the leases of sessions. */

import {
  ConclaveError,
  type Keyspace,
  type Lease,
  type RequestOptions,
} from '../../../client/index.js'
import { grantOnce, randomId } from '../../../client/internal.js'
import { hasCode, LostError } from '../errors.js'

/** A lease that has just been granted or renewed. */
export interface ActiveLease extends Lease {
  /** Whether an earlier session used the lease. */
  readonly isResumed: boolean
}

/** The upper 24 bits of the id of a lease that cannot be passed to another process. */
const BOUND_TAG = 0xb0_04_d1n
const BOUND_RANDOM_BITS = 39n

/**
 * Throws for the lease of a session with `releaseOn`. A member that notices the end of its process
 * late would revoke the lease under the successor.
 *
 * @throws {ConclaveError} `failed-precondition`.
 */
export function assertTransferable(id: bigint): void {
  if (id >> BOUND_RANDOM_BITS !== BOUND_TAG) return
  const text = `The lease ${id.toString(16)} ends with the process that created it, so it cannot be orphaned or resumed. Create the session without releaseOn.`
  throw new ConclaveError('failed-precondition', text)
}

function chooseId(client: Keyspace, isTransferable: boolean): bigint {
  const id = randomId(client.random)
  if (!isTransferable) return (BOUND_TAG << BOUND_RANDOM_BITS) | (id % (1n << BOUND_RANDOM_BITS))
  return id >> BOUND_RANDOM_BITS === BOUND_TAG ? id ^ (1n << BOUND_RANDOM_BITS) : id
}

/**
 * Grants the lease of a session; see {@link grantOnce}.
 *
 * @param isTransferable see {@link assertTransferable}.
 * @throws {ConclaveError} `unavailable`, `outcome-unknown`, ….
 */
export async function grantLease(
  client: Keyspace,
  ttlSeconds: number,
  options: RequestOptions,
  isTransferable = true,
): Promise<ActiveLease> {
  let id = 0n
  const nextId = () => {
    id = chooseId(client, isTransferable)
    return id
  }
  try {
    return { ...(await grantOnce(client, ttlSeconds, options, nextId)), isResumed: false }
  } catch (error) {
    throw explainExpiry(error, id)
  }
}

/**
 * Renews an existing lease.
 *
 * @throws {LostError} if the lease has expired.
 * @throws {ConclaveError} `deadline-exceeded`, `cancelled`, ….
 */
export async function renewLease(
  client: Keyspace,
  id: bigint,
  { signal, timeoutMs, metadata }: RequestOptions,
): Promise<ActiveLease> {
  const grantedAtMs = client.clock.now()
  try {
    const ttlSeconds = await client.lease.keepAliveOnce(id, { signal, timeoutMs, metadata })
    return { id, ttlSeconds, grantedAtMs, isResumed: true }
  } catch (error) {
    throw explainExpiry(error, id)
  }
}

function explainExpiry(error: unknown, id: bigint): unknown {
  if (!hasCode(error, 'lease-not-found')) return error
  return new LostError(`The session ${id.toString(16)}`, 'expired', error)
}
