/**
 * Finds the paths of recipes, which are the prefixes of their keys, without reading every key.
 * A search reads a page of keys, then jumps: past the recipe that the page ends in, or past keys
 * like those of a page without a recipe (key-sampler.ts).
 */

import type { KeyValue } from '../../client/index.js'
import { KeySampler } from './key-sampler.js'
import { ALL_KEYS, skipPrefix, toPosition, toSpan } from './key-spans.js'
import type { ListedKey, Reader } from './reader.js'

/** Returns the path of the recipe that a key belongs to. On etcd, `readLease` costs requests. */
export type Recognize = (
  kv: ListedKey,
  readLease: () => Promise<bigint>,
) => string | undefined | Promise<string | undefined>

const PAGE_KEYS = 256
/** Keys on the page after a jump, which often only leads to the next jump. */
const PROBE_KEYS = 16
/** Upper bound on the pages without a recipe in one search. */
const EMPTY_PAGES_MAX = 200
/** After this time, a search that skips keys gives up. etcd counts all keys behind each page. */
const SEARCH_MS_MAX = 5_000

/** Returns the prefix of the Coordinator's keys that a key starts with, if any. */
export function findCoordinatorRoot(
  { prefix, coordinatorKeys }: Reader,
  key: string,
): string | undefined {
  if (!key.startsWith(prefix)) return undefined
  return Object.values(coordinatorKeys)
    .map((one) => `${one}/`)
    .find((one) => key.startsWith(one))
}

/**
 * Yields paths in the order of their keys.
 *
 * @param root prefix of the keys to search. Undefined for all keys besides the Coordinator's.
 * @param after a path that an earlier search has yielded.
 */
export async function* searchPaths(
  reader: Reader,
  root: string | undefined,
  recognize: Recognize,
  after?: string,
): AsyncGenerator<string> {
  let [from, to] = root === undefined ? ALL_KEYS : toSpan(root)
  if (after !== undefined) from = toSpan(`${after}/`)[1]
  const seen = new Set<string>()
  const sampler = new KeySampler()
  let limit = PAGE_KEYS
  const { clock } = reader.client
  const endMs = clock.now() + SEARCH_MS_MAX
  while (sampler.pages < EMPTY_PAGES_MAX && !(sampler.isSkipping && clock.now() > endMs)) {
    const kvs = await reader.scanKeys([from, to], limit)
    let leases: Promise<bigint[]> | undefined
    const seenBefore = seen.size
    /** Prefix of the last key that needs no further search. */
    let done: string | undefined
    for (const [i, kv] of kvs.entries()) {
      const readLease = async () => {
        leases ??= reader.readLeases(kvs)
        return (await leases)[i]!
      }
      const key = kv.keyString
      done = root === undefined ? findCoordinatorRoot(reader, key) : undefined
      const path = done === undefined ? await recognize(kv, readLease) : undefined
      if (path === undefined) continue
      done = `${path}/`
      if (seen.has(path)) continue
      seen.add(path)
      yield path
    }
    if (kvs.length < limit) return
    const last = toPosition(kvs.at(-1)!.key)
    let skipped = done && toPosition(done)
    if (seen.size > seenBefore || done) sampler.reset()
    else
      skipped = sampler.add(
        kvs.map(({ key }) => toPosition(key)),
        limit === PAGE_KEYS,
      )
    // After a page with several recipes, the next ones are probably small too.
    const jumpLimit = seen.size > seenBefore + 1 ? PAGE_KEYS : PROBE_KEYS
    if (skipped && last.startsWith(skipped)) [from, limit] = [skipPrefix(skipped), jumpLimit]
    else [from, limit] = [`${last}\0`, PAGE_KEYS]
  }
  reader.isPartial = true
}

/** Recognizes the first segment after `root` as a path. */
export function recognizeChild(root: string): Recognize {
  return ({ keyString }) => {
    const slash = keyString.indexOf('/', root.length)
    return slash > root.length ? keyString.slice(0, slash) : undefined
  }
}

/** Upper bound on the values that one search reads in vain. */
const REJECTIONS_MAX = 200
/** The same for the paths in one folder, such as the receipts of a queue. */
const FOLDER_REJECTIONS_MAX = 8

/**
 * Creates a test that reads a key's value to confirm that a path belongs to a recipe. The first
 * result for a path is kept.
 */
export function createValueTest(reader: Reader, isValid: (kv: KeyValue) => boolean) {
  const results = new Map<string, boolean>()
  const folderRejections = new Map<string, number>()
  let rejections = 0
  return async (path: string, { keyString }: ListedKey): Promise<boolean> => {
    if (results.has(path) || rejections === REJECTIONS_MAX) return results.get(path) ?? false
    const folder = path.slice(0, path.lastIndexOf('/') + 1)
    const rejected = folderRejections.get(folder) ?? 0
    if (folder !== '' && rejected === FOLDER_REJECTIONS_MAX) return false
    const [kv] = (await reader.read(keyString)).kvs
    const result = kv !== undefined && isValid(kv)
    if (kv !== undefined) results.set(path, result)
    if (!result) folderRejections.set(folder, rejected + 1)
    if (!result && ++rejections === REJECTIONS_MAX) reader.isPartial = true
    return result
  }
}
