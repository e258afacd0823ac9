/** Formats the results of `npm run bench -- client`. */

import type { Operation } from './driver.js'
import { markdown } from './report.js'

/** Identifies a row. */
interface RowKey {
  readonly way: string
  readonly members: number
  readonly operation: Operation
  readonly callers: number
}

/** A client under one load. */
export interface ClientMeasured extends RowKey {
  readonly failed?: undefined
  /** Transport that the client used. */
  readonly transport: string | undefined
  readonly perSecond: number
  readonly p50Ms: number
  readonly p99Ms: number
  readonly clientMicrosPerOperation: number
  /** CPU time of all members together. */
  readonly serverMicrosPerOperation: number
  readonly clientMemoryBytes: number
  readonly serverMemoryBytes: number
  readonly failures: number
  readonly firstFailure: string | undefined
}

/** A measurement. `failed` contains the reason if there is no result. */
export type ClientRow = ClientMeasured | (RowKey & { readonly failed: string })

const HEADER = [
  'members',
  'op',
  'callers',
  'client and server',
  'ops/s',
  'p50 ms',
  'p99 ms',
  'client µs/op',
  'server µs/op',
  'of etcd3',
]

const BASELINE_WAY = 'etcd3-on-etcd'

/** Formats a Markdown table, followed by the failures. */
export function clientTable(rows: readonly ClientRow[]): string {
  const lines = rows.map((row) => formatCells(row, rows))
  const failures = rows.flatMap((row) => {
    const why = row.failed ?? row.firstFailure
    return why === undefined ? [] : [`${describeRow(row)}: ${why}\n`]
  })
  return markdown(HEADER, lines) + failures.join('')
}

function describeRow({ way, operation, callers, members }: RowKey): string {
  return `${way}, ${operation}, ${callers} callers, ${members} members`
}

function formatCells(row: ClientRow, rows: readonly ClientRow[]): string[] {
  const place = [String(row.members), row.operation, String(row.callers)]
  if (row.failed !== undefined) return [...place, `${row.way}: failed`, '', '', '', '', '', '']
  const base = findRow(rows, { ...row, way: BASELINE_WAY })
  const travelled = row.transport === undefined ? '' : ` (${row.transport})`
  return [
    ...place,
    row.way + travelled + (row.failures > 0 ? `, ${row.failures} failed` : ''),
    row.perSecond.toFixed(0),
    row.p50Ms.toFixed(2),
    row.p99Ms.toFixed(2),
    row.clientMicrosPerOperation.toFixed(0),
    row.serverMicrosPerOperation.toFixed(0),
    base === undefined || base === row ? '' : `${(row.perSecond / base.perSecond).toFixed(2)}×`,
  ]
}

function findRow(rows: readonly ClientRow[], place: RowKey): ClientMeasured | undefined {
  return rows.find(
    (row): row is ClientMeasured =>
      row.failed === undefined &&
      row.way === place.way &&
      row.members === place.members &&
      row.operation === place.operation &&
      row.callers === place.callers,
  )
}

/** Compares the results with those on etcd, where both were measured. */
export function compareWithEtcd(rows: readonly ClientRow[]): string {
  const lines: string[] = []
  const members = [...new Set(rows.map((row) => row.members))]
  for (const size of members)
    for (const operation of ['put', 'get'] as const) {
      const at = (way: string, callers: number) =>
        findRow(rows, { way, members: size, operation, callers })
      const [ours, theirs] = [at('conclave', 1000), at(BASELINE_WAY, 1000)]
      if (ours && theirs)
        lines.push(
          `${operation}, 1000 callers, ${size} members: ${(ours.perSecond / theirs.perSecond).toFixed(1)} times etcd3 on etcd`,
        )
      const [alone, etcdAlone] = [at('conclave', 1), at('conclave-on-etcd', 1)]
      if (alone && etcdAlone)
        lines.push(
          `${operation}, 1 caller, ${size} members: p50 ${alone.p50Ms.toFixed(2)} ms, on etcd ${etcdAlone.p50Ms.toFixed(2)} ms`,
        )
      const best = bestOnEtcd(rows, size, operation)
      if (ours && best)
        lines.push(
          `${operation}, ${size} members: ${(ours.perSecond / best.perSecond).toFixed(1)} times the best result on etcd (${describeRow(best)}: ${best.perSecond.toFixed(0)}/s)`,
        )
    }
  if (lines.length === 0) return ''
  return `\n${lines.join('\n')}\n${ETCD_THROUGHPUT_NOTE}`
}

const ETCD_THROUGHPUT_NOTE =
  'A JavaScript client saturates a core before etcd does, so etcd can be faster than the results on etcd show.\n' +
  "To compare the servers, use etcd's own benchmark: npm run bench -- go\n"

/** Returns the measurement with the highest throughput on etcd. */
function bestOnEtcd(
  rows: readonly ClientRow[],
  members: number,
  operation: Operation,
): ClientMeasured | undefined {
  return rows
    .filter(
      (row): row is ClientMeasured =>
        row.failed === undefined &&
        row.way.endsWith('on-etcd') &&
        row.members === members &&
        row.operation === operation,
    )
    .sort((a, b) => b.perSecond - a.perSecond)[0]
}
