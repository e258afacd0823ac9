/** The buttons of a job. */

import { toRowId } from '../../../../recipes/cron/store/rows.js'
import { Action } from '../../components/action.js'
import type { Data } from '../../state/api.js'
import { go, linkTo } from '../../state/route.js'
import { formatNumber, formatTime } from '../../text/format.js'
import { toLocalInput } from '../../text/local-input.js'
import { PauseAction } from './pauses.js'

/** Trigger, pause or resume, backfill and remove. */
export function JobActions({ job, nowMs }: { job: Data<'job'>; nowMs: number }) {
  const { name, nodeCount } = job
  const toCommand = (...words: string[]) => ({ words: ['cron', ...words], names: [name] })
  const idle = nodeCount === 0 && <p>No running instance declares the job, so runs wait for one.</p>
  return (
    <>
      <Action
        label="Trigger"
        action="triggerJob"
        params={{ name }}
        question={`Run '${name}' now?`}
        command={({ data }) => toCommand('trigger', ...(data?.trim() ? ['--data', data] : []))}
      >
        <p>It runs even if it is paused. If a run is active, the job's overlap policy applies.</p>
        {idle}
        <label>
          Data as JSON, instead of the job's own (optional)
          <textarea name="data" rows={4} spellcheck={false} />
        </label>
      </Action>
      <PauseAction name={name} isPaused={job.isJobPaused} />
      {job.schedule !== undefined && (
        <Action
          label="Backfill"
          action="backfillJob"
          params={{ name }}
          question={`Run '${name}' for a past period?`}
          toParams={({ from, to }) => ({ fromMs: Date.parse(from!), toMs: Date.parse(to!) })}
          command={({ from, to }) =>
            toCommand('backfill', `--from=${toUtc(from)}`, `--to=${toUtc(to)}`)
          }
        >
          <p>
            The job runs once for each scheduled time in the period, one run after another, even if
            it has run for that time. The limit is 1,000 runs. Times are in your time zone.
          </p>
          {idle}
          <TimeInput label="After" name="from" />
          <TimeInput label="Up to" name="to" ms={nowMs} />
        </Action>
      )}
      <Action
        label="Remove"
        action="removeJob"
        params={{ name }}
        question={`Delete the job '${name}' and its history?`}
        command={toCommand('rm')}
        onDone={() => go(linkTo('cron'))}
        isDestructive
      >
        {nodeCount > 0 && (
          <p>A running instance has its handler, and may declare it again. To stop it, pause it.</p>
        )}
      </Action>
    </>
  )
}

type Row = Data<'runs'>['items' | 'dropped'][number]

/** Repairs a row of the history. */
export function RerunAction({ name, row }: { name: string; row: Row }) {
  const id = toRowId(row)
  const first = formatTime('fromMs' in row ? row.fromMs : row.scheduledMs)
  const times =
    'fromMs' in row && row.count > 1
      ? `the ${formatNumber(row.count)} ticks from ${first} to ${formatTime(row.toMs)}`
      : first
  return (
    <Action
      label="Run again"
      action="rerunJob"
      params={{ name, id }}
      question={`Run ${row.lane ? `the part '${row.lane}' of ` : ''}'${name}' for ${times}?`}
      command={{ words: ['cron', 'rerun'], names: [name, id] }}
    >
      <p>
        The handler gets the original scheduled time, and the data of a trigger. A time that has
        succeeded, waits or is running is left out.
      </p>
    </Action>
  )
}

const CANCELS = {
  cancelRun: ['Cancel run', 'the run', 'If it belongs to a backfill, that stops too.'],
  cancelRetries: ['Cancel retries', 'the retries', 'Other runs go on.'],
  stopBackfills: ['Stop backfill', 'the backfills and repairs', 'Other runs go on.'],
} as const

/** Cancels only what its label names. `conclave cron cancel` would stop all runs of the job. */
export function CancelAction(props: { name: string; run?: string; action: keyof typeof CANCELS }) {
  const { name, run, action } = props
  const [label, what, note] = CANCELS[action]
  return (
    <Action
      label={label}
      action={action}
      params={{ name, run }}
      question={`Cancel ${what} of '${name}'?`}
      isDestructive
    >
      <p>The signal of an active run aborts, and it is not retried. {note}</p>
    </Action>
  )
}

function toUtc(localInput = ''): string {
  return new Date(localInput).toJSON() ?? ''
}

function TimeInput({ label, name, ms }: { label: string; name: string; ms?: number }) {
  return (
    <label>
      {label}
      <input
        type="datetime-local"
        name={name}
        step={1}
        defaultValue={ms === undefined ? '' : toLocalInput(ms)}
        required
      />
    </label>
  )
}
