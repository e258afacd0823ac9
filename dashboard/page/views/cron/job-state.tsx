/** The state of a job and the outcome of a run, as badges. */

import { useContext } from 'preact/hooks'
import { DROP_CAUSES, type DroppedTicks } from '../../../../recipes/cron/store/dropped-ticks.js'
import type { RunOutcome } from '../../../../recipes/cron/store/records.js'
import { Badge, Muted, NowContext, type Tone } from '../../components/inline.js'
import type { Data } from '../../state/api.js'
import { formatNumber, formatSpan } from '../../text/format.js'

/** The part of a `JobSummary` that its state follows from. */
interface StatedJob extends Pick<Partial<Data<'job'>>, 'dropped' | 'aheadUntilMs' | 'retrying'> {
  readonly paused?: object | undefined
  readonly overdueMs?: number | undefined
  readonly nodes: readonly string[]
  readonly running: readonly object[]
  readonly waiting: number
}

/** Every state that applies to a job, or else `idle`. It must be inside `Loaded`. */
export function JobState({ job }: { job: StatedJob }) {
  const { paused, overdueMs, nodes, running, waiting, dropped, aheadUntilMs, retrying } = job
  const nowMs = useContext(NowContext)
  const badges = [
    paused && <Badge tone="warn">paused</Badge>,
    overdueMs !== undefined && <Badge tone="bad">late by {formatSpan(nowMs - overdueMs)}</Badge>,
    running.length > 0 && <Badge tone="info">running</Badge>,
    waiting > 0 && <Badge>{formatNumber(waiting)} waiting</Badge>,
    retrying && <Badge tone="bad">retrying</Badge>,
    aheadUntilMs && (
      <Badge tone="bad">a clock was ahead by {formatSpan(aheadUntilMs - nowMs)}</Badge>
    ),
    dropped && <Dropped {...dropped} />,
    nodes.length === 0 && <Badge tone="warn">declared by no running instance</Badge>,
  ]
  return <span class="row">{badges.some(Boolean) ? badges : <Muted>idle</Muted>}</span>
}

/** Returns the color of an outcome. A run that was replaced or stopped has not failed. */
export function toTone(outcome: RunOutcome): Tone {
  if (outcome === 'success') return 'good'
  return ['failure', 'timeout', 'lost'].includes(outcome) ? 'bad' : 'warn'
}

/** How a run ended. */
export function Outcome({ outcome }: { outcome: RunOutcome }) {
  return <Badge tone={toTone(outcome)}>{outcome}</Badge>
}

/** A series of ticks that did not run. */
export function Dropped({ cause, count }: DroppedTicks) {
  return (
    <Badge tone="warn">
      {formatNumber(count)} {DROP_CAUSES[cause].outcome}
    </Badge>
  )
}
