/** Formats the results of `npm run bench -- failover`. */

import type { FailoverGaps } from './failover-worker.js'
import { markdown } from './report.js'

/** The kills of one server with one kind of client. */
export interface FailoverRow {
  readonly way: string
  readonly members: number
  readonly kills: readonly FailoverGaps[]
}

const HEADER = [
  'server',
  'members',
  'client on',
  'kills',
  'median ms',
  'p99 ms',
  'max ms',
  'failed',
]

/** Formats a Markdown table with one line for each client. */
export function failoverTable(rows: readonly FailoverRow[]): string {
  return markdown(
    HEADER,
    rows.flatMap((row) => [
      formatCells(row, 'the leader', ({ leaderMs }) => leaderMs),
      formatCells(row, 'a follower', ({ followerMs }) => followerMs),
    ]),
  )
}

function formatCells(
  { way, members, kills }: FailoverRow,
  client: string,
  gap: (kill: FailoverGaps) => number,
): string[] {
  const sorted = kills.map(gap).sort((a, b) => a - b)
  const failures = kills.reduce((sum, kill) => sum + kill.failures, 0)
  return [
    way,
    String(members),
    client,
    String(kills.length),
    ...[0.5, 0.99, 1].map((quantile) => quantileOf(sorted, quantile).toFixed(1)),
    String(failures),
  ]
}

/** Returns the smallest value that is at least as large as this share of all values. */
export function quantileOf(sorted: readonly number[], quantile: number): number {
  return sorted[Math.max(0, Math.ceil(sorted.length * quantile) - 1)] ?? Number.NaN
}
