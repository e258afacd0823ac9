/** A run with its failure and its log. It has an address of its own. */

import { isRepair } from '../../../../recipes/cron/store/rows.js'
import { Details, FailureReport, Section } from '../../components/failure.js'
import { Badge, Muted, Name } from '../../components/inline.js'
import { Facts, Loaded } from '../../components/layout.js'
import { useQuery } from '../../state/live-query.js'
import { go, linkWith, route } from '../../state/route.js'
import { formatSpan, formatTime } from '../../text/format.js'
import { Outcome } from './job-state.js'

interface RunProps {
  name: string
  timeZone: string
}

/** Returns the link that opens a run on the page of its job. */
export function linkToRun({ run, lane }: { run: string; lane: string }): string {
  return linkWith({ run, lane: lane || undefined })
}

/** The dialog of the run that the address names, if any. */
export function RunDetails(props: RunProps) {
  const { run, lane } = route.value.params
  if (run === undefined) return null
  const close = () => go(linkWith({ run: undefined, lane: undefined }), true)
  return (
    <Details title={`Run of ${props.name}`} onClose={close}>
      <Run {...props} run={run} lane={lane} />
    </Details>
  )
}

function Run({ timeZone, ...id }: RunProps & { run: string; lane: string | undefined }) {
  return (
    <Loaded result={useQuery('run', id)}>
      {({ failure, error, log, isRunning, ...run }, nowMs) => (
        <>
          <p>
            {isRunning ? <Badge tone="info">running</Badge> : <Outcome {...run} />} Scheduled for{' '}
            {formatTime(run.scheduledMs, timeZone)} (
            <Name text={timeZone} />)
          </p>
          <Facts
            facts={{
              Instance: <Name text={run.node} />,
              Took: formatSpan((isRunning ? nowMs : run.endedMs) - run.startedMs),
              'Started by': isRepair(run) ? 'repair' : run.cause,
              Attempt: run.attempt,
              'Fencing token': run.fencingToken || 'unknown',
            }}
          />
          {error && <FailureReport failure={failure ?? { message: error }} />}
          {log ? (
            <Section title="Log" text={log} />
          ) : (
            <Muted>
              {isRunning ? 'The log shows when the attempt has ended.' : 'The run logged nothing.'}
            </Muted>
          )}
        </>
      )}
    </Loaded>
  )
}
