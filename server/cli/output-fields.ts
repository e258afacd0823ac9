/** etcdctl's output format `fields`: one name and value per line. */

import type { KeyValue } from '../../client/wire/generated/kv.js'
import type { ResponseHeader, ResponseOp } from '../../client/wire/generated/rpc.js'
import { formatDuration, quote } from '../go-values.js'
import { ALARM_NAMES, type Line, type Printer } from './output.js'

/** Printer for `-w fields`. */
export const fieldsPrinter: Printer = {
  put: ({ header: head, prevKv }) => [...formatHeader(head), ...formatKeyValue('Prev', prevKv)],
  get: ({ header: head, kvs, more, count }) => [
    ...formatHeader(head),
    ...kvs.flatMap((kv) => formatKeyValue('', kv)),
    ...formatFields({ More: more, Count: count }),
  ],
  del: ({ header: head, deleted, prevKvs }) => [
    ...formatHeader(head),
    ...formatFields({ Deleted: deleted }),
    ...prevKvs.flatMap((kv) => formatKeyValue('Prev', kv)),
  ],
  txn: ({ header: head, succeeded, responses }) => [
    ...formatHeader(head),
    ...formatFields({ Succeeded: succeeded }),
    ...responses.flatMap(formatOperation),
  ],
  watch: ({ header: head, events }) => [
    ...formatHeader(head),
    ...events.flatMap(({ type, kv, prevKv }) => [
      ...formatFields({ Type: type.toUpperCase() }),
      ...formatKeyValue('Prev', prevKv),
      ...formatKeyValue('', kv),
    ]),
  ],
  grant: ({ header: head, ID, TTL }) => [...formatHeader(head), ...formatFields({ ID, TTL })],
  revoke: ({ header: head }) => formatHeader(head),
  keepAlive: ({ header: head, ID, TTL }) => [...formatHeader(head), ...formatFields({ ID, TTL })],
  timeToLive: ({ header: head, ID, TTL, grantedTTL, keys }) => [
    ...formatHeader(head),
    ...formatFields({ ID, TTL, GrantedTTL: grantedTTL }),
    ...keys.flatMap((key) => formatFields({ Key: quote(key) })),
  ],
  leases: ({ header: head, leases }) => [
    ...formatHeader(head),
    ...leases.flatMap(({ ID }) => formatFields({ ID })),
  ],
  alarms: ({ header: head, alarms }) => [
    ...formatHeader(head),
    ...alarms.flatMap(({ memberID, alarm }) =>
      formatFields({ MemberID: memberID, AlarmType: ALARM_NAMES[alarm] ?? alarm }).concat(''),
    ),
  ],
  memberList: ({ header: head, members }) => [
    ...formatHeader(head),
    ...members.flatMap(({ ID, name, peerURLs, clientURLs, isLearner }) => [
      ...formatFields({ ID, Name: quote(name) }),
      ...peerURLs.flatMap((url) => formatFields({ PeerURL: quote(url) })),
      ...clientURLs.flatMap((url) => formatFields({ ClientURL: quote(url) })),
      ...formatFields({ IsLearner: isLearner }),
      '',
    ]),
  ],
  endpointHealth: (answers) =>
    answers.flatMap(({ endpoint, isHealthy, tookMs, error }) => [
      ...formatFields({ Endpoint: quote(endpoint), Health: isHealthy }),
      ...formatFields({ Took: formatDuration(tookMs), Error: error }),
      '',
    ]),
  endpointStatus: (answers) =>
    answers.flatMap(({ endpoint, response }) => [
      ...formatHeader(response.header),
      ...formatFields({ Version: quote(response.version), DBSize: response.dbSize }),
      ...formatFields({ Leader: response.leader, IsLearner: response.isLearner }),
      ...formatFields({ RaftIndex: response.raftIndex, RaftTerm: response.raftTerm }),
      ...formatFields({ RaftAppliedIndex: response.raftAppliedIndex }),
      ...formatFields({ Errors: `[${response.errors.map((error) => quote(error)).join(' ')}]` }),
      ...formatFields({ Endpoint: quote(endpoint) }),
      '',
    ]),
  endpointHashKv: (answers) =>
    answers.flatMap(({ endpoint, response }) => [
      ...formatHeader(response.header),
      ...formatFields({ Endpoint: quote(endpoint), Hash: response.hash }),
      '',
    ]),
}

/** Formats a response header. With `isHex`, the ids are hexadecimal. */
export function formatHeader(head: ResponseHeader | undefined, isHex = false): string[] {
  const radix = isHex ? 16 : 10
  return formatFields({
    ClusterID: (head?.clusterId ?? 0n).toString(radix),
    MemberID: (head?.memberId ?? 0n).toString(radix),
    Revision: head?.revision ?? 0,
    RaftTerm: head?.raftTerm ?? 0,
  })
}

function formatKeyValue(prefix: string, kv: KeyValue | undefined): string[] {
  if (kv === undefined) return []
  return formatFields({
    [`${prefix}Key`]: quote(kv.key),
    [`${prefix}CreateRevision`]: kv.createRevision,
    [`${prefix}ModRevision`]: kv.modRevision,
    [`${prefix}Version`]: kv.version,
    [`${prefix}Value`]: quote(kv.value),
    [`${prefix}Lease`]: kv.lease,
  })
}

function formatOperation(response: ResponseOp): Line[] {
  const { responseRange, responsePut, responseDeleteRange, responseTxn } = response
  if (responseRange !== undefined) return fieldsPrinter.get(responseRange)
  if (responsePut !== undefined) return fieldsPrinter.put(responsePut)
  if (responseDeleteRange !== undefined) return fieldsPrinter.del(responseDeleteRange)
  return responseTxn === undefined ? [] : fieldsPrinter.txn(responseTxn)
}

function formatFields(
  values: Readonly<Record<string, string | number | bigint | boolean>>,
): string[] {
  return Object.entries(values).map(([name, value]) => `"${name}" : ${value}`)
}
