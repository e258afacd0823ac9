/** The runs of a job, as a timeline by instance and as a table. */

import type { ComponentChildren } from 'preact'
import { DROP_CAUSES } from '../../../../recipes/cron/store/dropped-ticks.js'
import { isNamedAsRepair, isRepair, isRepairable } from '../../../../recipes/cron/store/rows.js'
import { mergeHistory } from '../../../../recipes/inspect/wording.js'
import { Badge, Muted, Name, When } from '../../components/inline.js'
import { Card, Empty, Loaded } from '../../components/layout.js'
import { Pager, Table } from '../../components/table.js'
import { type Bar, Timeline } from '../../components/timeline.js'
import type { Data } from '../../state/api.js'
import { useQuery } from '../../state/live-query.js'
import { route } from '../../state/route.js'
import { abbreviate, formatClock, formatSpan, formatTime } from '../../text/format.js'
import { CancelAction, RerunAction } from './job-actions.js'
import { Dropped, Outcome, toTone } from './job-state.js'
import { linkToRun } from './run-details.js'

type Active = Data<'job'>['running'][number]
type Run = Data<'runs'>['items'][number] | Active

type Row = Run | Data<'runs'>['dropped'][number]

const DAY_MS = 86_400_000

/** The card. Active runs come first on its first page. */
export function Runs({ name, running }: { name: string; running: readonly Active[] }) {
  const { after } = route.value.params
  const result = useQuery('runs', { name, after })
  return (
    <Card title="Runs" aside={<Muted>Your time zone</Muted>}>
      <Loaded result={result}>
        {(page, nowMs) => {
          // The two lists are read at different moments.
          const isActive = (run: Run) => !page.items.some((one) => toKey(one) === toKey(run))
          const runs = [...(after ? [] : running.filter(isActive)), ...page.items]
          return (
            <>
              <RunTimeline runs={runs} nowMs={after ? 0 : nowMs} />
              <RunTable name={name} rows={mergeHistory(runs, page.dropped)} nowMs={nowMs} />
              <Pager page={page} />
            </>
          )
        }}
      </Loaded>
    </Card>
  )
}

function RunTable({ name, rows, nowMs }: { name: string; rows: Row[]; nowMs: number }) {
  const ofRun = (cell: (run: Run) => ComponentChildren) => (row: Row) =>
    'fromMs' in row ? null : cell(row)
  return (
    <Table
      rows={rows}
      toKey={(row) => ('fromMs' in row ? `${rows.indexOf(row)}/${row.cause}` : toKey(row))}
      empty={<Empty text="The history has no run." />}
      columns={{
        Scheduled: (row) => {
          const time = <time>{formatTime('fromMs' in row ? row.fromMs : row.scheduledMs)}</time>
          return 'fromMs' in row ? time : <a href={linkToRun(row)}>{time}</a>
        },
        Outcome: (row) => (
          <>
            {'fromMs' in row ? <Dropped {...row} /> : <RunBadges run={row} />}{' '}
            {row.lane && (
              <Badge>
                part <Name text={row.lane} />
              </Badge>
            )}{' '}
            {'isRepaired' in row && <Badge tone="good">repaired</Badge>}
          </>
        ),
        Instance: ofRun(({ node }) => <Name text={node} />),
        Started: ofRun(({ startedMs }) => <When ms={startedMs} />),
        Took: ofRun(
          (run) =>
            run.fencingToken > 0 &&
            formatSpan(('endedMs' in run ? run.endedMs : nowMs) - run.startedMs),
        ),
        Error: (row) =>
          'fromMs' in row ? (
            <Muted>
              {row.count > 1 && `up to ${formatTime(row.toMs)}: `}
              {DROP_CAUSES[row.cause].reason}
            </Muted>
          ) : (
            'error' in row && <Name text={abbreviate(row.error ?? '')} />
          ),
        _Actions: (row) =>
          'outcome' in row || 'fromMs' in row
            ? isRepairable(row) && !row.isRepaired && <RerunAction name={name} row={row} />
            : !row.isCancelled && <CancelAction name={name} run={row.run} action="cancelRun" />,
      }}
    />
  )
}

function RunBadges({ run }: { run: Run }) {
  const active = 'isCancelled' in run ? 'being cancelled' : 'running'
  return (
    <>
      {'outcome' in run ? <Outcome {...run} /> : <Badge tone="info">{active}</Badge>}{' '}
      {'cause' in run && run.cause !== 'tick' && (
        <Badge>{isRepair(run) ? 'repair' : run.cause}</Badge>
      )}
      {!('cause' in run) && isNamedAsRepair(run.run) && <Badge>repair</Badge>}{' '}
      {run.attempt > 1 && <Badge>attempt {run.attempt}</Badge>}
    </>
  )
}

/** @param nowMs 0 on a later page, which ends with its last run. */
function RunTimeline({ runs, nowMs }: { runs: readonly Run[]; nowMs: number }) {
  const bars = runs.map(
    (run): Bar => ({
      lane: run.node,
      from: run.startedMs,
      to: 'endedMs' in run ? run.endedMs : Math.max(nowMs, run.startedMs),
      tone: 'outcome' in run ? toTone(run.outcome) : 'info',
      title: `${formatTime(run.startedMs)}: ${'outcome' in run ? run.outcome : 'running'}`,
      href: linkToRun(run),
    }),
  )
  const toMs = Math.max(nowMs, ...bars.map(({ to }) => to))
  const isLong = bars.some(({ from }) => toMs - from > DAY_MS / 2)
  return <Timeline bars={bars} to={toMs} formatTick={isLong ? formatTime : formatClock} />
}

function toKey({ run, lane }: Run): string {
  return `${run}/${lane}`
}
