/**
 * Keeps the history of jobs within their limits, and removes jobs with `removeWhenDone`.
 *
 * One node looks after each job. It reads the oldest runs when it takes the job over, and from then
 * on counts the runs that end on any node. It reads them again only when there are too many, or
 * when the oldest has expired. Many jobs share a request.
 */

import { Fifo } from '../../../client/internal.js'
import { isOutcomeUnknown, isTransient } from '../../core/errors.js'
import {
  type DoneJob,
  PRUNED_RUNS_MAX,
  type PruneRequest,
  type PruneResult,
  pruneHistories,
} from '../store/history.js'
import { DEFAULTS } from '../store/job.js'
import { computeCountedUpToMs } from '../store/job-times.js'
import type { IndexedJob, LiveIndex } from '../store/live-index.js'
import type { Assignment } from '../store/placement.js'
import { readNodes } from '../store/read-group.js'
import type { ClaimContext } from './claim-context.js'
import { createLaneView } from './lane-view.js'
import type { LocalHistory, LocalJob } from './local-job.js'

/** Upper bounds on the jobs and on the runs that one request examines. */
const BATCH_JOBS_MAX = 40
const BATCH_RUNS_MAX = 256
/** Number of runs by which a history may exceed `historyMax` before it is pruned. */
const EXCESS_RUNS_MAX = 8
/** Upper bound on the time for which expired runs are left to be deleted together. */
const EXPIRY_DELAY_MS_MAX = 60_000
const RETRY_MS = 5_000

const FOREVER = Number.POSITIVE_INFINITY

interface Request extends PruneRequest {
  readonly history: LocalHistory
  readonly lanes: Assignment['lanes']
}

/** Prunes the histories for which one node is responsible. */
export class HistoryPruner {
  readonly #context: ClaimContext
  readonly #requests = new Fifo<Request>()
  #isWorking = false

  constructor(context: ClaimContext) {
    this.#context = context
  }

  /** Counts a run of the job that has ended, on any node. */
  countRun({ history }: LocalJob): void {
    if (history === undefined) return
    history.runs++
    history.dueMs = Math.min(history.dueMs, this.#context.getWallMs() + history.historyAgeMs)
  }

  /**
   * Prunes the history of a job for which this node is responsible, if that is due.
   *
   * @returns when to call it again, in milliseconds since 1970, or `Infinity`.
   */
  update(local: LocalJob, job: IndexedJob, assignment: Assignment, wallMs: number): number {
    const { index } = this.#context
    const { historyMax = DEFAULTS.historyMax, historyAgeMs = DEFAULTS.historyAgeMs } = job.value
    if (local.history?.historyMax !== historyMax || local.history.historyAgeMs !== historyAgeMs) {
      // Every run writes a counter, and only jobs with several lanes lose their counters.
      const isNew = (job.value.nodes ?? 1) === 1 && index.lanesOf(local.name).length === 0
      const dueMs = isNew ? FOREVER : wallMs
      local.history = {
        historyMax,
        historyAgeMs,
        runs: 0,
        dueMs,
        doneRevision: 0,
        isPruning: false,
      }
    }
    const { history } = local
    if (history.isPruning) return FOREVER
    const done = job.value.removeWhenDone ? findDone(index, job, assignment) : undefined
    const excess = history.runs - historyMax
    const isTooLong = historyMax > 0 && excess >= Math.min(historyMax, EXCESS_RUNS_MAX)
    const isNewlyDone = done !== undefined && done.revision !== history.doneRevision
    if (wallMs < history.dueMs && !isTooLong && !isNewlyDone) return history.dueMs
    const expected = history.dueMs === 0 ? FOREVER : Math.max(0, done ? history.runs : excess)
    const limit = Math.min(expected + 2, PRUNED_RUNS_MAX)
    this.#requests.push({ job, done, history, limit, lanes: assignment.lanes })
    history.runs = 0
    history.dueMs = FOREVER
    history.doneRevision = done?.revision ?? 0
    history.isPruning = true
    if (!this.#isWorking) {
      this.#isWorking = true
      this.#context.client.clock.soon(() => void this.#work())
    }
    return FOREVER
  }

  /** Drops the requests that have not been sent. */
  clear(): void {
    this.#requests.replace([])
  }

  async #work(): Promise<void> {
    const { client, keys, reports, getWallMs, touch } = this.#context
    while (this.#requests.length > 0 && !client.closed) {
      const batch = this.#takeBatch()
      let results: PruneResult[] | undefined
      try {
        if (!(await this.#hasFurtherLanes(batch)))
          results = await pruneHistories(client, keys, this.#context.index, batch, getWallMs())
      } catch (error) {
        // The session reports an outage.
        if (!isTransient(error) && !isOutcomeUnknown(error)) reports.reportError(error)
      }
      const wallMs = getWallMs()
      for (const [i, { job, history }] of batch.entries()) {
        const { runs, dueMs } = results?.[i] ?? { runs: 0, dueMs: wallMs + RETRY_MS }
        const earliestMs = wallMs + toExpiryDelayMs(history)
        history.runs += runs
        history.dueMs = dueMs === 0 ? 0 : Math.min(history.dueMs, Math.max(dueMs, earliestMs))
        history.isPruning = false
        touch(job.value.name)
      }
    }
    this.#isWorking = false
  }

  /** Whether a job for all nodes seems done only because standby nodes are not members yet. */
  async #hasFurtherLanes(batch: readonly Request[]): Promise<boolean> {
    const forAll = batch.filter(({ job, done }) => done !== undefined && job.value.nodes === 'all')
    if (forAll.length === 0) return false
    const { placement } = await readNodes(this.#context.client, this.#context.keys)
    return forAll.some(({ job, lanes }) =>
      placement.assign(job.value).eligible.some((node) => !lanes.has(node)),
    )
  }

  #takeBatch() {
    const batch = [this.#requests.shift()!]
    let runs = batch[0]!.limit
    while (this.#requests.length > 0 && batch.length < BATCH_JOBS_MAX && runs < BATCH_RUNS_MAX) {
      runs += this.#requests.first!.limit
      batch.push(this.#requests.shift()!)
    }
    return batch
  }
}

function toExpiryDelayMs({ historyAgeMs }: LocalHistory): number {
  return Math.min(historyAgeMs / 8, EXPIRY_DELAY_MS_MAX)
}

/** Returns the state of a job with `runAtMs` if none of its lanes has anything left to run. */
function findDone(index: LiveIndex, job: IndexedJob, { lanes }: Assignment): DoneJob | undefined {
  const { name, runAtMs } = job.value
  const records = index.lanesOf(name)
  if (runAtMs === undefined || records.length === 0) return undefined
  if (records.some(({ openRuns }) => openRuns.size > 0)) return undefined
  for (const lane of new Set([...lanes.keys(), ...records.map(({ id }) => id.lane)])) {
    const view = createLaneView(index, job, { job: name, lane }, false)
    if (job.ticks.next(computeCountedUpToMs(view)) !== undefined) return undefined
  }
  const states = records.flatMap(({ state }) => state ?? [])
  return {
    revision: Math.max(job.modRevision, ...states.map(({ modRevision }) => modRevision)),
    isMissed: states.every(({ value }) => value.ticks === 0),
  }
}
