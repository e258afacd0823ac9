/** Grants and renews the leases of sessions. */

import {
  ConclaveError,
  type Keyspace,
  type Lease,
  type RequestOptions,
} from '../../../client/index.js'
import { randomId } from '../../../client/internal.js'
import { hasCode, LostError } from '../errors.js'

/** A lease that has just been granted or renewed. */
export interface ActiveLease extends Lease {
  /** Whether an earlier session used the lease. */
  readonly isResumed: boolean
}

const TRIES_MAX = 3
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
 * Grants a lease without leaving an unused one behind.
 *
 * The client chooses the lease id. If the outcome is unknown, the same request is retried;
 * `lease-exists` then means that the first one was applied.
 *
 * @param isTransferable see {@link assertTransferable}.
 * @throws {ConclaveError} `unavailable`, `outcome-unknown`, ….
 */
export async function grantLease(
  client: Keyspace,
  ttlSeconds: number,
  { signal, timeoutMs, metadata }: RequestOptions,
  isTransferable = true,
): Promise<ActiveLease> {
  const beganAtMs = client.clock.now()
  let id = chooseId(client, isTransferable)
  let outcomeUnknown = false
  for (let tries = 1; ; tries++) {
    const leftMs = timeoutMs && timeoutMs - (client.clock.now() - beganAtMs)
    const options = { signal, timeoutMs: leftMs, metadata }
    try {
      return { ...(await client.lease.grant(ttlSeconds, { id, ...options })), isResumed: false }
    } catch (error) {
      if (!(error instanceof ConclaveError)) throw error
      const exists = error.code === 'lease-exists'
      if (exists && outcomeUnknown)
        return { ...(await renewLease(client, id, options)), isResumed: false }
      const isOver = tries === TRIES_MAX || signal?.aborted === true || (leftMs ?? 1) <= 0
      if (isOver || !(exists || error.outcomeUnknown)) throw error
      if (exists) id = chooseId(client, isTransferable)
      outcomeUnknown = error.outcomeUnknown
    }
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
    if (hasCode(error, 'lease-not-found'))
      throw new LostError(`The session ${id.toString(16)}`, 'expired', error)
    throw error
  }
}
