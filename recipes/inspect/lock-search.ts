/** Finds locks and elections. A contender's key ends in its own lease id, so leases lead to them. */

import type { KeyValue } from '../../client/index.js'
import { RW_SUFFIX } from '../coordinator/keys.js'
import { hasCode } from '../core/errors.js'
import { findHoldPath } from '../locks/hold-keys.js'
import { toPosition } from './key-spans.js'
import type { Reader } from './reader.js'
import { findCoordinatorRoot, type Recognize, searchPaths } from './search.js'

/** A key and its lease. */
export type LeasedKey = Pick<KeyValue, 'keyString' | 'lease'>

/** With more leases or leased keys, such as a busy queue's markers, the keys are searched instead. */
const LEASES_MAX = 1_000
const LEASED_KEYS_MAX = 10_000
const LEASES_AT_ONCE = 64

const CONTENDER_KEY = /^(.+)\/(-?[\da-f]+)(?:-\d+)?$/s

/** Returns the path in a key `<path>/<its lease id in hex>[-<slot>]`, or in that of a hold. */
export function findContenderPath({ keyString, lease }: LeasedKey): string | undefined {
  if (lease === 0n) return undefined
  const [, path, id] = CONTENDER_KEY.exec(keyString) ?? []
  return id === lease.toString(16) ? path : findHoldPath(keyString)
}

/** Like {@link findContenderPath} for a Coordinator's key. A read-write lock has one path for both sides. */
export function findScopedPath(key: LeasedKey): string | undefined {
  const path = findContenderPath(key)
  const parent = path?.slice(0, path.lastIndexOf('/'))
  return parent?.endsWith(RW_SUFFIX) ? parent : path
}

/** Returns the path of a Coordinator's lock or semaphore for a deleted key, which has no lease. */
export function findDeletedPath(key: string): string | undefined {
  const id = CONTENDER_KEY.exec(key)?.[2]
  if (id === undefined) return findHoldPath(key)
  const lease = id.startsWith('-') ? -BigInt(`0x${id.slice(1)}`) : BigInt(`0x${id}`)
  const path = findScopedPath({ keyString: key, lease })
  return path?.replace(/(?<=\/semaphores\/[^/]+\/[^/]+)\/permits$/, '')
}

/** Makes a search use `findPath`. It reads only the leases of keys that end in what may be an id. */
export function recognizeContender(findPath: (key: LeasedKey) => string | undefined): Recognize {
  return async ({ keyString }, readLease) =>
    CONTENDER_KEY.test(keyString) || findHoldPath(keyString)
      ? findPath({ keyString, lease: await readLease() })
      : undefined
}

/** Yields the paths of the locks and elections that were made without a Coordinator. */
export async function* searchLocks(reader: Reader, after: string | undefined) {
  const keys = await listLeasedKeys(reader)
  if (keys === undefined)
    return yield* searchPaths(reader, undefined, recognizeContender(recognizeLock), after)
  const others = keys.filter(({ keyString }) => !findCoordinatorRoot(reader, keyString))
  const start = after === undefined ? '' : toPosition(`${after}/`)
  yield* [...new Set(others.flatMap((key) => recognizeLock(key) ?? []))]
    .map((path) => ({ path, position: toPosition(`${path}/`) }))
    .filter(({ position }) => position > start)
    .sort((a, b) => (a.position < b.position ? -1 : 1))
    .map(({ path }) => path)
}

function recognizeLock(key: LeasedKey): string | undefined {
  const path = findContenderPath(key)
  // The consumers of a queue, and the members of a double barrier or a set of shards, have such keys too.
  const others = /\/(live\/consumer|waiters|shards\/[^/]+\/[^/]+\/members)$/
  if (path === undefined || others.test(path)) return undefined
  return path.replace(/(?<=.)\/(read|write|permits)$/s, '')
}

/** Returns undefined if the leases cannot tell: they are too many, forbidden, or of another time. */
async function listLeasedKeys(reader: Reader): Promise<LeasedKey[] | undefined> {
  const { client, request, pastRevision } = reader
  if (pastRevision !== undefined) return undefined
  const readKeys = async (lease: bigint) => {
    try {
      const { keys } = await client.lease.timeToLive(lease, { ...request, keys: true })
      return keys.map((key) => ({ keyString: Buffer.from(key).toString(), lease }))
    } catch (error) {
      if (hasCode(error, 'lease-not-found')) return []
      throw error
    }
  }
  try {
    const leases = await client.lease.list(request)
    if (leases.length > LEASES_MAX) return undefined
    let found: LeasedKey[] = []
    // The first batches are small, because each lease can have thousands of keys.
    for (
      let at = 0, size = 1;
      at < leases.length;
      at += size, size = Math.min(at, LEASES_AT_ONCE)
    ) {
      found = found.concat(...(await Promise.all(leases.slice(at, at + size).map(readKeys))))
      if (found.length > LEASED_KEYS_MAX) return undefined
    }
    return found
  } catch (error) {
    if (hasCode(error, 'permission-denied')) return undefined
    throw error
  }
}
