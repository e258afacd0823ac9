/** Charts of requests and revisions per second, from the counters that the open page has read. */

import { useMemo } from 'preact/hooks'
import { Chart, type Sample } from '../../components/chart.js'
import { Muted, Name } from '../../components/inline.js'
import { Card } from '../../components/layout.js'
import type { Data } from '../../state/api.js'

interface Reading {
  readonly cluster: Data<'cluster'>
  readonly nowMs: number
}

const KINDS = { Reads: 'range', Puts: 'put', Deletes: 'delete', Transactions: 'txn' } as const
const WINDOW_MS = 10 * 60_000
/** A shorter interval, as after an action, would give a noisy rate. */
const INTERVAL_MS_MIN = 1_000

/** Outlives the view, so that the charts are still there after a visit to another one. */
let readings: readonly Reading[] = []

/** The charts. */
export function Rates({ cluster, nowMs }: Reading) {
  const [requests, revisions] = useMemo(() => {
    readings = readings.filter((one) => one.nowMs > nowMs - WINDOW_MS && one.nowMs <= nowMs)
    if (nowMs - (readings.at(-1)?.nowMs ?? 0) >= INTERVAL_MS_MIN)
      readings = [...readings, { cluster, nowMs }]
    return [toSamples(countRequests), toSamples(countRevisions)]
  }, [cluster])
  const problems = cluster.members.flatMap(({ metricsProblem }) => metricsProblem ?? [])
  const hasMetrics = cluster.members.some(({ metrics }) => 'etcd_mvcc_put_total' in metrics)
  return (
    <div class="columns">
      <Card
        title="Requests per second"
        aside={hasMetrics && <Muted>while this page is open</Muted>}
      >
        {hasMetrics && (
          <Chart label="Requests per second" series={Object.keys(KINDS)} samples={requests} />
        )}
        {(problems.length > 0 || !hasMetrics) && (
          <p class="padded muted">
            Requests and memory come from the metrics of the members, which are{' '}
            {hasMetrics && 'partly '}out of reach. <Name text={problems[0] ?? ''} />
          </p>
        )}
      </Card>
      <Card title="Revisions per second">
        <Chart label="Revisions per second" series={['Revisions']} samples={revisions} />
      </Card>
    </div>
  )
}

type Count = (before: Reading['cluster'], after: Reading['cluster']) => (number | undefined)[]

function toSamples(count: Count): Sample[] {
  return readings.slice(1).map(({ cluster, nowMs }, i) => {
    const before = readings[i]!
    const seconds = (nowMs - before.nowMs) / 1_000
    return {
      atMs: nowMs,
      values: count(before.cluster, cluster).map((one) => one && one / seconds),
    }
  })
}

const countRevisions: Count = ({ revision: before }, { revision: after }) => [
  before > 0 && after >= before ? after - before : undefined,
]

/** One member serves a read, but every member applies a write. A restart resets the counters. */
const countRequests: Count = (before, after) =>
  Object.values(KINDS).map((kind) => {
    const name = `etcd_mvcc_${kind}_total` as const
    const counts = after.members
      .map(({ id, metrics }) => {
        const earlier = before.members.find((one) => one.id === id)?.metrics[name]
        return (metrics[name] ?? Number.NaN) - (earlier ?? Number.NaN)
      })
      .filter((count) => count >= 0)
    if (counts.length === 0) return undefined
    return kind === 'range' ? counts.reduce((sum, count) => sum + count) : Math.max(...counts)
  })
