/** Charts of a queue's depth, age and throughput. They start from the history, and go on live. */

import { useMemo } from 'preact/hooks'
import { computeThroughput } from '../../../../recipes/inspect/queue/throughput.js'
import { Chart } from '../../components/chart.js'
import { Card, Empty } from '../../components/layout.js'
import type { Data } from '../../state/api.js'
import { useQuery } from '../../state/live-query.js'
import { past } from '../../state/route.js'
import { useStatus } from '../../state/status.js'
import { formatSpan } from '../../text/format.js'
import { findAgeMs } from './queue-state.js'

type State = Data<'queueSamples'>[number]

const SHOWN_MS = 15 * 60_000

/** The three cards. */
export function QueueCharts({ queue, nowMs }: { queue: Data<'queue'>; nowMs: number }) {
  const states = useStates(queue, nowMs)
  if (useStatus().history.earliestMs === undefined && past.value)
    return (
      <Empty text="This server does not record the times of revisions, so only the present has charts." />
    )
  return (
    <div class="columns narrow">
      <Card title="Depth">
        <Chart
          label="Depth"
          series={['Items', 'Dead letters']}
          colors={[0, 2]}
          samples={states.map(({ atMs, depth, dead }) => ({ atMs, values: [depth, dead] }))}
        />
      </Card>
      <Card title="Age of the oldest item">
        <Chart
          label="Oldest item"
          series={['Age']}
          samples={states.map((one) => ({ atMs: one.atMs, values: [toSeconds(one)] }))}
          format={(seconds) => (seconds === 0 ? '0s' : formatSpan(seconds * 1_000))}
        />
      </Card>
      <Card title="Throughput per second">
        <Chart
          label="Throughput"
          series={['Done', 'Failed']}
          colors={[0, 2]}
          samples={states.map((one, i) => ({
            atMs: one.atMs,
            values: toRates(states[i - 1], one),
          }))}
        />
      </Card>
    </div>
  )
}

function toRates(before: State | undefined, after: State) {
  const rates = before && computeThroughput(before, after)
  return [rates?.ackedPerSecond, rates?.failedPerSecond]
}

/** Returns the states of the last 15 minutes, oldest first. */
function useStates(queue: Data<'queue'>, nowMs: number): State[] {
  const { data: earlier = [] } = useQuery('queueSamples', { path: queue.path }, { isOnce: true })
  const isShown = ({ atMs }: State) => atMs > nowMs - SHOWN_MS && atMs < nowMs
  const live = useMemo(() => ({ states: [] as State[] }), [past.value?.at, past.value?.rev])
  live.states = [...live.states.filter(isShown), { ...queue, atMs: nowMs }]
  return [...earlier.filter(isShown), ...live.states].sort((a, b) => a.atMs - b.atMs)
}

function toSeconds(state: State): number | undefined {
  const ageMs = findAgeMs(state, state.atMs)
  return ageMs && ageMs / 1_000
}
