/** The rows of a job's history: runs, and ticks that did not run. The dashboard's page uses this too. */

import type { DroppedRow } from './dropped-ticks.js'
import type { RunOutcome, RunRecord } from './records.js'

type Row = Pick<RunRecord, 'run' | 'lane' | 'outcome'> | DroppedRow

/** The outcomes that neither a user nor the job's own policy asked for. */
export const FAILURES: readonly RunOutcome[] = ['failure', 'timeout', 'aborted', 'lost']

/** Whether a row has failed, or was missed or skipped, so that `conclave cron rerun` takes it. */
export function isRepairable(row: Row): boolean {
  return 'fromMs' in row ? row.cause !== 'cancelled' : FAILURES.includes(row.outcome)
}

/** Returns the name by which `conclave cron rerun` takes a row. */
export function toRowId(row: Pick<RunRecord, 'run' | 'lane'> | DroppedRow): string {
  const name = 'fromMs' in row ? `${row.fromMs}-${row.cause}` : row.run
  return row.lane ? `${name}@${row.lane}` : name
}

/** The name of a repair's run ends with this word and its origin. Every release keeps a name. */
export const REPAIR = '-repair'

/** Whether `conclave cron rerun` has requested a run. */
export function isRepair({ cause, run }: Pick<RunRecord, 'cause' | 'run'>): boolean {
  return cause === 'backfill' && run.includes(REPAIR)
}

/** Whether a run's name is that of a repair, or of a run that follows one with `after`. */
export function isNamedAsRepair(run: string): boolean {
  return /^\d+-[\da-f]{8,}-repair/.test(run)
}

/**
 * Returns what tells a row and its repairs from other rows of the same time: nothing for a tick, and
 * otherwise the end of the first run's name.
 */
export function findOrigin(row: Pick<RunRecord, 'cause' | 'run' | 'data'> | DroppedRow): string {
  if ('fromMs' in row) return ''
  if (isRepair(row)) return row.run.slice(row.run.indexOf(REPAIR) + REPAIR.length)
  const isTick = row.cause === 'tick' || (row.cause === 'backfill' && row.data === undefined)
  return isTick ? '' : row.run.replace(/^\d+/, '')
}
