/** When a job runs. */

import { Muted, Name } from '../../components/inline.js'
import type { Data } from '../../state/api.js'
import { formatTime } from '../../text/format.js'

/** The schedule in words, if there are any, above its expression and zone. */
export function Schedule({ job }: { job: Data<'jobs'>['items'][number] }) {
  const { schedule, words, timeZone, runAtMs, after } = job
  const once = runAtMs !== undefined && `Once, at ${formatTime(runAtMs, timeZone)} (${timeZone})`
  const chained = after && `After each ${after.on ?? 'success'} of ${after.job}`
  const lines = [words, once, chained].filter((line) => typeof line === 'string')
  if (lines.length === 0 && schedule === undefined) lines.push('Only when triggered')
  return (
    <>
      {lines.map((line) => (
        <p key={line}>
          <Name text={line} />
        </p>
      ))}
      {schedule !== undefined && (
        <Muted>
          <code>
            <Name text={schedule} /> · <Name text={timeZone} />
          </code>
        </Muted>
      )}
    </>
  )
}
