/**
 * A pause that ends by itself: the key of the pause is on a lease that is never renewed. So no process
 * has to stay alive to delete it.
 */

import { compare, type Keyspace, op, type RequestOptions } from '../../../client/index.js'
import { hasCode } from '../../core/errors.js'
import type { QueueKeys } from '../store/keys.js'

/** Options for `Queue.pause`. */
export interface QueuePauseOptions extends RequestOptions {
  /**
   * Ends the pause after this many milliseconds, at most a year. It is rounded up to the TTL of a lease,
   * so to whole seconds. It never shortens a pause that is in effect. Default: until `resume`.
   */
  readonly durationMs?: number | undefined
}

/** Upper bound on `durationMs`. */
export const PAUSE_MS_MAX = 365 * 86_400_000

/** Pauses a queue for at least `durationMs`. */
export async function pauseFor(
  client: Keyspace,
  keys: QueueKeys,
  durationMs: number,
  options: RequestOptions,
): Promise<void> {
  const key = keys.one('live/paused')
  for (;;) {
    const kv = await client.kv.get(key, options)
    if (kv !== null && (await readLeftMs(client, kv.lease, options)) >= durationMs) return
    const lease = await client.lease.grant(Math.ceil(durationMs / 1_000), options)
    const put = op.put(key, `${client.clock.wall() + lease.ttlSeconds * 1_000}`, { lease })
    const txn = client.txn().if(compare(key).modRevision('=', kv?.modRevision ?? 0))
    if ((await txn.then(put).commit(options)).succeeded) return
    await client.lease.revoke(lease.id, options).catch(() => {})
  }
}

/** Returns when a pause ends, from the value of its key. Undefined if it does not end by itself. */
export function parsePauseEnd(text: string | undefined): number | undefined {
  return Number(text) > 0 ? Number(text) : undefined
}

async function readLeftMs(client: Keyspace, lease: bigint, options: RequestOptions) {
  if (lease === 0n) return Number.POSITIVE_INFINITY
  try {
    return 1_000 * (await client.lease.timeToLive(lease, options)).ttlSeconds
  } catch (error) {
    if (hasCode(error, 'lease-not-found')) return 0
    throw error
  }
}
