/** Adds the permissions that a request needs to a `permission-denied` error. Servers name none. */

import { ConclaveError } from '../errors.js'
import { prefixEnd } from '../kv/range.js'
import type { Init } from '../wire/codec.js'
import type { RequestOp, TxnRequest } from '../wire/generated/rpc.js'
import { KV, Lease, Watch } from '../wire/methods.js'

/** Upper bound on the permissions in one message. */
const SHOWN_PERMISSIONS_MAX = 6
/** Longer keys are truncated to this number of bytes. */
const SHOWN_BYTES_MAX = 120

const LEASE_KEYS = 'write all keys of the lease'
const EMPTY_BYTES = new Uint8Array(0)

/** The fields of reads, writes, conditions and watches that determine their permissions. */
interface KeyRequest {
  readonly key?: Uint8Array | undefined
  readonly rangeEnd?: Uint8Array | undefined
  readonly prevKv?: boolean | undefined
  readonly lease?: bigint | undefined
}

/**
 * Returns an error that names the keys of a denied request. Returns other errors unchanged.
 *
 * @param path of the gRPC method.
 */
export function explainDenial<T>(error: T, path: string, request: object): T | ConclaveError {
  if (!(error instanceof ConclaveError) || error.code !== 'permission-denied') return error
  const { code, cause, etcd, outcomeUnknown } = error
  const needed = [...new Set(listPermissions(path, request))]
  if (needed.length === 0 || etcd === undefined) return error
  const hidden = needed.splice(SHOWN_PERMISSIONS_MAX)
  // The conditions of a transaction must not hide all of its writes.
  const isWrite = (permission: string) => permission.startsWith('write')
  if (!needed.some(isWrite) && hidden.some(isWrite)) needed.splice(-1, 1, hidden.find(isWrite)!)
  if (hidden.length > 0) needed.push(`and ${hidden.length} more`)
  return new ConclaveError(
    code,
    `The user lacks a permission. The request needs to ${needed.join(', ')}. Grant the missing permission to one of the user's roles. (${etcd.text})`,
    { cause, etcd, outcomeUnknown },
  )
}

function listPermissions(path: string, request: object): string[] {
  if (path === KV.range.path || path === Watch.watch.path) return [describeRead(request)]
  if (path === KV.put.path || path === KV.deleteRange.path) return listForWrite(request)
  if (path === KV.txn.path) return listForTxn(request)
  return path === Lease.leaseRevoke.path || path === Lease.leaseKeepAlive.path ? [LEASE_KEYS] : []
}

function listForTxn({ compare = [], success = [], failure = [] }: Init<TxnRequest>): string[] {
  return [...compare.map(describeRead), ...[...success, ...failure].flatMap(listForOp)]
}

function listForOp(op: Init<RequestOp>): string[] {
  if (op.requestRange !== undefined) return [describeRead(op.requestRange)]
  const write = op.requestPut ?? op.requestDeleteRange
  return write === undefined ? listForTxn(op.requestTxn ?? {}) : listForWrite(write)
}

function listForWrite(request: KeyRequest): string[] {
  const needed = [`write ${describeKeys(request)}`]
  if (request.prevKv) needed.push(describeRead(request))
  if (request.lease) needed.push(LEASE_KEYS)
  return needed
}

function describeRead(request: KeyRequest): string {
  return `read ${describeKeys(request)}`
}

function describeKeys({ key = EMPTY_BYTES, rangeEnd = EMPTY_BYTES }: KeyRequest): string {
  const [start, end, zero] = [Buffer.from(key), Buffer.from(rangeEnd), Buffer.of(0)]
  if (end.length === 0 || end.equals(Buffer.concat([start, zero]))) return `the key ${quote(start)}`
  if (end.equals(zero)) return start.equals(zero) ? 'all keys' : `all keys from ${quote(start)}`
  if (end.equals(prefixEnd(Uint8Array.from(start)))) return `the prefix ${quote(start)}`
  return `the keys from ${quote(start)} to ${quote(end)}`
}

/** Quotes a key, and escapes line breaks and other control characters. */
function quote(key: Buffer): string {
  const text = key.toString('utf8', 0, SHOWN_BYTES_MAX)
  return JSON.stringify(key.length > SHOWN_BYTES_MAX ? `${text}…` : text)
}
