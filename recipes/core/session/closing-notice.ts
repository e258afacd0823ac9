/**
 * Keeps a session from being resumed while the revocation of its lease is on its way.
 *
 * A revocation has no condition, and would delete the keys of a successor. So a session first grants
 * a second lease, the notice, whose id follows from its own. It sends the revocation only after the
 * response, and `Session.resume` refuses a lease that has a notice. Unlike a key, a lease needs no
 * permission.
 */

import type { Keyspace, RequestOptions } from '../../../client/index.js'
import { hasCode, isTransient, LostError } from '../errors.js'

/** Arbitrary bits in which the two ids differ. */
const NOTICE_MASK = 0x2c_10_51_96_7e_3d_a4_5bn
/** How much longer than the session's lease a notice lives, in seconds. */
const EXTRA_SECONDS = 5

/** Grants the notice for a lease. Idempotent. @throws {ConclaveError} only transient errors. */
export async function grantNotice(
  client: Keyspace,
  { id, ttlSeconds }: { readonly id: bigint; readonly ttlSeconds: number },
  options: RequestOptions,
): Promise<void> {
  try {
    await client.lease.grant(ttlSeconds + EXTRA_SECONDS, { ...options, id: id ^ NOTICE_MASK })
  } catch (error) {
    // A full store grants no lease, but the session must still free its keys.
    if (isTransient(error)) throw error
  }
}

/** Revokes the notice of a lease that is gone. Never rejects, since the notice also expires. */
export async function revokeNotice(client: Keyspace, id: bigint, options: RequestOptions) {
  await client.lease.revoke(id ^ NOTICE_MASK, options).catch(() => {})
}

/** Checks that a lease has no notice. @throws {LostError} if it has one. */
export async function assertNoNotice(
  client: Keyspace,
  id: bigint,
  { signal, timeoutMs, metadata }: RequestOptions,
): Promise<void> {
  try {
    await client.lease.timeToLive(id ^ NOTICE_MASK, { signal, timeoutMs, metadata })
  } catch (error) {
    if (hasCode(error, 'lease-not-found')) return
    throw error
  }
  throw new LostError(`The session ${id.toString(16)}`, 'closed')
}
