/** Interfaces for the output formats. A printer turns a response into lines. */

import type { KeyValue } from '../../../client/wire/generated/kv.js'
import type {
  AlarmResponse,
  DeleteRangeResponse,
  HashKVResponse,
  LeaseGrantResponse,
  LeaseKeepAliveResponse,
  LeaseLeasesResponse,
  LeaseRevokeResponse,
  LeaseTimeToLiveResponse,
  MemberListResponse,
  PutResponse,
  RangeResponse,
  ResponseHeader,
  ResponseOp,
  StatusResponse,
  TxnResponse,
} from '../../../client/wire/generated/rpc.js'

/** A line without its line break: text, or the raw bytes of a key or value. */
export type Line = string | Uint8Array

/** Binary output, which is printed without a line break. */
export class EncodedMessage extends Uint8Array {}

/** Details of the output that the flags choose. */
export interface OutputStyle {
  /** Whether to print the columns, fields and borders of etcdctl 3.7, not 3.4. Default false. */
  readonly isCurrent?: boolean
  /** Whether `fields` and `json` print ids in hexadecimal. Default false. */
  readonly hasHexIds?: boolean
}

/** A batch of watch events. */
export interface WatchAnswer {
  readonly header: ResponseHeader | undefined
  readonly events: readonly {
    readonly type: 'put' | 'delete'
    readonly kv: KeyValue
    readonly prevKv: KeyValue | undefined
  }[]
}

/** Health of an endpoint. */
export interface EndpointHealth {
  readonly endpoint: string
  readonly isHealthy: boolean
  readonly tookMs: number
  /** Empty if the endpoint is healthy. */
  readonly error: string
}

/** The response from one endpoint. */
export interface EndpointAnswer<Response> {
  readonly endpoint: string
  readonly response: Response
}

/** Prints lists of members and endpoints. Every format implements it. */
export interface ClusterPrinter {
  memberList(response: MemberListResponse): Line[]
  endpointHealth(answers: readonly EndpointHealth[]): Line[]
  endpointStatus(answers: readonly EndpointAnswer<StatusResponse>[]): Line[]
  endpointHashKv(answers: readonly EndpointAnswer<HashKVResponse>[]): Line[]
}

/** Prints all responses. Every format but `table` implements it. */
export interface Printer extends ClusterPrinter {
  put(response: PutResponse): Line[]
  get(response: RangeResponse, valueOnly?: boolean): Line[]
  del(response: DeleteRangeResponse): Line[]
  txn(response: TxnResponse): Line[]
  watch(answer: WatchAnswer): Line[]
  grant(response: LeaseGrantResponse): Line[]
  revoke(response: LeaseRevokeResponse, id: bigint): Line[]
  keepAlive(response: LeaseKeepAliveResponse): Line[]
  timeToLive(response: LeaseTimeToLiveResponse, withKeys: boolean): Line[]
  leases(response: LeaseLeasesResponse): Line[]
  alarms(response: AlarmResponse): Line[]
}

/** Formats a lease id as 16 hexadecimal digits. */
export function formatLeaseId(id: bigint): string {
  return id.toString(16).padStart(16, '0')
}

/** Names of the alarm types, by value. */
export const ALARM_NAMES = ['NONE', 'NOSPACE', 'CORRUPT'] as const

/** Formats the response to one request of a transaction. */
export function formatOperation(printer: Printer, response: ResponseOp): Line[] {
  const { responseRange, responsePut, responseDeleteRange, responseTxn } = response
  if (responseRange !== undefined) return printer.get(responseRange)
  if (responsePut !== undefined) return printer.put(responsePut)
  if (responseDeleteRange !== undefined) return printer.del(responseDeleteRange)
  return responseTxn === undefined ? [] : printer.txn(responseTxn)
}
