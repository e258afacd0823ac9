/** Formats measurements in the layouts of etcd's `benchmark`. */

import { formatDuration } from '../../../server/config/go-values.js'
import type { Measurements } from './measurements.js'

const PERCENTILES = [10, 25, 50, 75, 90, 95, 99, 99.9]
const BUCKETS = 10
const BAR_LENGTH = 40

/** The flags that change a report. */
export interface ReportFlags {
  readonly precise?: boolean
  readonly sample?: boolean
}

/** Formats the summary, histogram, percentiles and errors. Empty if nothing was measured. */
export function formatReport(measurements: Measurements, flags: ReportFlags): string {
  const { latencies, total, average, stddev, perSecond } = measurements.summarize()
  const format = (value: number) => (flags.precise ? `${value}` : value.toFixed(4))
  const errors = [...measurements.errors].map(([text, count]) => `[${count}]\t${text}`)
  const errorSection = errors.length > 0 ? formatSection('Error distribution', errors) : ''
  if (latencies.length === 0) return errorSection
  const times = {
    Total: total,
    Slowest: latencies.at(-1)!,
    Fastest: latencies[0]!,
    Average: average,
    Stddev: stddev,
  }
  const summary = Object.entries(times).map(([name, time]) => `${name}:\t${format(time)} secs.`)
  const percentiles = PERCENTILES.flatMap((percent) => {
    const time = findPercentile(latencies, percent)
    return time === undefined ? [] : [`${percent}% in ${format(time)} secs.`]
  })
  return [
    formatSection('Summary', [...summary, `Requests/sec:\t${format(perSecond)}`]),
    formatSection('Response time histogram', formatHistogram(latencies, format)),
    formatSection('Latency distribution', percentiles),
    flags.sample ? formatSeconds(measurements) : '',
    errorSection,
  ].join('')
}

/** Formats three percentiles as JSON for Kubernetes' perfdash. */
export function formatPerfdash(measurements: Measurements, operation: string): string {
  const { latencies } = measurements.summarize()
  const toMs = (percent: number) =>
    Number(((findPercentile(latencies, percent) ?? latencies.at(-1) ?? 0) * 1000).toFixed(4))
  const data = { Perc50: toMs(50), Perc90: toMs(90), Perc99: toMs(99) }
  const item = { data, labels: { Operation: operation.toUpperCase() }, unit: 'ms' }
  return JSON.stringify({ version: 'v1', dataItems: [item] }, undefined, 2)
}

/** Returns undefined if there are too few latencies for this percentile. */
function findPercentile(sorted: Float64Array, percent: number): number | undefined {
  return sorted[Math.ceil((sorted.length * percent) / 100)]
}

function formatSection(title: string, lines: readonly string[]): string {
  return `\n${title}:\n${lines.map((line) => `  ${line}\n`).join('')}`
}

function formatHistogram(sorted: Float64Array, format: (value: number) => string): string[] {
  const fastest = sorted[0]!
  const width = (sorted.at(-1)! - fastest) / BUCKETS
  const counts = new Array<number>(BUCKETS + 1).fill(0)
  for (const time of sorted)
    counts[width > 0 ? Math.min(BUCKETS, Math.ceil((time - fastest) / width)) : 0]!++
  const largest = Math.max(...counts)
  return counts.map((count, i) => {
    const bar = '∎'.repeat(Math.floor((count * BAR_LENGTH) / largest))
    return `${format(fastest + i * width)} [${count}]\t|${bar}`
  })
}

function formatSeconds({ seconds }: Measurements): string {
  const sorted = [...seconds.keys()].sort((a, b) => a - b)
  const rows = ['UNIX-SECOND,MIN-LATENCY-MS,AVG-LATENCY-MS,MAX-LATENCY-MS,AVG-THROUGHPUT']
  for (let second = sorted[0]!; second <= sorted.at(-1)!; second++) {
    const { count = 0, minMs = 0, maxMs = 0, sumMs = 0 } = seconds.get(second) ?? {}
    rows.push([second, ...[minMs, sumMs / (count || 1), maxMs].map(formatDuration), count].join())
  }
  return `\nSample in one second (unix latency throughput):\n${rows.join('\n')}\n\n`
}
