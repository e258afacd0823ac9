/** etcdctl's output format `table`, for lists of members and endpoints. */

import { formatDuration } from '../../../server/config/go-values.js'
import type { ClusterPrinter, OutputStyle } from './output.js'
import { hashRows, memberRows, statusRows } from './simple.js'

/** Creates the printer for `-w table`. */
export function createTablePrinter(style: OutputStyle = {}): ClusterPrinter {
  const table: typeof formatTable = (head, rows) => formatTable(head, rows, style)
  const current = (...titles: string[]) => (style.isCurrent ? titles : [])
  return {
    memberList: (response) =>
      table(
        ['ID', 'STATUS', 'NAME', 'PEER ADDRS', 'CLIENT ADDRS', 'IS LEARNER'],
        memberRows(response),
      ),
    endpointHealth: (answers) =>
      table(
        ['ENDPOINT', 'HEALTH', 'TOOK', 'ERROR'],
        answers.map(({ endpoint, isHealthy, tookMs, error }) => [
          endpoint,
          `${isHealthy}`,
          formatDuration(tookMs),
          error,
        ]),
      ),
    endpointStatus: (answers) =>
      table(
        [
          ...['ENDPOINT', 'ID', 'VERSION', ...current('STORAGE VERSION'), 'DB SIZE'],
          ...current('IN USE', 'PERCENTAGE NOT IN USE', 'QUOTA'),
          ...['IS LEADER', 'IS LEARNER', 'RAFT TERM', 'RAFT INDEX', 'RAFT APPLIED INDEX', 'ERRORS'],
          ...current('DOWNGRADE TARGET VERSION', 'DOWNGRADE ENABLED'),
        ],
        statusRows(answers, style),
      ),
    endpointHashKv: (answers) =>
      table(['ENDPOINT', 'HASH', ...current('HASH REVISION')], hashRows(answers, style)),
  }
}

/** Formats a table with centred headings and right-aligned cells. */
export function formatTable(
  head: readonly string[],
  rows: readonly (readonly string[])[],
  { isCurrent }: OutputStyle = {},
): string[] {
  const widths = head.map((title, i) =>
    Math.max(title.length, ...rows.map((row) => row[i]!.length)),
  )
  const [dash, bar] = isCurrent ? (['─', '│'] as const) : (['-', '|'] as const)
  const rule = (corners: string) => {
    const [left, middle, right] = isCurrent ? corners : '+++'
    return `${left}${widths.map((width) => dash.repeat(width + 2)).join(middle)}${right}`
  }
  const line = (cells: string[]) => `${bar} ${cells.join(` ${bar} `)} ${bar}`
  return [
    rule('┌┬┐'),
    line(head.map((title, i) => centerText(title, widths[i]!))),
    rule('├┼┤'),
    ...rows.map((row) => line(row.map((cell, i) => cell.padStart(widths[i]!)))),
    rule('└┴┘'),
  ]
}

function centerText(text: string, width: number): string {
  const left = Math.floor((width - text.length) / 2)
  return text.padStart(text.length + left).padEnd(width)
}
