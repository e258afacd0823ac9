/** One job: its schedule, its next runs, its last failure, and its history. */

import { Abridged } from '../../components/abridged.js'
import { Muted, Name, NameLink, When } from '../../components/inline.js'
import { Callout, Card, Empty, Facts, Loaded, View } from '../../components/layout.js'
import type { Data } from '../../state/api.js'
import { useQuery } from '../../state/live-query.js'
import { formatNumber, formatTime } from '../../text/format.js'
import { CancelAction, JobActions, RerunAction } from './job-actions.js'
import { JobState, Outcome } from './job-state.js'
import { PauseAction, PauseNotice } from './pauses.js'
import { linkToRun, RunDetails } from './run-details.js'
import { Runs } from './runs.js'
import { Schedule } from './schedule.js'
import './cron.css'
import { DROP_CAUSES } from '../../../../recipes/cron/store/dropped-ticks.js'
import { isRepairable } from '../../../../recipes/cron/store/rows.js'
import { countOf, describeDropped } from '../../../../recipes/inspect/wording.js'

type Job = Data<'job'>

const NODES_MAX = 20

/** The view. */
export function JobView({ name }: { name: string }) {
  const result = useQuery('job', { name })
  const { data, nowMs } = result
  return (
    <View
      title={data?.name ?? name}
      parent={{ view: 'cron', title: 'Cron' }}
      actions={data && <JobActions job={data} nowMs={nowMs} />}
      command={{ words: ['cron', 'history'], names: [name] }}
    >
      <Loaded result={result}>
        {(job) => (
          <>
            <Notices job={job} />
            <JobFacts job={job} />
            <div class="columns">
              <ScheduleCard job={job} />
              <NextRuns job={job} />
            </div>
            <Runs name={name} running={job.running} />
            <RunDetails name={name} timeZone={job.timeZone} />
          </>
        )}
      </Loaded>
    </View>
  )
}

function Notices({ job }: { job: Job }) {
  const { paused, isJobPaused, group, groupPause, last, dropped, retrying, backfilling } = job
  return (
    <>
      {isJobPaused && paused && <PauseNotice subject="The job" pause={paused} />}
      {groupPause && (
        <PauseNotice subject={`The group '${group}'`} pause={groupPause}>
          <PauseAction name={group} isPaused isGroup />
        </PauseNotice>
      )}
      {dropped?.cause === 'late' && (
        <Callout tone="warn">
          <div class="row">
            <p>
              {describeDropped(dropped, formatTime)} {DROP_CAUSES.late.remedy}
            </p>
            <RerunAction name={job.name} row={dropped} />
          </div>
        </Callout>
      )}
      {retrying && (
        <Callout tone="bad">
          <div class="row">
            <p>
              A run is being retried: <Name text={retrying.error} /> ·{' '}
              <a href={linkToRun(retrying)}>Stack and log</a>
            </p>
            <CancelAction name={job.name} action="cancelRetries" />
          </div>
        </Callout>
      )}
      {backfilling && (
        <Callout tone="warn">
          <div class="row">
            <p>A backfill has {countOf(backfilling, 'waiting run')}.</p>
            <CancelAction name={job.name} action="stopBackfills" />
          </div>
        </Callout>
      )}
      {last && isRepairable(last) && (
        <Callout tone="bad">
          <div class="row">
            <p>
              The last run failed: <Name text={last.error ?? last.outcome} /> ·{' '}
              <a href={linkToRun(last)}>Stack and log</a>
            </p>
            <RerunAction name={job.name} row={last} />
          </div>
        </Callout>
      )}
    </>
  )
}

/** The state changes often. In the heading, it would move the buttons. */
function JobFacts({ job }: { job: Job }) {
  const { nextMs, last, skipped, missed } = job
  return (
    <Facts
      facts={{
        State: <JobState job={job} />,
        'Next run': nextMs ? <When ms={nextMs} /> : 'none',
        'Last run': last ? (
          <span class="row">
            <When ms={last.endedMs} /> <Outcome {...last} />
          </span>
        ) : (
          'none'
        ),
        Skipped: formatNumber(skipped),
        Missed: formatNumber(missed),
      }}
    />
  )
}

function ScheduleCard({ job }: { job: Job }) {
  const { group, nodes } = job
  return (
    <Card title="Schedule">
      <dl class="padded job-settings">
        <dt>Runs</dt>
        <dd>
          <Schedule job={job} />
        </dd>
        <dt>Group</dt>
        <dd>
          <NameLink text={group} view="cron" params={{ group }} />
        </dd>
        <dt>Instances</dt>
        <dd class="row">
          {nodes.length === 0 && 'none'}
          <Abridged
            shownMax={NODES_MAX}
            items={nodes.map((node, i) => (
              <Name key={i} text={i + 1 < nodes.length ? `${node},` : node} />
            ))}
          />
        </dd>
      </dl>
    </Card>
  )
}

function NextRuns({ job: { upcomingMs, timeZone, paused } }: { job: Job }) {
  return (
    <Card
      title="Next runs"
      aside={
        <Muted>
          <Name text={timeZone} />
        </Muted>
      }
    >
      {upcomingMs.length === 0 ? (
        <Empty text={paused ? 'No run is scheduled during the pause.' : 'No run is scheduled.'} />
      ) : (
        <ol class="padded next-runs">
          {upcomingMs.map((ms) => (
            <li key={ms}>
              {formatTime(ms, timeZone, 'full')}
              <Muted>
                <When ms={ms} />
              </Muted>
            </li>
          ))}
        </ol>
      )}
    </Card>
  )
}
