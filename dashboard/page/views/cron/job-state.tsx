/** The state of a job and the outcome of a run, as badges. */

import { useContext } from 'preact/hooks'
import type { RunOutcome } from '../../../../recipes/cron/store/records.js'
import { Badge, Muted, NowContext, type Tone } from '../../components/inline.js'
import { formatNumber, formatSpan } from '../../text/format.js'

/** The part of a `JobSummary` that its state follows from. */
interface StatedJob {
  readonly paused?: object | undefined
  readonly overdueMs?: number | undefined
  readonly nodes: readonly string[]
  readonly running: readonly object[]
  readonly waiting: number
}

/** Every state that applies to a job, or else `idle`. It must be inside `Loaded`. */
export function JobState({ job }: { job: StatedJob }) {
  const { paused, overdueMs, nodes, running, waiting } = job
  const nowMs = useContext(NowContext)
  const badges = [
    paused && <Badge tone="warn">paused</Badge>,
    overdueMs !== undefined && <Badge tone="bad">late by {formatSpan(nowMs - overdueMs)}</Badge>,
    running.length > 0 && <Badge tone="info">running</Badge>,
    waiting > 0 && <Badge>{formatNumber(waiting)} waiting</Badge>,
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
