/**
 * Commits a step, such as the start of a run, as one transaction. A step belongs to a lane: a job
 * has one lane, or several if each tick runs on several nodes.
 *
 * Each lane has a counter, which records its last handled tick. Invariants:
 *
 * 1. A tick is claimed at most once. Every step changes the counter, and requires that it has not
 *    changed since the node decided on the step.
 * 2. A step follows the current job: it also requires that the job and its pauses are unchanged.
 * 3. Every started run has a marker, a key on its node's lease, from the same transaction. The
 *    marker's create revision is the run's fencing token. Only steps create markers, so an
 *    unchanged counter proves that no other run has started in the lane.
 * 4. A retry after a lost response commits nothing twice. If the first attempt was applied, the
 *    conditions fail, and the marker or counter that the retry reads has this step's nonce.
 */

import { type Compare, compare, type Op, op } from '../../../client/index.js'
import { randomId, sleep } from '../../../client/internal.js'
import { nestOps } from '../../core/commits/nest-ops.js'
import { hasCode, isOutcomeUnknown, isTransient } from '../../core/errors.js'
import type { Session } from '../../core/session/session.js'
import { markHidden } from '../../core/stored-secrets.js'
import { openRunCodec } from '../store/codecs.js'
import { extendSeries, findOpenSeries } from '../store/dropped-ticks.js'
import { type CronKeys, WHOLE_GROUP } from '../store/keys.js'
import { createOrphanRunRecord } from '../store/lost-runs.js'
import { createPausedOps, listBreaks } from '../store/paused-ticks.js'
import {
  isRequested,
  type MarkerRecord,
  type OpenRunRecord,
  type RunRecord,
  type StoredRecord,
} from '../store/records.js'
import { createMarkOps } from '../store/repairs.js'
import { createStandingOps, toMissed } from '../store/standing.js'
import { createChainedRunOps } from './chain.js'
import type { ClaimContext } from './claim-context.js'
import type { EndedRun, LaneView, Step } from './step.js'

/** Result of a step. */
export interface StepResult {
  readonly isCommitted: boolean
  /** Revision of the transaction, or of the store if the step was rejected. */
  readonly revision: number
}

/** Delay before a step is retried, in milliseconds. */
const RETRY_MS = 100

/**
 * Commits a step, retrying until the cluster responds.
 *
 * @returns undefined if the session is lost first.
 * @throws {ConclaveError} for failures that are not transient, such as `permission-denied`.
 */
export async function commitStep(
  context: ClaimContext,
  session: Session,
  view: LaneView,
  step: Step,
): Promise<StepResult | undefined> {
  const { keys } = context
  const { client } = session
  const by = randomId(client.random).toString(16)
  const stateKey = keys.state(view.id)
  const reads = [op.get(stateKey)]
  if (step.kind === 'start') reads.push(op.get(keys.marker(view.id, step.open!.run)))
  while (session.alive) {
    try {
      const result = await client
        .txn()
        .if(...createGuards(keys, view, step))
        .then(...nestOps(createStepOps(context, session, view, step, by)))
        .else(...reads)
        .commit()
      if (result.succeeded) return { isCommitted: true, revision: result.revision }
      for (const response of result.responses) {
        const kv = response.type === 'get' ? response.kvs[0] : undefined
        if (kv?.json<{ by?: string }>().by === by)
          return {
            isCommitted: true,
            revision: kv.keyString === stateKey ? kv.modRevision : kv.createRevision,
          }
      }
      return { isCommitted: false, revision: result.revision }
    } catch (error) {
      if (hasCode(error, 'lease-not-found')) session.lose('expired', error)
      else if (!isTransient(error) && !isOutcomeUnknown(error)) throw error
    }
    await sleep(client.clock, RETRY_MS, session.signal)
  }
  return undefined
}

/** Returns the conditions that hold while the records of a step are unchanged. */
export function createGuards(keys: CronKeys, view: LaneView, step: Step): Compare[] {
  const { job, id, state, pauses } = view
  const records: [string, StoredRecord<unknown> | undefined][] = [
    [keys.state(id), state],
    [job.key, job],
    [keys.pause(id.job), pauses[0]],
    [keys.pause(WHOLE_GROUP), pauses[1]],
  ]
  for (const { open } of step.ends) records.push([open.key, open])
  if (step.replaces !== undefined) records.push([step.replaces.key, step.replaces])
  return records.map(([key, record]) => compare(key).modRevision('=', record?.modRevision ?? 0))
}

function createStepOps(
  context: ClaimContext,
  session: Session,
  view: LaneView,
  step: Step,
  by: string,
): Op[] {
  const { keys, node } = context
  const { id } = view
  if (step.kind === 'forget') return [op.delete(keys.state(id))]
  const ops = [...createCounterOps(keys, view, step, by), ...createBufferOps(keys, step)]
  for (const ending of step.ends) ops.push(...createEndedRunOps(context, view, ending))
  const { open } = step
  if (open === undefined) return ops
  const key = keys.openRun(id, open.run)
  if (step.kind !== 'start') return [...ops, op.put(key, openRunCodec.encode(open))]
  // The run of a removed job of this name has only a marker, so it is not among `step.ends`.
  if (open.overlap === 'terminate-other')
    for (const [run, marker] of view.markers)
      if (run !== open.run && marker.createRevision < view.job.createRevision)
        ops.push(op.delete(marker.key))
  const startedMs = session.client.clock.wall()
  const marker: MarkerRecord = { node, startedMs, by }
  const running: OpenRunRecord = Object.assign({}, open, { node, startedMs })
  return [
    ...ops,
    op.put(key, openRunCodec.encode(running)),
    op.put(keys.marker(id, open.run), JSON.stringify(marker), { lease: session.id }),
  ]
}

/** Writes the ticks in `buffered`. */
export function createBufferOps(keys: CronKeys, { buffered = [] }: Step): Op[] {
  return buffered.map((one) => op.put(keys.openRun(one, one.run), openRunCodec.encode(one)))
}

/** Writes the counter, and the ticks that the step drops. All lanes share the rows of pauses. */
export function createCounterOps(
  keys: CronKeys,
  view: LaneView,
  step: Step,
  by: string,
  hasPausedRows = true,
): Op[] {
  const { ticks } = step.state
  const open = findOpenSeries(view.state?.value)
  const hasGap = (fromMs: number, toMs: number) =>
    view.job.ticks.next(fromMs)! < toMs || listBreaks(view).some((ms) => fromMs <= ms && ms < toMs)
  const series = extendSeries(open, step.drops, ticks, hasGap, view.job.value.times?.atMs)
  const isStart = step.kind === 'start'
  const dropped = isStart ? undefined : (series.at(-1) ?? open)
  const state = { by, ...step.state, dropped, ...(isStart && ticks === 0 && { hasStarted: true }) }
  if (isStart && step.open!.cause !== 'tick')
    state.requestedMs = Math.max(
      state.requestedMs ?? 0,
      isRequested(step.open!) ? step.open!.scheduledMs : 0,
    )
  const hasHistory = view.job.value.historyMax !== 0
  const missed = series.findLast(({ cause }) => cause === 'late')
  return [
    op.put(keys.state(view.id), JSON.stringify(state)),
    ...(hasHistory ? series : []).map((one) =>
      op.put(keys.dropped(view.id, one), JSON.stringify(one)),
    ),
    ...(hasHistory && hasPausedRows ? createPausedOps(keys, view, state.lastMs) : []),
    ...(missed ? createStandingOps(keys, toMissed(view.id, missed)) : []),
  ]
}

/** Returns the operations that end a run whose node was lost, or a run that never started. */
function createEndedRunOps(
  context: ClaimContext,
  view: LaneView,
  { open, outcome }: EndedRun,
): Op[] {
  const { run } = open.value
  const ops: Op[] = [op.delete(open.key)]
  if (outcome === undefined) return ops
  const marker = view.markers.get(run)
  if (marker !== undefined) ops.push(op.delete(marker.key))
  const record = createOrphanRunRecord(open.value, outcome, marker)
  return [...ops, ...createHistoryOps(context, view.job.value.historyMax, record)]
}

/** Returns the operations that store a run in the history and the standing, and its chained runs. */
export function createHistoryOps(
  context: ClaimContext,
  historyMax: number | undefined,
  record: RunRecord,
): Op[] {
  const ops = [
    ...createStandingOps(context.keys, record),
    ...createChainedRunOps(context, record),
    ...createMarkOps(context.keys, context.index, record),
  ]
  if (historyMax === 0) return ops
  return [
    op.put(context.keys.history(record, record.run), JSON.stringify(markHidden(record))),
    ...ops,
  ]
}
