/** Lists keys a page at a time: the entries of a folder, and keys with a prefix or a substring. */

import { ALL_KEYS, type Span, skipPrefix, toPosition } from '../../../recipes/inspect/key-spans.js'
import type { ListedKey, Reader } from '../../../recipes/inspect/reader.js'
import { encode, KEY_BYTES_MAX } from './bytes.js'

const PAGE_ENTRIES = 50
/** Keys read after a jump over a folder, which often only lead to the next jump. */
const PROBE_KEYS = 8
/** A page ends early after this time. etcd counts all keys behind each read. */
const PAGE_MS_MAX = 500
/** A search for a substring reads at most this many keys in one call, and in one read. */
const SLICE_KEYS = 50_000
const SLICE_READ_KEYS = 2_500

const toBytes = (position: string) => Buffer.from(position, 'latin1')

/** Returns the keys with a prefix. @param start the position at which a page starts. */
function toPageSpan(prefix: Uint8Array, start: Uint8Array): Span {
  const [root, from] = [toPosition(prefix), toPosition(start)]
  return [(from > root ? from : root) || ALL_KEYS[0], skipPrefix(root)]
}

/** Returns the position after a key. Keys that are cut to the same text count as one. */
function skipKey(position: string): string {
  const isCut = position.length > KEY_BYTES_MAX
  return isCut ? skipPrefix(position.slice(0, KEY_BYTES_MAX)) : `${position}\0`
}

function toNext([from, to]: Span): string | undefined {
  return from < to ? toBytes(from).toString('hex') : undefined
}

/** Describes keys for a table. */
async function describeKeys(reader: Reader, kvs: readonly ListedKey[], rootLength = 0) {
  const leases = await reader.readLeases(kvs)
  const times = await reader.readTimes(kvs.map(({ modRevision }) => modRevision))
  return kvs.map(({ key, version, modRevision }, i) => ({
    key: encode(key),
    label: encode(key.length > rootLength ? key.subarray(rootLength) : key),
    version,
    modifiedMs: times.get(modRevision),
    lease: leases[i]!,
  }))
}

/** Lists the folders and keys directly in a folder. It jumps over the keys of those folders. */
export async function listFolder(reader: Reader, folder: Buffer, start: Uint8Array) {
  let [from, to] = toPageSpan(folder, start)
  const [paths, kvs]: [Buffer[], ListedKey[]] = [[], []]
  const { clock } = reader.client
  const endMs = clock.now() + PAGE_MS_MAX
  const isFull = () => paths.length + kvs.length === PAGE_ENTRIES
  let limit = PAGE_ENTRIES + 1
  do {
    const found = await reader.scanKeys([from, to], limit)
    const isLast = found.length < limit
    for (const kv of found) {
      const position = toPosition(kv.key)
      if (position < from || isFull()) continue
      const path = position.slice(
        0,
        position.slice(0, KEY_BYTES_MAX).indexOf('/', folder.length) + 1,
      )
      if (path) paths.push(toBytes(path))
      else kvs.push(kv)
      ;[from, limit] = path ? [skipPrefix(path), PROBE_KEYS] : [skipKey(position), PAGE_ENTRIES + 1]
    }
    if (isLast && found.every(({ key }) => toPosition(key) < from)) from = to
  } while (from < to && !isFull() && clock.now() < endMs)
  const counts = await reader.readMany(paths.map((prefix) => [{ prefix }, { countOnly: true }]))
  return {
    trail: listAncestors(folder),
    folders: paths.map((path, i) => ({
      key: encode(path),
      label: encode(path.subarray(folder.length)),
      /** Undefined if the user may read only some of the keys. */
      count: counts[i]!.count || undefined,
    })),
    keys: await describeKeys(reader, kvs, folder.length),
    next: toNext([from, to]),
    isPartial: reader.isPartial,
  }
}

/** Upper bound on the folders in a breadcrumb. */
const ANCESTORS_MAX = 20

/** Returns the folders that a key or folder is in, outermost first. */
export function listAncestors(key: Buffer) {
  const slashes = [...toPosition(key).matchAll(/[^/]*\//g)].slice(-ANCESTORS_MAX)
  return slashes.map(({ 0: name, index }) => ({
    key: encode(key.subarray(0, index + name.length)),
    label: encode(toBytes(name)),
  }))
}

/** Lists the keys with a prefix. */
export async function listPrefixed(reader: Reader, prefix: Buffer, start: Uint8Array) {
  const span = toPageSpan(prefix, start)
  const found = await reader.scanKeys(span, PAGE_ENTRIES + 1)
  const kvs = found.slice(0, PAGE_ENTRIES)
  const hasMore = found.length > kvs.length
  return {
    keys: await describeKeys(reader, kvs),
    next: hasMore ? toNext([skipKey(toPosition(kvs.at(-1)!.key)), span[1]]) : undefined,
    isPartial: reader.isPartial,
  }
}

/** Searches one slice of all keys for those that contain `part`, but do not start with it. */
export async function searchSlice(reader: Reader, part: Buffer, start: Uint8Array) {
  let [from, to] = toPageSpan(Buffer.alloc(0), start)
  const { clock } = reader.client
  const endMs = clock.now() + PAGE_MS_MAX
  const wanted = toPosition(part)
  const kvs: ListedKey[] = []
  let searched = 0
  let last: ListedKey | undefined
  do {
    const found = await reader.scanKeys([from, to], SLICE_READ_KEYS)
    for (const kv of found) {
      if (kvs.length === PAGE_ENTRIES) break
      if (toPosition(kv.key).indexOf(wanted) > 0) kvs.push(kv)
      searched++
      last = kv
    }
    const isEnd = found.length === 0 || (found.length < SLICE_READ_KEYS && last === found.at(-1))
    from = isEnd ? to : skipKey(toPosition(last!.key))
  } while (from < to && kvs.length < PAGE_ENTRIES && searched < SLICE_KEYS && clock.now() < endMs)
  return {
    keys: await describeKeys(reader, kvs),
    searched,
    reached: last && encode(last.key),
    next: toNext([from, to]),
    isPartial: reader.isPartial,
  }
}
