/** The rows of a job's history: runs, and ticks that did not run. The dashboard's page uses this too. */

import { DROP_CAUSES, type DroppedRow } from './dropped-ticks.js'
import type { RunOutcome, RunRecord } from './records.js'

type Row = Pick<RunRecord, 'run' | 'lane' | 'outcome'> | DroppedRow

/** The outcomes that neither a user nor the job's own policy asked for. */
export const FAILURES: readonly RunOutcome[] = ['failure', 'timeout', 'aborted', 'lost']

/** Whether a row has failed or was missed, so that `conclave cron rerun` takes it. */
export function isRepairable(row: Row): boolean {
  return 'fromMs' in row
    ? DROP_CAUSES[row.cause].outcome === 'missed'
    : FAILURES.includes(row.outcome)
}

/** Returns the name by which `conclave cron rerun` takes a row. */
export function toRowId(row: Pick<RunRecord, 'run' | 'lane'> | DroppedRow): string {
  const name = 'fromMs' in row ? `${row.fromMs}-${row.cause}` : row.run
  return row.lane ? `${name}@${row.lane}` : name
}
