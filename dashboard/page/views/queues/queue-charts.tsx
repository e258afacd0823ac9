/** Charts of a queue's depth, age and throughput. They start from the history, and go on live. */

import { useMemo } from 'preact/hooks'
import { computeThroughput } from '../../../../recipes/inspect/queue/throughput.js'
import { SPANS, SPANS_MS } from '../../../api/queues/spans.js'
import { Chart, type Sample } from '../../components/chart.js'
import { Muted, Name } from '../../components/inline.js'
import { Card, Empty } from '../../components/layout.js'
import type { Data } from '../../state/api.js'
import { type Result, useQuery } from '../../state/live-query.js'
import { go, linkWith, past, route } from '../../state/route.js'
import { useStatus } from '../../state/status.js'
import { formatClock, formatNumber, formatSpan } from '../../text/format.js'
import { findAgeMs } from './queue-state.js'

type History = Data<'queueHistory'>
type State = Omit<History['samples'][number], 'revision'>

/** A point without a state interrupts the lines. */
interface Point {
  readonly atMs: number
  readonly state?: State
}

const LIVE_POINTS_MAX = 1_000
/** Queries pause for at most a minute, so after this time the page has missed states. */
const GAP_MS = 75_000

/** The three cards, and the choice of their span. */
export function QueueCharts({ queue, nowMs }: { queue: Data<'queue'>; nowMs: number }) {
  const span = SPANS_MS.find((one) => String(one) === route.value.params['span'])
  const history = useQuery(
    'queueHistory',
    { path: queue.path, span },
    { isOnce: true, isComplete: ({ isComplete }) => isComplete },
  )
  const spanMs = span ?? history.data?.spanMs ?? SPANS_MS[0]!
  const points = addHistory(history.data, useLivePoints(queue, nowMs, spanMs)).filter(
    ({ atMs }) => atMs >= nowMs - spanMs && (!past.value || atMs <= nowMs),
  )
  const hasTimes = useStatus().history.earliestMs !== undefined
  if (!hasTimes && past.value)
    return (
      <Empty text="This server does not record the times of revisions, so only the present has charts." />
    )
  const plot = (toValues: (state: State, before: State | undefined) => Sample['values']) =>
    points.map(({ atMs, state }, i) => ({
      atMs,
      values: state ? toValues(state, points[i - 1]?.state) : [],
    }))
  return (
    <>
      <div class="row">
        <select
          aria-label="Span of the charts"
          value={spanMs}
          onChange={({ currentTarget }) => go(linkWith({ span: currentTarget.value }))}
        >
          {[...SPANS].map(([ms, label]) => (
            <option key={ms} value={ms}>
              Last {label}
            </option>
          ))}
        </select>
        <Muted>
          <Name text={describeHistory(history, hasTimes)} />
        </Muted>
      </div>
      <div class="columns narrow">
        <Card title="Depth">
          <Chart
            label="Depth"
            series={['Items', 'Dead letters']}
            colors={[0, 2]}
            hasDots={!hasTimes}
            samples={plot(({ depth, dead }) => [depth, dead])}
            isCount
          />
        </Card>
        <Card title="Age of the oldest item">
          <Chart
            label="Oldest item"
            series={['Age']}
            hasDots={!hasTimes}
            samples={plot((state) => [toSeconds(state)])}
            format={(seconds) => (seconds === 0 ? '0s' : formatSpan(seconds * 1_000))}
          />
        </Card>
        <Card title="Throughput per second">
          <Chart
            label="Throughput"
            series={['Done', 'Failed']}
            colors={[0, 2]}
            hasDots={!hasTimes}
            samples={plot(history.data?.isComplete === false ? toRatesSoFar : toRates)}
            format={(rate) => (rate < 1 ? `${Number(rate.toPrecision(2))}` : formatNumber(rate))}
            topMin={0}
          />
        </Card>
      </div>
    </>
  )
}

function describeHistory({ data, error, nowMs }: Result<History>, hasTimes: boolean): string {
  if (error) return error.message
  if (!data?.isComplete) return 'Reading the history…'
  const { samples, gapsMs, spanMs } = data
  if (samples.length < 2) return 'No earlier state can be read, so the charts start now.'
  if (!hasTimes) return 'Only the dots are known. Earlier ones are dated by the times in items.'
  if (gapsMs.length > 0) return 'The lines have gaps where the history is missing.'
  const { atMs } = samples[0]!
  return nowMs - atMs < 0.95 * spanMs ? `The kept history starts at ${formatClock(atMs)}.` : ''
}

/** Returns the states that the page has seen, oldest first. */
function useLivePoints(queue: Data<'queue'>, nowMs: number, spanMs: number): Point[] {
  const live = useMemo(
    () => ({ points: [] as Point[] }),
    [queue.path, past.value?.at, past.value?.rev],
  )
  const points = live.points.filter(({ atMs }) => atMs < nowMs).slice(-LIVE_POINTS_MAX)
  const [before, last] = [points.at(-2), points.at(-1)]
  if (live.points.at(-1)?.atMs === nowMs) return live.points
  if (last && nowMs - last.atMs > GAP_MS) points.push({ atMs: last.atMs + 1 })
  else if (before?.state && last!.atMs - before.atMs < spanMs / LIVE_POINTS_MAX) points.pop()
  live.points = [...points, { atMs: nowMs, state: { ...queue, atMs: nowMs } }]
  return live.points
}

/** The history replaces the live points up to its end. */
function addHistory(history: History | undefined, live: readonly Point[]): readonly Point[] {
  if (history === undefined || history.samples.length < 2) return live
  const { samples, gapsMs } = history
  return [
    ...live.filter(({ atMs }) => atMs < samples[0]!.atMs || atMs > samples.at(-1)!.atMs),
    ...samples.map((state) => ({ atMs: state.atMs, state })),
    ...gapsMs.map((atMs) => ({ atMs })),
  ].sort((a, b) => a.atMs - b.atMs)
}

function toRates(after: State, before: State | undefined) {
  const rates = before && computeThroughput(before, after)
  return [rates?.ackedPerSecond, rates?.failedPerSecond]
}

/** An incomplete history lacks the work of consumers that have left, so 0 says nothing. */
function toRatesSoFar(after: State, before: State | undefined) {
  return toRates(after, before).map((rate) => rate || undefined)
}

function toSeconds(state: State): number | undefined {
  const ageMs = findAgeMs(state, state.atMs)
  return ageMs && ageMs / 1_000
}
