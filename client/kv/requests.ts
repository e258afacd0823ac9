/** Creates KV requests and converts their responses, for single calls and transactions. */

import { toBoolean, toCount } from '../checks.js'
import { describeValue } from '../describe-value.js'
import { invalidArgument } from '../errors.js'
import type { Lease } from '../lease/granted-lease.js'
import type { Init } from '../wire/codec.js'
import {
  type DeleteRangeRequest,
  type DeleteRangeResponse,
  type PutRequest,
  type PutResponse,
  type RangeRequest,
  type RangeResponse,
  type ResponseHeader,
  SortOrder,
  SortTarget,
} from '../wire/generated/rpc.js'
import { type Bytes, toBytes, toKey, toLeaseId } from './bytes.js'
import { withToJson } from './json-form.js'
import { type KeyValue, toKeyValue, toKeyValues } from './key-value.js'
import type { WireRange } from './range.js'

/** Response header. */
export interface Header {
  readonly clusterId: bigint
  readonly memberId: bigint
  readonly revision: number
  readonly raftTerm: number
}

/** Options for a read. */
export interface ReadOptions {
  /** Revision to read. Default: the latest. */
  readonly revision?: number | undefined
  /**
   * Whether a member may respond from its own state, which may be out of date. Default false: the
   * read is linearizable.
   */
  readonly serializable?: boolean | undefined
}

/** Options for reading a range. */
export interface RangeOptions extends ReadOptions {
  /** Maximum number of keys; 0 for no limit. */
  readonly limit?: number | undefined
  /** What to sort by. Default `key`. */
  readonly sort?: 'key' | 'version' | 'createRevision' | 'modRevision' | 'value' | undefined
  /** Sort order. Default `ascending`. */
  readonly order?: 'ascending' | 'descending' | undefined
  /** Whether to omit the values. etcd 3.7 then also reports every lease as 0n. */
  readonly keysOnly?: boolean | undefined
  /** Whether to return only the number of keys. */
  readonly countOnly?: boolean | undefined
  /** Leaves out keys that were last put before this revision. */
  readonly minModRevision?: number | undefined
  /** Leaves out keys that were last put after this revision. */
  readonly maxModRevision?: number | undefined
  /** Leaves out keys that were created before this revision. */
  readonly minCreateRevision?: number | undefined
  /** Leaves out keys that were created after this revision. */
  readonly maxCreateRevision?: number | undefined
}

/** Options for `kv.put`. */
export interface PutOptions {
  /** Lease to attach the key to. Default: none. */
  readonly lease?: Lease | bigint | undefined
  /** Whether to return the previous key-value pair. */
  readonly prevKv?: boolean | undefined
  /** Whether the key keeps its current value. The given value must be empty. */
  readonly ignoreValue?: boolean | undefined
  /** Whether the key keeps its current lease. */
  readonly ignoreLease?: boolean | undefined
}

/** Lets the key of `kv.put` or `kv.create` expire. */
export interface TtlOptions {
  /**
   * Time from the call until the key is deleted, in whole seconds. It may stay a sixteenth and 3 s
   * longer. The key shares a lease with others, so do not revoke or renew that lease. Not allowed
   * with `lease` or `ignoreLease`. Default: the key does not expire.
   *
   * Also works in typed views and namespaces, and on etcd. Another `put` replaces or removes the
   * TTL; `replace` and `update` keep it.
   *
   * For one TTL, a client has about 32 leases at most, and one more for each 1,000 keys, up to 64
   * times as many. If such a lease was revoked or could not be granted, the client repeats the put,
   * which then follows your later writes.
   *
   * A leader change delays the deletion further, and so do over 1,000 expiring leases per second.
   */
  readonly ttlSeconds?: number | undefined
}

/** Options for `kv.create` and `kv.replace`. */
export interface GuardedOptions {
  /**
   * Lease to attach the key to; `0n` for none. Default: a new key has no lease, and an existing key
   * keeps its own.
   */
  readonly lease?: Lease | bigint | undefined
}

/** Options for `kv.update`. */
export interface UpdateOptions extends GuardedOptions {
  /**
   * Maximum number of attempts, after which the update fails with `conflict`. Those that lose to
   * an earlier update of this client do not count. Default 64.
   */
  readonly attemptsMax?: number | undefined
}

/** Options for `kv.delete`. */
export interface DeleteOptions {
  /** Whether to return the deleted key-value pairs. */
  readonly prevKv?: boolean | undefined
}

/** Result of a range read. */
export interface RangeResult {
  readonly kvs: KeyValue[]
  /** Number of keys in the range, regardless of `limit`. */
  readonly count: number
  /** Whether the range has more keys, which `limit` excluded. */
  readonly more: boolean
  /** Revision of the store. */
  readonly revision: number
  readonly header: Header
}

/** Result of `kv.put`. */
export interface PutResult {
  /** Revision of this put. */
  readonly revision: number
  /** Previous key-value pair; null if the key was created or `prevKv` is not set. */
  readonly prev: KeyValue | null
  readonly header: Header
}

/** Result of `kv.delete`. */
export interface DeleteResult {
  /** Number of deleted keys. */
  readonly deleted: number
  /** Deleted key-value pairs; empty unless `prevKv` is set. */
  readonly prev: KeyValue[]
  /** Revision of the store after the delete. */
  readonly revision: number
  readonly header: Header
}

const SORT_TARGETS = {
  key: SortTarget.KEY,
  version: SortTarget.VERSION,
  createRevision: SortTarget.CREATE,
  modRevision: SortTarget.MOD,
  value: SortTarget.VALUE,
} as const
const SORT_ORDERS = { ascending: SortOrder.ASCEND, descending: SortOrder.DESCEND } as const

/** Creates a range request. */
export function createRangeRequest(range: WireRange, options: RangeOptions): Init<RangeRequest> {
  const { sort, order, keysOnly, countOnly, serializable } = options
  const sorted = sort !== undefined || order !== undefined
  return {
    // Not `...range`: a spread takes twelve microseconds if other properties follow it.
    key: range.key,
    rangeEnd: range.rangeEnd,
    revision: toCount(options.revision, 'revision'),
    limit: toCount(options.limit, 'limit'),
    sortTarget: mapChoice(SORT_TARGETS, sort ?? 'key', 'sort'),
    sortOrder: sorted ? mapChoice(SORT_ORDERS, order ?? 'ascending', 'order') : SortOrder.NONE,
    serializable: toBoolean(serializable, 'serializable'),
    keysOnly: toBoolean(keysOnly, 'keysOnly'),
    countOnly: toBoolean(countOnly, 'countOnly'),
    minModRevision: toCount(options.minModRevision, 'minModRevision'),
    maxModRevision: toCount(options.maxModRevision, 'maxModRevision'),
    minCreateRevision: toCount(options.minCreateRevision, 'minCreateRevision'),
    maxCreateRevision: toCount(options.maxCreateRevision, 'maxCreateRevision'),
  }
}

/** Creates a delete request. */
export function createDeleteRequest(
  range: WireRange,
  options: DeleteOptions,
): Init<DeleteRangeRequest> {
  const prevKv = toBoolean(options.prevKv, 'prevKv')
  return { key: range.key, rangeEnd: range.rangeEnd, prevKv }
}

/** Creates a put request. */
export function createPutRequest(key: Bytes, value: Bytes, options: PutOptions): Init<PutRequest> {
  const bytes = toBytes(value, 'value')
  const lease = toLeaseId(options.lease ?? 0n)
  const ignoreValue = toBoolean(options.ignoreValue, 'ignoreValue')
  const ignoreLease = toBoolean(options.ignoreLease, 'ignoreLease')
  if (ignoreValue && bytes.length > 0)
    throw invalidArgument(`With ignoreValue the value must be empty, not ${bytes.length} bytes.`)
  if (ignoreLease && lease !== 0n)
    throw invalidArgument(`With ignoreLease the lease must be absent, not ${lease}n.`)
  return {
    key: toKey(key),
    value: bytes,
    lease,
    prevKv: toBoolean(options.prevKv, 'prevKv'),
    ignoreValue,
    ignoreLease,
  }
}

/** Converts the response of a range request. */
export function toRangeResult(response: RangeResponse): RangeResult {
  const header = toHeader(response.header)
  const kvs = toKeyValues(response.kvs)
  return { kvs, count: response.count, more: response.more, revision: header.revision, header }
}

/** Converts the response of a put request. */
export function toPutResult(response: PutResponse): PutResult {
  const header = toHeader(response.header)
  return { revision: header.revision, prev: toKeyValue(response.prevKv), header }
}

/** Converts the response of a delete request. */
export function toDeleteResult(response: DeleteRangeResponse): DeleteResult {
  const header = toHeader(response.header)
  const prev = toKeyValues(response.prevKvs)
  return { deleted: response.deleted, prev, revision: header.revision, header }
}

/** Converts a response header. All fields are zero if the server sent none. */
export function toHeader(header: ResponseHeader | undefined): Header {
  if (header !== undefined && 'toJSON' in header) return header
  return withToJson(header ?? { ...NO_HEADER })
}

const NO_HEADER: Header = { clusterId: 0n, memberId: 0n, revision: 0, raftTerm: 0 }

/** @param name name of the option in error messages. */
function mapChoice<T>(choices: Readonly<Record<string, T>>, choice: string, name: string): T {
  if (Object.hasOwn(choices, choice)) return choices[choice]!
  throw invalidArgument(
    `The ${name} must be one of ${Object.keys(choices).join(', ')}, not ${describeValue(choice)}.`,
  )
}
