/** Turns a v2 write into a transaction that succeeds only if its view of the path is current. */

import type { Init } from '../../client/wire/codec.js'
import {
  type Compare,
  CompareResult,
  CompareTarget,
  type RequestOp,
  type TxnResponse,
} from '../../client/wire/generated/rpc.js'
import { findInheritedExpiry, moveContents, type WriteLeases } from './expiry.js'
import {
  changeKey,
  cleanPath,
  encodeRecord,
  parentOf,
  recordKey,
  type StoredNode,
  subtreeKeys,
  toNode,
  toRemovalEvent,
  type V2Event,
  type V2Record,
  valueKey,
} from './layout.js'
import { ifModifiedAt, type PathView } from './path-view.js'
import { hasContent } from './scan.js'
import { V2Error } from './v2-error.js'
import { assertMatches, toAction, type WriteRequest } from './write-request.js'

/** One attempt of a write. */
export interface WritePlan {
  readonly compare: Init<Compare>[]
  readonly success: Init<RequestOp>[]
  /** Returns the result of the successful transaction, and the leases to revoke after it. */
  finish(response: TxnResponse): { event: V2Event; obsoleteLeases: bigint[] }
}

/** Plans a deletion. @throws {V2Error} if the view does not allow it; the errors of Range */
export async function planDelete(view: PathView, request: WriteRequest): Promise<WritePlan> {
  const { path, revision } = view
  const action = toAction(request)
  const node = view.get()
  const compare = view.ifUnchanged()
  if (action === 'compareAndDelete') assertMatches(view, request)
  if (node.isDirectory && !request.recursive) {
    if (!request.dir) throw new V2Error('notFile', path, revision)
    if (await hasContent(view)) throw new V2Error('directoryNotEmpty', path, revision)
    compare.push(ifNotWritten(subtreeKeys(path), view))
  }
  const success: Init<RequestOp>[] = node.isDirectory
    ? [{ requestDeleteRange: subtreeKeys(path) }]
    : [remove(valueKey(path)), remove(recordKey(path))]
  const parent = parentOf(path)
  // Without this record, watches report `expire` for a node with a TTL, and otherwise `delete`.
  if ((action !== 'delete' || node.expiresAtMs !== undefined) && view.covers(recordKey(parent))) {
    const { lease } = findInheritedExpiry(view, view.steps.slice(0, -1))
    success.push(putRecord(changeKey(parent), { v2: 'change', action }, lease))
  }
  const finish = ({ header }: TxnResponse) => ({
    event: toRemovalEvent(action, node, header!.revision),
    obsoleteLeases: listOwnLease(node),
  })
  return { compare, success, finish }
}

/**
 * Plans a PUT or a POST.
 *
 * @param expiresAtMs end of the request's TTL, in milliseconds since 1970.
 * @throws {V2Error} if the view does not allow it; the errors of Range and LeaseGrant
 */
export async function planPut(
  view: PathView,
  request: WriteRequest,
  expiresAtMs: number | undefined,
  leases: WriteLeases,
): Promise<WritePlan> {
  const isInOrder = request.method === 'POST'
  const directories = isInOrder ? view.steps : view.steps.slice(0, -1)
  view.assertNoFile(directories)
  const previous = isInOrder ? undefined : findPrevious(view, request)
  const name = isInOrder ? String(view.revision + 1).padStart(20, '0') : ''
  const path = cleanPath(`${view.path}/${name}`)
  const inherited = findInheritedExpiry(view, directories)
  const expiry = await leases.choose(view.path, expiresAtMs, inherited)
  const { value, ...details } = describeNewNode(request, previous)
  const record = { ...details, expiresAtMs, ownsLease: expiry !== inherited || undefined }
  const compare = listPutConditions(view, request, path)
  const success = putNode(path, value, record, expiry.lease)

  for (const [i, directory] of directories.entries()) {
    if (view.find(directory)?.modRevision) continue
    const { lease } = findInheritedExpiry(view, directories.slice(0, i))
    success.push(putRecord(recordKey(directory), { v2: 'dir' }, lease))
  }
  if (isInOrder) success.push(putRecord(changeKey(view.path), { v2: 'change' }, inherited.lease))
  if (previous?.isDirectory && previous.lease !== expiry.lease) {
    compare.push(ifNotWritten(subtreeKeys(path), view))
    success.push(remove(changeKey(path)), ...(await moveContents(view, expiry, leases)))
  }
  const replacesFile = previous?.isDirectory === false
  if (replacesFile && value === undefined) success.push(remove(valueKey(path)))
  if (replacesFile)
    success.unshift(...[valueKey(path), recordKey(path)].map((key) => ({ requestRange: { key } })))

  const finish = ({ header, responses }: TxnResponse) => {
    const index = header!.revision
    const [valueKv, recordKv] = responses.map(({ responseRange }) => responseRange?.kvs[0])
    const prevNode = replacesFile ? toNode(path, valueKv, recordKv) : previous
    const indexes = { createdIndex: record.createdIndex ?? index, modifiedIndex: index }
    const node = { path, isDirectory: value === undefined, value, expiresAtMs, ...indexes }
    const obsoleteLeases = listOwnLease(prevNode)
    if (request.ttl === 0 && record.ownsLease) obsoleteLeases.push(expiry.lease)
    return { event: { action: toAction(request), node, prevNode, index }, obsoleteLeases }
  }
  return { compare, success, finish }
}

/** Whether a write replaces a file regardless of its value. Such writes do not conflict. */
export function isPlainSet(request: WriteRequest): boolean {
  return toAction(request) === 'set' && !request.refresh && !request.dir
}

/** Returns the node that a PUT replaces. @throws {V2Error} if it must not, or if it needs one. */
function findPrevious(view: PathView, request: WriteRequest): StoredNode | undefined {
  const action = toAction(request)
  if (action === 'compareAndSwap') assertMatches(view, request)
  const mustExist = action === 'update' || (action === 'set' && request.refresh)
  const node = mustExist ? view.get() : view.find()
  if (node && action === 'create') throw new V2Error('keyExists', view.path, view.revision)
  if (node?.isDirectory && (action === 'set' || request.value?.length))
    throw new V2Error('notFile', view.path, view.revision)
  return node
}

function describeNewNode(request: WriteRequest, previous: StoredNode | undefined) {
  const action = toAction(request)
  const kept = action === 'set' ? undefined : previous
  const isDirectory = kept?.isDirectory ?? request.dir
  const isRefresh = request.refresh && previous !== undefined
  return {
    v2: isDirectory ? 'dir' : 'file',
    action: isRefresh ? undefined : action,
    createdIndex: kept?.createdIndex || undefined,
    // As in etcd, an update does not change the index that later reads of a directory show.
    modifiedIndex: (isDirectory && kept?.modifiedIndex) || undefined,
    value: isDirectory ? undefined : ((isRefresh ? previous : request).value ?? new Uint8Array()),
  } as const
}

function listPutConditions(view: PathView, request: WriteRequest, path: string): Init<Compare>[] {
  const unchanged = view.ifUnchanged()
  const key = valueKey(path)
  if (request.method === 'POST') {
    // Each POST writes the change key, so names increase even if earlier keys are already deleted.
    const isNext = ifNotWritten({ key: changeKey(view.path) }, view)
    return [...unchanged, isNext, ifModifiedAt(key, 0), ifModifiedAt(recordKey(path), 0)]
  }
  if (view.find() === undefined)
    return request.dir ? unchanged : [...unchanged, ifModifiedAt(key, 0)]
  if (!isPlainSet(request)) return unchanged
  return [...unchanged.slice(0, -2), { ...ifModifiedAt(key, 0), result: CompareResult.GREATER }]
}

function ifNotWritten(keys: Init<Compare>, { revision }: PathView): Init<Compare> {
  return {
    ...keys,
    target: CompareTarget.MOD,
    result: CompareResult.LESS,
    modRevision: revision + 1,
  }
}

function putNode(
  path: string,
  value: Uint8Array | undefined,
  record: V2Record,
  lease: bigint,
): Init<RequestOp>[] {
  const recordPut = putRecord(recordKey(path), record, lease)
  if (value === undefined) return [recordPut]
  const needsRecord = record.action !== 'set' || lease !== 0n
  return [
    { requestPut: { key: valueKey(path), value, lease } },
    needsRecord ? recordPut : remove(recordKey(path)),
  ]
}

function putRecord(key: Uint8Array, record: V2Record, lease: bigint): Init<RequestOp> {
  return { requestPut: { key, value: encodeRecord(record), lease } }
}

function remove(key: Uint8Array): Init<RequestOp> {
  return { requestDeleteRange: { key } }
}

function listOwnLease(node: StoredNode | undefined): bigint[] {
  return node?.record?.ownsLease ? [node.lease] : []
}
