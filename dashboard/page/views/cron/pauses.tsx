/** Pauses of jobs and groups: their buttons, and who paused and why. */

import type { ComponentChildren } from 'preact'
import type { PauseRecord } from '../../../../recipes/cron/store/records.js'
import { Action } from '../../components/action.js'
import { Name, When } from '../../components/inline.js'
import { Callout } from '../../components/layout.js'

interface PauseActionProps {
  name: string
  isPaused: boolean
  isGroup?: boolean
}

/** Resumes a paused job or group, and otherwise pauses it with a note. */
export function PauseAction({ name, isPaused, isGroup = false }: PauseActionProps) {
  const suffix = isGroup ? ' group' : ''
  if (isPaused) {
    const action = isGroup ? 'resumeCronGroup' : 'resumeJob'
    return <Action label={`Resume${suffix}`} action={action} params={{ name }} />
  }
  return (
    <Action
      label={`Pause${suffix}`}
      action={isGroup ? 'pauseCronGroup' : 'pauseJob'}
      params={{ name }}
      question={`Pause ${isGroup ? 'all jobs of' : 'the job'} '${name}'?`}
      command={({ note }) => ({
        words: [
          'cron',
          'pause',
          ...(isGroup ? ['--group'] : []),
          ...(note ? [`--note=${note}`] : []),
        ],
        names: [name],
      })}
    >
      <p>Active runs finish. Runs that are due during the pause are not made up for.</p>
      <label>
        Note
        <input name="note" maxLength={500} placeholder="Why, and until when" />
      </label>
    </Action>
  )
}

interface PauseNoticeProps {
  /** Such as `The job`. */
  subject: string
  pause: PauseRecord
  children?: ComponentChildren
}

/** Says who paused something, when and why. */
export function PauseNotice({ subject, pause: { atMs, by, note }, children }: PauseNoticeProps) {
  return (
    <Callout tone="warn">
      <div class="row">
        <p>
          <Name text={subject} /> was paused <When ms={atMs} />
          <Name text={`${by && ` by ${by}`}${note ? `: ${note}` : '.'}`} />
        </p>
        {children}
      </div>
    </Callout>
  )
}
