/** etcdctl's output format `fields`: one name and value per line. */

import type { KeyValue } from '../../../client/wire/generated/kv.js'
import type { ResponseHeader } from '../../../client/wire/generated/rpc.js'
import { formatDuration, quote } from '../../../server/config/go-values.js'
import {
  ALARM_NAMES,
  formatLeaseId,
  formatOperation,
  type OutputStyle,
  type Printer,
} from './output.js'

/** Creates the printer for `-w fields`. */
export function createFieldsPrinter({ isCurrent, hasHexIds }: OutputStyle = {}): Printer {
  const headerLines = (head: ResponseHeader | undefined) =>
    formatHeader(head, hasHexIds).filter((line) => !isCurrent || line !== '"Revision" : 0')
  const leaseId = hasHexIds ? formatLeaseId : String
  const memberId = (id: bigint) => id.toString(hasHexIds ? 16 : 10)
  const kvLines = (prefix: string, kv: KeyValue | undefined) => formatKeyValue(prefix, kv, leaseId)
  const currentFields: typeof formatFields = (values) => (isCurrent ? formatFields(values) : [])
  const printer: Printer = {
    put: ({ header: head, prevKv }) => [...headerLines(head), ...kvLines('Prev', prevKv)],
    get: ({ header: head, kvs, more, count }) => [
      ...headerLines(head),
      ...kvs.flatMap((kv) => kvLines('', kv)),
      ...formatFields({ More: more, Count: count }),
    ],
    del: ({ header: head, deleted, prevKvs }) => [
      ...headerLines(head),
      ...formatFields({ Deleted: deleted }),
      ...prevKvs.flatMap((kv) => kvLines('Prev', kv)),
    ],
    txn: ({ header: head, succeeded, responses }) => [
      ...headerLines(head),
      ...formatFields({ Succeeded: succeeded }),
      ...responses.flatMap((response) => formatOperation(printer, response)),
    ],
    watch: ({ header: head, events }) => [
      ...headerLines(head),
      ...events.flatMap(({ type, kv, prevKv }) => [
        ...formatFields({ Type: type.toUpperCase() }),
        ...kvLines('Prev', prevKv),
        ...kvLines('', kv),
      ]),
    ],
    grant: ({ header: head, ID, TTL }) => [
      ...headerLines(head),
      ...formatFields({ ID: leaseId(ID), TTL }),
    ],
    revoke: ({ header: head }) => headerLines(head),
    keepAlive: ({ header: head, ID, TTL }) => [
      ...headerLines(head),
      ...formatFields({ ID: leaseId(ID), TTL }),
    ],
    timeToLive: ({ header: head, ID, TTL, grantedTTL, keys }) => [
      ...headerLines(head),
      ...formatFields({ ID: leaseId(ID), TTL, GrantedTTL: grantedTTL }),
      ...keys.flatMap((key) => formatFields({ Key: quote(key) })),
    ],
    leases: ({ header: head, leases }) => [
      ...headerLines(head),
      ...leases.flatMap(({ ID }) => formatFields({ ID: leaseId(ID) })),
    ],
    alarms: ({ header: head, alarms }) => [
      ...headerLines(head),
      ...alarms.flatMap(({ memberID, alarm }) =>
        formatFields({
          MemberID: memberId(memberID),
          AlarmType: ALARM_NAMES[alarm] ?? alarm,
        }).concat(''),
      ),
    ],
    memberList: ({ header: head, members }) => [
      ...headerLines(head),
      ...members.flatMap(({ ID, name, peerURLs, clientURLs, isLearner }) => [
        ...formatFields({ ID: memberId(ID), Name: quote(name) }),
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
        ...headerLines(response.header),
        ...formatFields({ Version: quote(response.version) }),
        ...currentFields({ StorageVersion: quote(response.storageVersion) }),
        ...formatFields({ DBSize: response.dbSize }),
        ...currentFields({ DBSizeInUse: response.dbSizeInUse, DBSizeQuota: response.dbSizeQuota }),
        ...formatFields({ Leader: response.leader, IsLearner: response.isLearner }),
        ...formatFields({ RaftIndex: response.raftIndex }),
        // etcdctl 3.4 repeats the term of the header.
        ...(isCurrent ? [] : formatFields({ RaftTerm: response.raftTerm })),
        ...formatFields({ RaftAppliedIndex: response.raftAppliedIndex }),
        ...formatFields({
          Errors: `[${response.errors.map((error) => (isCurrent ? error : quote(error))).join(' ')}]`,
        }),
        ...formatFields({ Endpoint: quote(endpoint) }),
        ...currentFields({
          DowngradeTargetVersion: quote(response.downgradeInfo?.targetVersion ?? ''),
          DowngradeEnabled: response.downgradeInfo?.enabled ?? false,
        }),
        '',
      ]),
    endpointHashKv: (answers) =>
      answers.flatMap(({ endpoint, response }) => [
        ...headerLines(response.header),
        ...formatFields({ Endpoint: quote(endpoint), Hash: response.hash }),
        ...currentFields({ HashRevision: response.hashRevision }),
        '',
      ]),
  }
  return printer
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

function formatKeyValue(
  prefix: string,
  kv: KeyValue | undefined,
  leaseId: (id: bigint) => string,
): string[] {
  if (kv === undefined) return []
  return formatFields({
    [`${prefix}Key`]: quote(kv.key),
    [`${prefix}CreateRevision`]: kv.createRevision,
    [`${prefix}ModRevision`]: kv.modRevision,
    [`${prefix}Version`]: kv.version,
    [`${prefix}Value`]: quote(kv.value),
    [`${prefix}Lease`]: leaseId(kv.lease),
  })
}

function formatFields(
  values: Readonly<Record<string, string | number | bigint | boolean>>,
): string[] {
  return Object.entries(values).map(([name, value]) => `"${name}" : ${value}`)
}
