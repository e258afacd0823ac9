/** Options for a run that this node executes. */

import type { Session } from '../../session/session.js'
import type { JobRecord } from '../store/job.js'
import type { OpenRunRecord } from '../store/records.js'
import type { JobHandler } from './run-context.js'

/** Everything that is needed to execute a run. */
export interface RunOptions {
  readonly session: Session
  readonly job: JobRecord
  readonly open: OpenRunRecord
  readonly fencingToken: number
  readonly handler: JobHandler
  /** Receives the error if the end of the run could not be recorded. Recording is then retried. */
  readonly onError: (error: unknown) => void
}
