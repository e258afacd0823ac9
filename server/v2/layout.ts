/**
 * Maps the v2 tree to v3 keys. All keys of a directory share a prefix, so that one permission, one
 * watch and one deletion cover them.
 *
 *     /a/b     the value of a file
 *     /a/b/    the record of a directory, or of a file that needs more than its value
 *     /a//     the latest in-order creation or special deletion in a directory
 */

import type { KeyValue } from '../../client/wire/generated/kv.js'
import { V2Error } from './v2-error.js'
import type { KeyInterval } from './v3-store.js'

/** Names in a path. Each needs two of the 128 operations of a transaction. */
export const DEPTH_MAX = 32

/** The path of the root. All other paths start with a slash, and none ends with one. */
export const ROOT = ''

/** The kind of a change. */
export type WriteAction =
  'set' | 'create' | 'update' | 'compareAndSwap' | 'delete' | 'compareAndDelete' | 'expire'

/** The details that v3 does not store. A file without a record has been `set` without a TTL. */
export interface V2Record {
  readonly v2: 'file' | 'dir' | 'change'
  /** Undefined if watches must not report the write. */
  readonly action?: WriteAction | undefined
  /** Both indexes default to the record's mod revision. */
  readonly createdIndex?: number | undefined
  readonly modifiedIndex?: number | undefined
  /** End of the node's own TTL, in milliseconds since 1970. */
  readonly expiresAtMs?: number | undefined
  /** Whether the lease was granted for this node, and not for a directory above it. */
  readonly ownsLease?: boolean | undefined
}

/** A file or a directory, as responses show it. */
export interface V2Node {
  readonly path: string
  readonly isDirectory: boolean
  readonly value?: Uint8Array | undefined
  /** Both indexes are 0 for a directory without a record. */
  readonly createdIndex: number
  readonly modifiedIndex: number
  readonly expiresAtMs?: number | undefined
  readonly children?: readonly V2Node[]
}

/** A node with the details of its v3 keys. */
export interface StoredNode extends V2Node {
  readonly record: V2Record | undefined
  readonly modRevision: number
  readonly lease: bigint
}

/** The result of an operation, or a change that a watch reports. */
export interface V2Event {
  readonly action: WriteAction | 'get'
  readonly node: V2Node
  readonly prevNode?: V2Node | undefined
  /** Revision of the store. */
  readonly index: number
}

/** Resolves `.`, `..` and repeated slashes. @throws {V2Error} if the path is too deep. */
export function cleanPath(text: string): string {
  const names: string[] = []
  for (const name of text.split('/')) {
    if (name === '..') names.pop()
    else if (name !== '' && name !== '.') names.push(name)
  }
  if (names.length > DEPTH_MAX)
    throw new V2Error('invalidField', `a path may have ${DEPTH_MAX} names, not ${names.length}`)
  return names.map((name) => `/${name}`).join('')
}

/** Returns the directory that contains a path. */
export const parentOf = (path: string): string => path.slice(0, path.lastIndexOf('/'))

/** Lists the directories above a path, outermost first and without the root, and then the path. */
export const listSteps = (path: string): string[] =>
  path === ROOT ? [] : [...listSteps(parentOf(path)), path]

/** Whether a name between a directory and a path below it starts with `_`. */
export const isHiddenIn = (directory: string, path: string): boolean =>
  path.includes('/_', directory.length)

/** Returns the key of a file's value. */
export const valueKey = (path: string): Uint8Array => Buffer.from(path)
/** Returns the key of a node's record. */
export const recordKey = (path: string): Uint8Array => Buffer.from(`${path}/`)
/** Returns the key that names the latest change in a directory. */
export const changeKey = (path: string): Uint8Array => Buffer.from(`${path}//`)

/** Returns the record of a path and all keys below it. */
export function subtreeKeys(path: string): KeyInterval {
  return { key: recordKey(path), rangeEnd: Buffer.from(`${path}0`) }
}

/** Returns the path of a value or a record. Undefined if no request can name the key. */
export function findPath(key: Uint8Array): string | undefined {
  const text = Buffer.from(key).toString()
  if (text === '/' || /\/\/|\/\.\.?(\/|$)/.test(text) || !Buffer.from(text).equals(key))
    return undefined
  const path = text.replace(/\/$/, '')
  return path.split('/', DEPTH_MAX + 2).length > DEPTH_MAX + 1 ? undefined : path
}

/** Whether a key ends with a slash. */
export const isRecordKey = (key: Uint8Array): boolean => key.at(-1) === 0x2f

/** Encodes a record as JSON. */
export const encodeRecord = (record: V2Record): Uint8Array => Buffer.from(JSON.stringify(record))

const RECORD_BYTES_MAX = 256

/** Returns the record in a key. Undefined if the key has other data. */
export function decodeRecord(kv: KeyValue | undefined): V2Record | undefined {
  if (kv === undefined || !isRecordKey(kv.key) || kv.value.length > RECORD_BYTES_MAX)
    return undefined
  try {
    const record: V2Record = JSON.parse(Buffer.from(kv.value).toString())
    const numbers = [record.createdIndex, record.modifiedIndex, record.expiresAtMs]
    const isValid = numbers.every((n = 0) => Number.isInteger(n) && n >= 0 && n < 2 ** 52)
    return isValid && ['file', 'dir', 'change'].includes(record.v2) ? record : undefined
  } catch {
    return undefined
  }
}

/** Whether a key is a file or a directory, and does not merely describe one. */
export const isContent = (kv: KeyValue): boolean => (decodeRecord(kv)?.v2 ?? 'dir') === 'dir'

/** Returns the node that the two keys of a path hold, if any. */
export function toNode(path: string, valueKv?: KeyValue, recordKv?: KeyValue) {
  const isDirectory = recordKv !== undefined && isContent(recordKv)
  const kv = isDirectory ? recordKv : valueKv
  if (kv === undefined) return undefined
  const { modRevision, lease } = kv
  // A v3 put leaves an outdated record behind.
  const record = recordKv?.modRevision === modRevision ? decodeRecord(recordKv) : undefined
  const { createdIndex = modRevision, modifiedIndex = modRevision, expiresAtMs } = record ?? {}
  const value = isDirectory ? undefined : kv.value
  const shown = { path, isDirectory, value, createdIndex, modifiedIndex, expiresAtMs }
  return { ...shown, record, modRevision, lease } as StoredNode
}

/** Returns a directory without a record: the root, or a prefix of keys from v3 clients. */
export function toImplicitDirectory(path: string): StoredNode {
  const indexes = { createdIndex: 0, modifiedIndex: 0, modRevision: 0 }
  return { path, isDirectory: true, ...indexes, record: undefined, lease: 0n }
}

/** Returns the event for a node that was removed at `index`. */
export function toRemovalEvent(action: WriteAction, prevNode: V2Node, index: number): V2Event {
  const node = { ...prevNode, value: undefined, expiresAtMs: undefined, modifiedIndex: index }
  return { action, node, prevNode, index }
}
