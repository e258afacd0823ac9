/** A compare-and-set put that finds out its outcome if the response is lost. */

import { ConclaveError, type Keyspace, type RequestOptions } from '../../../client/index.js'
import { isOutcomeUnknown } from '../errors.js'

/** Maximum number of attempts if the outcome remains unknown. */
const TRIES_MAX = 3

/**
 * Puts a key if its mod revision is `modRevision`.
 *
 * If the outcome is unknown, the same put is retried. If it then finds a different mod revision but
 * the new value, the first put was applied. Another client may have written the same value
 * instead, which makes no difference to the caller. If it finds another value, the first put may
 * have been applied and overwritten, so the outcome stays unknown.
 *
 * @param modRevision expected mod revision; 0 if the key must not exist.
 * @returns the revision of the put.
 * @throws {ConclaveError} `conflict`: another client changed the key. Otherwise the same as
 *   `kv.replace()`.
 */
export async function guardedPut(
  client: Keyspace,
  key: string,
  value: Uint8Array,
  modRevision: number,
  options: RequestOptions,
): Promise<number> {
  let unknown: ConclaveError | undefined
  for (let tries = 1; ; tries++) {
    try {
      const result =
        modRevision === 0
          ? await client.kv.create(key, value, options)
          : await client.kv.replace(key, value, modRevision, options)
      if (result.succeeded) return result.revision
      const { existing } = result
      if (unknown && existing !== null && Buffer.compare(existing.value, value) === 0)
        return existing.modRevision
      throw new ConclaveError(
        'conflict',
        `Another client changed the key ${key}. Read it again before you write.`,
      )
    } catch (error) {
      if (!isOutcomeUnknown(error)) throw unknown ?? error
      if (tries === TRIES_MAX || options.signal?.aborted) throw error
      unknown = error
    }
  }
}
