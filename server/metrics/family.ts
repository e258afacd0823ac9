/** Describes the current values of metrics, for one scrape. */

import type { Histogram, OutcomeDurations } from './histogram.js'

/** Label values by name. */
export type Labels = Readonly<Record<string, string>>

/** A value without labels, or a list of values with their labels. */
export type Series<T> = T | (readonly [Labels, T])[]

/** One line of the Prometheus text format. */
export interface Sample {
  /** Default: the name of the family. */
  readonly metricName?: string
  readonly labels: Labels
  readonly value: number
}

/** All samples of one metric, in the form that prom-client formats. */
export interface MetricFamily {
  readonly name: string
  readonly help: string
  readonly type: 'counter' | 'gauge' | 'histogram'
  readonly values: readonly Sample[]
}

/** Describes values that only increase. */
export function counter(name: string, help: string, series: Series<number>): MetricFamily {
  return { ...gauge(name, help, series), type: 'counter' }
}

/** Describes values that may decrease. Booleans become 0 and 1. */
export function gauge(name: string, help: string, series: Series<number | boolean>): MetricFamily {
  const values = toList(series).map(([labels, value]) => ({ labels, value: Number(value) }))
  return { name, help, type: 'gauge', values }
}

/** Describes histograms, with cumulative buckets. */
export function histogram(name: string, help: string, series: Series<Histogram>): MetricFamily {
  const values: Sample[] = []
  for (const [labels, { bounds, counts, sum }] of toList(series)) {
    let total = 0
    for (const [i, count] of counts.entries()) {
      total += count
      const le = formatBound(bounds[i])
      values.push({ metricName: `${name}_bucket`, labels: { ...labels, le }, value: total })
    }
    values.push({ metricName: `${name}_sum`, labels, value: sum })
    values.push({ metricName: `${name}_count`, labels, value: total })
  }
  return { name, help, type: 'histogram', values }
}

/** Lists the histograms of an operation with the label `success`. */
export function listByOutcome(
  { succeeded, failed }: OutcomeDurations,
  labels: Labels = {},
): [Labels, Histogram][] {
  const list = (success: string, durations: Histogram): [Labels, Histogram] => {
    // etcd prints labels in alphabetical order.
    const sorted = Object.entries({ ...labels, success }).sort(([a], [b]) => (a < b ? -1 : 1))
    return [Object.fromEntries(sorted), durations]
  }
  return [list('true', succeeded), list('false', failed)]
}

function toList<T>(series: Series<T>): (readonly [Labels, T])[] {
  return Array.isArray(series) ? series : [[{}, series]]
}

/** Formats a bound like Go, because queries compare the label as text. */
function formatBound(bound: number | undefined): string {
  if (bound === undefined) return '+Inf'
  return bound < 1e6 ? String(bound) : bound.toExponential().replace(/\+(\d)$/, '+0$1')
}
