/** Describes requests for logs. Copies only known fields, so never a value or a password. */

import { isUtf8 } from 'node:buffer'
import type { LogFields } from '../../../client/host/log.js'
import type { RangeRequest, TxnRequest } from '../../../client/wire/generated/rpc.js'
import type { WriteRequest } from '../../state/write-observer.js'

/** Longer keys and names are cut off. */
export const LOGGED_BYTES_MAX = 1024

type KeyRange = Partial<Pick<RangeRequest, 'key' | 'rangeEnd'>>

/** Describes a key or a range. Bytes that are not UTF-8 go in `keyBase64` or `rangeEndBase64`. */
export function describeRange(range: KeyRange): LogFields {
  const fields: Record<string, unknown> = {}
  for (const name of ['key', 'rangeEnd'] as const) {
    const whole = range[name]
    if (whole === undefined || whole.length === 0) continue
    const bytes = Buffer.from(whole.subarray(0, LOGGED_BYTES_MAX))
    if (isUtf8(bytes)) fields[name] = bytes.toString()
    else fields[`${name}Base64`] = bytes.toString('base64')
    if (bytes.length < whole.length) fields['truncated'] = true
  }
  return fields
}

/** Describes the key or range of any request, or the first one in a transaction. */
export function describeFirstKey(request: KeyRange & Partial<TxnRequest> = {}): LogFields {
  const op = request.success?.[0] ?? request.failure?.[0]
  return describeRange(
    op?.requestPut ?? op?.requestDeleteRange ?? op?.requestRange ?? request.compare?.[0] ?? request,
  )
}

/** Fields of commands whose gRPC methods have other names. */
const METHOD_NAMES: Readonly<Record<string, string>> = {
  compaction: 'Compact',
  enable: 'AuthEnable',
  disable: 'AuthDisable',
}

/** Operations that etcd's metrics name differently. */
const METRIC_NAMES: Readonly<Record<string, string>> = {
  Compact: 'Compaction',
  MemberAttributes: 'ClusterMemberAttrSet',
  ClusterVersion: 'ClusterVersionSet',
  Login: 'Authenticate',
}

/** Returns etcd's name for a write in `etcd_server_apply_duration_seconds`. */
export function nameAppliedOperation(write: WriteRequest): string {
  if (write.put) return 'Put'
  if (write.txn) return 'Txn'
  if (write.deleteRange) return 'DeleteRange'
  const { operation } = unwrapWrite(write)
  return METRIC_NAMES[operation] ?? operation.replace(/^(User|Role)/, 'Auth$1')
}

/** Returns the request in a write, and the name of its gRPC method, such as `UserAdd`. */
export function unwrapWrite(write: WriteRequest): { operation: string; request: object } {
  const fields: [string, unknown][] = Object.entries(write.auth ?? write)
  const [name, request] = fields.find(([, value]) => typeof value === 'object') ?? ['unknown', {}]
  const operation = METHOD_NAMES[name] ?? name[0]!.toUpperCase() + name.slice(1)
  return { operation, request: request as object }
}
