/** Reads the contents of a directory at one revision, in pages. */

import type { KeyValue } from '../../client/wire/generated/kv.js'
import { KV } from '../../client/wire/methods.js'
import {
  findPath,
  isContent,
  isRecordKey,
  parentOf,
  type StoredNode,
  subtreeKeys,
  toImplicitDirectory,
  toNode,
} from './layout.js'
import { V2Error } from './v2-error.js'
import type { V3Store } from './v3-store.js'

const FIRST_PAGE_KEYS = 2
const PAGE_KEYS_MAX = 512
/** Total size of the keys and values in one listing. */
const LISTING_BYTES_MAX = 64 * 1024 * 1024

/** A directory at a revision. */
export interface ScanTarget {
  readonly store: V3Store
  readonly path: string
  readonly revision: number
}

/** Whether there is a file or a directory below a path. @throws the errors of Range */
export async function hasContent(target: ScanTarget): Promise<boolean> {
  for await (const kv of scanKeys(target, true)) if (isContent(kv)) return true
  return false
}

/**
 * Reads the nodes in a directory, including hidden ones. A directory precedes its contents.
 *
 * @throws {V2Error} beyond `nodesMax` nodes or 64 MiB; the errors of Range
 */
export async function scanNodes(
  target: ScanTarget,
  isRecursive: boolean,
  nodesMax: number,
): Promise<StoredNode[]> {
  const nodes = new Map<string, StoredNode>()
  const values = new Map<string, KeyValue>()
  const isListed = (path: string) => isRecursive || parentOf(path) === target.path
  const addDirectory = (path: string): void => {
    if (path === target.path || nodes.get(path)?.isDirectory) return
    addDirectory(parentOf(path))
    if (isListed(path)) nodes.set(path, toImplicitDirectory(path))
  }
  let bytes = 0
  for await (const kv of scanKeys(target, isRecursive)) {
    const path = findPath(kv.key)
    if (path === undefined) continue
    if (isContent(kv)) addDirectory(parentOf(path))
    if (!isListed(path)) continue
    if (!isRecordKey(kv.key)) values.set(path, kv)
    const node = toNode(path, values.get(path), isRecordKey(kv.key) ? kv : undefined)
    if (node !== undefined) nodes.set(path, node)
    bytes += kv.key.length + kv.value.length
    if (nodes.size <= nodesMax && bytes <= LISTING_BYTES_MAX) continue
    const text = `${target.path}/ holds more than ${nodesMax} nodes or 64 MiB, the limit of this operation; use smaller directories or the v3 API`
    throw new V2Error('invalidField', text, target.revision)
  }
  return [...nodes.values()]
}

/** Yields the keys below a path. Unless `isRecursive`, it may skip the rest of a subdirectory. */
async function* scanKeys({ store, path, revision }: ScanTarget, isRecursive: boolean) {
  const { key: prefix, rangeEnd } = subtreeKeys(path)
  const append = (key: Uint8Array, text: string) => Buffer.concat([key, Buffer.from(text)])
  let key = append(prefix, '\0')
  for (let limit = FIRST_PAGE_KEYS; ; limit = Math.min(limit * 16, PAGE_KEYS_MAX)) {
    const { kvs, more } = await store.call(KV.range, { key, rangeEnd, revision, limit })
    yield* kvs
    if (!more) return
    const last = kvs.at(-1)!
    const slash = last.key.indexOf(0x2f, prefix.length)
    const maySkip = !isRecursive && slash >= 0 && isContent(last) && findPath(last.key)
    key = maySkip ? append(last.key.subarray(0, slash), '0') : append(last.key, '\0')
  }
}
