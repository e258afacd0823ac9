/**
 * etcdctl's `json` output format: Go's encoding of the responses.
 *
 * Bytes are base64, 64-bit ids are numbers, and fields with the value zero are omitted. Responses
 * to lease requests are flat, and their fields are named differently.
 */

import type { KeyValue } from '../../../client/wire/generated/kv.js'
import type {
  DeleteRangeResponse,
  Member,
  PutResponse,
  RangeResponse,
  ResponseHeader,
  ResponseOp,
  TxnResponse,
} from '../../../client/wire/generated/rpc.js'
import { escapeJsonLikeGo, formatDuration } from '../../../server/config/go-values.js'
import type { OutputStyle, Printer } from './output.js'

/** A JSON value. Undefined properties are omitted. */
export type Json =
  | string
  | number
  | bigint
  | boolean
  | null
  | Uint8Array
  | readonly Json[]
  | { readonly [name: string]: Json | undefined }

/** Creates the printer for `-w json`: one document per line. */
export function createJsonPrinter(style: OutputStyle = {}): Printer {
  const { isCurrent = false } = style
  return {
    put: (response) => [toJson(putJson(response))],
    get: (response) => [toJson(rangeJson(response))],
    del: (response) => [toJson(deleteRangeJson(response))],
    txn: (response) => [toJson(txnJson(response, isCurrent))],
    watch: ({ header: head, events }) => [
      toJson({
        Header: headerJson(head),
        Events: events.map(({ type, kv, prevKv }) => ({
          type: type === 'delete' ? 1 : undefined,
          kv: keyValueJson(kv),
          prev_kv: keyValueJson(prevKv),
        })),
        CompactRevision: 0,
        Canceled: false,
        Created: false,
        ...(isCurrent && { CancelReason: '' }),
      }),
    ],
    grant: ({ header: head, ID, TTL, error }) => [
      toJson({ ...headerJson(head), ID, TTL, Error: error }),
    ],
    revoke: ({ header: head }) => [toJson({ header: headerJson(head) })],
    keepAlive: ({ header: head, ID, TTL }) => [toJson({ ...headerJson(head), ID, TTL })],
    timeToLive: ({ header: head, ID, TTL, grantedTTL, keys }) => [
      toJson({
        ...headerJson(head),
        id: ID,
        ttl: TTL,
        'granted-ttl': grantedTTL,
        keys: keys.length === 0 ? null : keys,
      }),
    ],
    leases: ({ header: head, leases }) => [
      toJson({ ...headerJson(head), leases: leases.map(({ ID }) => ({ id: ID })) }),
    ],
    alarms: ({ header: head, alarms }) => [
      toJson({
        header: headerJson(head),
        alarms: omitEmptyList(
          alarms.map(({ memberID, alarm }) => omitEmptyFields({ memberID, alarm })),
        ),
      }),
    ],
    memberList: ({ header: head, members }) => [
      toJson({
        header: headerJson(head, style),
        members: omitEmptyList(members.map((member) => memberJson(member, style))),
      }),
    ],
    endpointHealth: (answers) => [
      toJson(
        answers.map(({ endpoint, isHealthy, tookMs, error }) => ({
          endpoint,
          health: isHealthy,
          took: formatDuration(tookMs),
          ...omitEmptyFields({ error }),
        })),
      ),
    ],
    endpointStatus: (answers) => [
      toJson(
        answers.map(({ endpoint, response }) => ({
          Endpoint: endpoint,
          Status: {
            header: headerJson(response.header),
            ...omitEmptyFields({
              version: response.version,
              dbSize: response.dbSize,
              leader: response.leader,
              raftIndex: response.raftIndex,
              raftTerm: response.raftTerm,
              raftAppliedIndex: response.raftAppliedIndex,
              errors: omitEmptyList(response.errors),
              dbSizeInUse: response.dbSizeInUse,
              isLearner: response.isLearner,
              ...(isCurrent && {
                storageVersion: response.storageVersion,
                dbSizeQuota: response.dbSizeQuota,
                downgradeInfo:
                  response.downgradeInfo && omitEmptyFields({ ...response.downgradeInfo }),
              }),
            }),
          },
        })),
      ),
    ],
    endpointHashKv: (answers) => [
      toJson(
        answers.map(({ endpoint, response }) => ({
          Endpoint: endpoint,
          HashKV: {
            header: headerJson(response.header),
            ...omitEmptyFields({
              hash: response.hash,
              compact_revision: response.compactRevision,
              hash_revision: isCurrent && response.hashRevision,
            }),
          },
        })),
      ),
    ],
  }
}

/** Encodes a value the way Go does. */
export function toJson(value: Json): string {
  if (value instanceof Uint8Array) return `"${Buffer.from(value).toString('base64')}"`
  if (typeof value === 'bigint') return `${value}`
  if (typeof value === 'string') return escapeJsonLikeGo(JSON.stringify(value))
  if (typeof value !== 'object' || value === null) return JSON.stringify(value)
  if (Array.isArray(value)) return `[${value.map(toJson).join(',')}]`
  const members = Object.entries(value).flatMap(([name, member]) =>
    member === undefined ? [] : [`${toJson(name)}:${toJson(member)}`],
  )
  return `{${members.join(',')}}`
}

/** Converts a member of the cluster to JSON. */
export function memberJson(
  { ID, name, peerURLs, clientURLs, isLearner }: Member,
  style: OutputStyle = {},
): Json {
  return omitEmptyFields({
    ID: idJson(ID, style),
    name,
    peerURLs: omitEmptyList(peerURLs),
    clientURLs: omitEmptyList(clientURLs),
    isLearner,
  })
}

/** Returns the properties that are not zero, empty or undefined. */
export function omitEmptyFields(object: { readonly [name: string]: Json | undefined }): {
  [name: string]: Json
} {
  const kept: { [name: string]: Json } = {}
  for (const [name, value] of Object.entries(object)) {
    const isEmpty = value instanceof Uint8Array && value.length === 0
    if (value && !isEmpty) kept[name] = value
  }
  return kept
}

/** Returns undefined for an empty list. */
export function omitEmptyList<Item extends Json>(
  items: readonly Item[],
): readonly Item[] | undefined {
  return items.length === 0 ? undefined : items
}

/** Converts a response header to JSON. */
export function headerJson(
  head: ResponseHeader | undefined,
  style: OutputStyle = {},
): { [name: string]: Json } | undefined {
  if (head === undefined) return undefined
  return omitEmptyFields({
    cluster_id: idJson(head.clusterId, style),
    member_id: idJson(head.memberId, style),
    revision: head.revision,
    raft_term: head.raftTerm,
  })
}

function idJson(id: bigint, { hasHexIds }: OutputStyle): Json {
  return hasHexIds ? id.toString(16) : id
}

function keyValueJson(kv: KeyValue | undefined): Json | undefined {
  if (kv === undefined) return undefined
  return omitEmptyFields({
    key: kv.key,
    create_revision: kv.createRevision,
    mod_revision: kv.modRevision,
    version: kv.version,
    value: kv.value,
    lease: kv.lease,
  })
}

function keyValuesJson(kvs: readonly KeyValue[]): Json | undefined {
  return omitEmptyList(kvs.map((kv) => keyValueJson(kv)!))
}

function putJson({ header: head, prevKv }: PutResponse): Json {
  return { header: headerJson(head), prev_kv: keyValueJson(prevKv) }
}

function rangeJson({ header: head, kvs, more, count }: RangeResponse): Json {
  return { header: headerJson(head), kvs: keyValuesJson(kvs), ...omitEmptyFields({ more, count }) }
}

function deleteRangeJson({ header: head, deleted, prevKvs }: DeleteRangeResponse): Json {
  return {
    header: headerJson(head),
    ...omitEmptyFields({ deleted }),
    prev_kvs: keyValuesJson(prevKvs),
  }
}

function txnJson({ header: head, succeeded, responses }: TxnResponse, isCurrent: boolean): Json {
  return {
    header: headerJson(head),
    ...omitEmptyFields({ succeeded }),
    responses: omitEmptyList(
      responses.map((response) => ({ Response: operationJson(response, isCurrent) })),
    ),
  }
}

function operationJson(response: ResponseOp, isCurrent: boolean): Json {
  const range = response.responseRange && rangeJson(response.responseRange)
  const put = response.responsePut && putJson(response.responsePut)
  const del = response.responseDeleteRange && deleteRangeJson(response.responseDeleteRange)
  const txn = response.responseTxn && txnJson(response.responseTxn, isCurrent)
  if (isCurrent)
    return {
      response_range: range,
      response_put: put,
      response_delete_range: del,
      response_txn: txn,
    }
  if (!(range || put || del || txn)) return null
  return { ResponseRange: range, ResponsePut: put, ResponseDeleteRange: del, ResponseTxn: txn }
}
