/** etcdctl's output format `simple`, for people and shell scripts. */

import type { KeyValue } from '../../../client/wire/generated/kv.js'
import type {
  HashKVResponse,
  MemberListResponse,
  StatusResponse,
} from '../../../client/wire/generated/rpc.js'
import { formatDuration } from '../../../server/config/go-values.js'
import { formatByteSize } from './byte-size.js'
import {
  ALARM_NAMES,
  type EndpointAnswer,
  type EndpointHealth,
  formatLeaseId,
  formatOperation,
  type Line,
  type OutputStyle,
  type Printer,
} from './output.js'

/** Creates the printer for `-w simple`. With `isHex`, prints keys and values as `\xNN`. */
export function createSimplePrinter(isHex: boolean, style: OutputStyle = {}): Printer {
  const bytes = (data: Uint8Array): Line => (isHex ? formatHex(data) : data)
  const pair = ({ key, value }: KeyValue) => [bytes(key), bytes(value)]
  const prev = (kv: KeyValue | undefined) => (kv === undefined ? [] : pair(kv))
  const printer: Printer = {
    put: ({ prevKv }) => ['OK', ...prev(prevKv)],
    get: ({ kvs }, valueOnly = false) =>
      kvs.flatMap((kv) => (valueOnly ? [bytes(kv.value)] : pair(kv))),
    del: ({ deleted, prevKvs }) => [`${deleted}`, ...prevKvs.flatMap(pair)],
    txn: ({ succeeded, responses }) => [
      succeeded ? 'SUCCESS' : 'FAILURE',
      ...responses.flatMap((response) => ['', ...formatOperation(printer, response)]),
    ],
    watch: ({ events }) =>
      events.flatMap(({ type, kv, prevKv }) => [type.toUpperCase(), ...prev(prevKv), ...pair(kv)]),
    grant: ({ ID, TTL }) => [`lease ${formatLeaseId(ID)} granted with TTL(${TTL}s)`],
    revoke: (_response, id) => [`lease ${formatLeaseId(id)} revoked`],
    keepAlive: ({ ID, TTL }) =>
      TTL > 0
        ? [`lease ${formatLeaseId(ID)} keepalived with TTL(${TTL})`]
        : [`lease ${formatLeaseId(ID)} expired or revoked.`],
    timeToLive: ({ ID, TTL, grantedTTL, keys }, withKeys) => {
      if (TTL < 0) return [`lease ${formatLeaseId(ID)} already expired`]
      const text = `lease ${formatLeaseId(ID)} granted with TTL(${grantedTTL}s), remaining(${TTL}s)`
      if (!withKeys) return [text]
      const list = keys.map((key) => Buffer.from(key).toString()).join(' ')
      return [`${text}, attached keys([${list}])`]
    },
    leases: ({ leases }) => [
      `found ${leases.length} leases`,
      ...leases.map(({ ID }) => formatLeaseId(ID)),
    ],
    alarms: ({ alarms }) =>
      alarms.map(
        ({ memberID, alarm }) =>
          `memberID:${memberID} alarm:${ALARM_NAMES[alarm] ?? alarm}${style.isCurrent ? '' : ' '}`,
      ),
    memberList: (response) => memberRows(response).map((row) => row.join(', ')),
    endpointHealth: (answers) => answers.map(formatHealth),
    endpointStatus: (answers) => statusRows(answers, style).map((row) => row.join(', ')),
    endpointHashKv: (answers) => hashRows(answers, style).map((row) => row.join(', ')),
  }
  return printer
}

/** Formats the health of an endpoint as one line. */
export function formatHealth({ endpoint, isHealthy, tookMs, error }: EndpointHealth): string {
  return isHealthy
    ? `${endpoint} is healthy: successfully committed proposal: took = ${formatDuration(tookMs)}`
    : `${endpoint} is unhealthy: failed to commit proposal: ${error}`
}

/** Returns the table rows for `member list`. */
export function memberRows({ members }: MemberListResponse): string[][] {
  return members.map(({ ID, name, peerURLs, clientURLs, isLearner }) => [
    ID.toString(16),
    name === '' ? 'unstarted' : 'started',
    name,
    peerURLs.join(','),
    clientURLs.join(','),
    `${isLearner}`,
  ])
}

/** Returns the table rows for `endpoint status`. */
export function statusRows(
  answers: readonly EndpointAnswer<StatusResponse>[],
  { isCurrent }: OutputStyle,
): string[][] {
  return answers.map(({ endpoint, response }) => [
    endpoint,
    (response.header?.memberId ?? 0n).toString(16),
    response.version,
    ...(isCurrent ? storageCells(response) : [formatByteSize(response.dbSize)]),
    `${response.header?.memberId === response.leader}`,
    `${response.isLearner}`,
    `${response.raftTerm}`,
    `${response.raftIndex}`,
    `${response.raftAppliedIndex}`,
    response.errors.join(', '),
    ...(isCurrent ? downgradeCells(response) : []),
  ])
}

/** Returns the table rows for `endpoint hashkv`. */
export function hashRows(
  answers: readonly EndpointAnswer<HashKVResponse>[],
  { isCurrent }: OutputStyle,
): string[][] {
  return answers.map(({ endpoint, response }) => [
    endpoint,
    `${response.hash}`,
    ...(isCurrent ? [`${response.hashRevision}`] : []),
  ])
}

function storageCells({ storageVersion, dbSize, dbSizeInUse, dbSizeQuota }: StatusResponse) {
  const unusedPercent = dbSize === 0 ? 0 : 100 - Math.floor((dbSizeInUse * 100) / dbSize)
  return [
    storageVersion,
    formatByteSize(dbSize),
    formatByteSize(dbSizeInUse),
    `${unusedPercent}%`,
    formatByteSize(dbSizeQuota),
  ]
}

function downgradeCells({ downgradeInfo }: StatusResponse): string[] {
  return [downgradeInfo?.targetVersion ?? '', `${downgradeInfo?.enabled ?? false}`]
}

function formatHex(data: Uint8Array): string {
  return Array.from(data, (byte) => `\\x${byte.toString(16).padStart(2, '0')}`).join('')
}
