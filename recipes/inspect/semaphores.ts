/** Finds the Coordinators' semaphores, which are listed among the locks as `<scope>/<name>@semaphore`. */

import type { CoordinatorKeys } from '../coordinator/keys.js'
import { toPosition, toSpan } from './key-spans.js'
import { findContenderPath } from './lock-search.js'
import type { Reader } from './reader.js'

/** Ends the name under which a semaphore is shown. */
export const SEMAPHORE_SUFFIX = '@semaphore'
const PAGE_KEYS = 2_000

/** Returns the name under which a path is shown. Undefined unless it is such a semaphore's. */
export function toSemaphoreName({ semaphores }: CoordinatorKeys, path: string): string | undefined {
  return path.startsWith(`${semaphores}/`)
    ? path.slice(semaphores.length + 1) + SEMAPHORE_SUFFIX
    : undefined
}

/** The inverse of {@link toSemaphoreName}. */
export function toSemaphorePath({ semaphores }: CoordinatorKeys, name: string): string | undefined {
  return name.endsWith(SEMAPHORE_SUFFIX)
    ? `${semaphores}/${name.slice(0, -SEMAPHORE_SUFFIX.length)}`
    : undefined
}

/**
 * Yields the paths of the semaphores under `root` that have a holder or a waiter. Unlike
 * `searchPaths`, it skips no keys, since those of idle and of held semaphores look alike.
 */
export async function* searchSemaphores(reader: Reader, root: string, after?: string) {
  let [from, to] = toSpan(root)
  if (after !== undefined) from = toSpan(`${after}/`)[1]
  let last: string | undefined
  for (;;) {
    const kvs = await reader.scan([from, to], PAGE_KEYS)
    for (const kv of kvs) {
      const path = findContenderPath(kv)?.replace(/\/permits$/, '')
      if (path === undefined || path === last) continue
      last = path
      yield path
    }
    if (kvs.length < PAGE_KEYS) return
    from = `${toPosition(kvs.at(-1)!.key)}\0`
  }
}
