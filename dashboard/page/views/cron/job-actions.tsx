/** The buttons of a job. */

import { Action } from '../../components/action.js'
import type { Data } from '../../state/api.js'
import { go, linkTo } from '../../state/route.js'
import { toLocalInput } from '../../text/local-input.js'
import { PauseAction } from './pauses.js'

const HOUR_MS = 3_600_000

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
          <TimeInput label="After" name="from" ms={nowMs - HOUR_MS} />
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

/** Cancels one run or, without `run`, all that have started. */
export function CancelAction({ name, run }: { name: string; run?: string }) {
  return (
    <Action
      label={run ? 'Cancel run' : 'Cancel retries'}
      action="cancelRun"
      params={{ name, run }}
      question={`Cancel the run of '${name}'?`}
      command={{ words: ['cron', 'cancel'], names: [name] }}
      isDestructive
    >
      <p>Its signal aborts, and it is not retried. Later ticks run as usual.</p>
    </Action>
  )
}

function toUtc(localInput = ''): string {
  return new Date(localInput).toJSON() ?? ''
}

function TimeInput({ label, name, ms }: { label: string; name: string; ms: number }) {
  return (
    <label>
      {label}
      <input type="datetime-local" name={name} step={1} defaultValue={toLocalInput(ms)} required />
    </label>
  )
}
