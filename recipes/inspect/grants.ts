/**
 * Finds the revisions at which holders got a lock. A hand-over writes nothing, so this bisects the
 * history for the first revision at which a holder's key was no longer waiting.
 */

import { hasCode } from '../core/errors.js'
import { SemaphoreKeys } from '../locks/semaphore-keys.js'
import { LIMIT_MAX } from '../locks/semaphore-value.js'
import { type LockRule, markContenders, readLimit, type Untimed } from './contenders.js'
import { OLDEST, type Reader } from './reader.js'

type Lock = Omit<LockRule, 'limit'>
type IsWaiting = (holder: Untimed) => boolean

/** Claims that are read beyond a semaphore's stored limit, since a caller's option can be higher. */
const EXTRA_CLAIMS = 100

/**
 * Returns the revision that granted the lock to each holder, or undefined if the history before
 * it has been compacted.
 *
 * @param holders oldest first. Their searches share reads.
 */
export function findGrants(
  reader: Reader,
  lock: Lock,
  holders: readonly Untimed[],
): Promise<(number | undefined)[]> {
  const probes = new Map<number, Promise<IsWaiting | undefined>>()
  const probe = (revision: number) => {
    if (!probes.has(revision))
      probes.set(revision, readWaiting(reader, lock, revision, holders.at(-1)!.fencingToken))
    return probes.get(revision)!
  }
  const latest = reader.pastRevision ?? reader.latestRevision
  const searches = holders.map(async (holder) => {
    const token = holder.fencingToken
    let wasWaiting = (await probe(token))?.(holder)
    if (wasWaiting === false) return token
    // All searches halve the same range, so that they ask for the same revisions.
    let [low, high] = [holders[0]!.fencingToken, latest]
    while (high - low > 1) {
      const middle = Math.floor((low + high) / 2)
      const isWaiting: boolean | undefined =
        middle <= token ? wasWaiting : (await probe(middle))?.(holder)
      if (isWaiting === false) high = middle
      else [low, wasWaiting] = [middle, isWaiting]
    }
    return wasWaiting ? high : undefined
  })
  return Promise.all(searches)
}

/** Reads the contenders up to `lastToken` at a revision. Undefined if it has been compacted, or had an invalid limit. */
async function readWaiting(
  reader: Reader,
  { path, shape }: Lock,
  revision: number,
  lastToken: number,
): Promise<IsWaiting | undefined> {
  try {
    const isSemaphore = shape === 'semaphore'
    const limit = isSemaphore ? await readLimit(reader, path, revision) : undefined
    const range = isSemaphore
      ? new SemaphoreKeys(reader.client, path).range
      : { prefix: `${path}/` }
    const count = shape === 'exclusive' ? 1 : (limit?.value ?? LIMIT_MAX) + EXTRA_CLAIMS
    const options = { ...OLDEST, revision, maxCreateRevision: lastToken, limit: count }
    const { kvs } = await reader.read(range, options)
    const states = new Map(
      markContenders(reader, { path, shape, limit }, kvs).map(({ key, state }) => [key, state]),
    )
    const unreadFrom = kvs[count - 1]?.createRevision ?? Number.POSITIVE_INFINITY
    // A key that is missing among those read has been released since the caller saw it.
    return ({ key, fencingToken }) =>
      states.has(key) ? states.get(key) === 'waiting' : fencingToken >= unreadFrom
  } catch (error) {
    if (hasCode(error, 'compacted') || hasCode(error, 'invalid-value')) return undefined
    throw error
  }
}
