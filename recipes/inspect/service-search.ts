/** Finds the services that have records of one kind, which lie in `<prefix>/once/<service>/@…/`. */

import { skipPrefix, toPosition, toSpan } from './key-spans.js'
import type { Reader } from './reader.js'

/** Keys on a page. It shrinks after a page of a single service, and grows after any other. */
const PAGE_KEYS = { min: 16, first: 256, max: 2_048 }

/**
 * Yields the names of the services in the order of their keys. It skips no service, and reads at
 * most two pages of each.
 *
 * @param toFolder returns the prefix of the records for `<prefix>/once/<service>`.
 * @param after a name that an earlier search has yielded.
 */
export async function* searchServices(
  reader: Reader,
  toFolder: (scope: string) => string,
  after?: string,
): AsyncGenerator<string> {
  const root = `${reader.coordinatorKeys.once}/`
  const toScope = (key: string) => root + key.slice(root.length).split('/', 1)[0]
  let [from, to] = toSpan(root)
  if (after !== undefined) from = toSpan(`${root}${after}/`)[1]
  let last: string | undefined
  for (let limit = PAGE_KEYS.first; ;) {
    const kvs = await reader.scanKeys([from, to], limit)
    for (const { keyString } of kvs) {
      const scope = toScope(keyString)
      if (scope === last || !keyString.startsWith(toFolder(scope))) continue
      last = scope
      yield scope.slice(root.length)
    }
    if (kvs.length < limit) return
    const { key, keyString } = kvs.at(-1)!
    const scope = toScope(keyString)
    const [position, folder] = [toPosition(key), toPosition(toFolder(scope))]
    const keys = toPosition(`${scope}/`)
    // A key of another program may be in no folder, or not be UTF-8.
    if (!position.startsWith(keys)) from = `${position}\0`
    else from = position < folder ? folder : skipPrefix(keys)
    const isSingle = toScope(kvs[0]!.keyString) === scope
    limit = isSingle ? PAGE_KEYS.min : Math.min(4 * limit, PAGE_KEYS.max)
  }
}
