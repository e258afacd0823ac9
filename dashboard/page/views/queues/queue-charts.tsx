/** Charts of a queue's depth and age. They start from the cluster's history, and go on live. */

import { useMemo } from 'preact/hooks'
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

/** The two cards. */
export function QueueCharts({ queue, nowMs }: { queue: Data<'queue'>; nowMs: number }) {
  const states = useStates(queue, nowMs)
  const hasTimes = useStatus().history.earliestMs !== undefined
  const lack = 'This server does not record the times of revisions'
  return (
    <div class="columns">
      <Card title="Depth">
        {hasTimes || !past.value ? (
          <Chart
            label="Depth"
            series={['Items', 'Dead letters']}
            colors={[0, 2]}
            samples={states.map(({ atMs, depth, dead }) => ({ atMs, values: [depth, dead] }))}
          />
        ) : (
          <Empty text={`${lack}, so only the present has a chart.`} />
        )}
      </Card>
      <Card title="Age of the oldest item">
        {hasTimes ? (
          <Chart
            label="Oldest item"
            series={['Age']}
            samples={states.map((one) => ({ atMs: one.atMs, values: [toSeconds(one)] }))}
            format={(seconds) => (seconds === 0 ? '0s' : formatSpan(seconds * 1_000))}
          />
        ) : (
          <Empty text={`${lack}, so the age is unknown.`} />
        )}
      </Card>
    </div>
  )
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
