/**
 * Examines one job at a time: decides on the next step in each of its lanes (decide.ts), commits it
 * (claim.ts) and, if it starts a run, passes the run to the tracker.
 *
 * Each lane has an ordered list of nodes. The first one acts immediately. If the step is still
 * possible after `standInMs`, the second node takes over, after twice that time the third one, and
 * so on. None of them waits for a slow node's lease to expire. A standby node comes last, and becomes
 * a member when it is its turn.
 */

import type { Session } from '../../core/session/session.js'
import { describeZoneRisk } from '../schedule/zone-names.js'
import type { NodeTags } from '../store/job.js'
import { spellJob } from '../store/job-names.js'
import { computeCountedUpToMs } from '../store/job-times.js'
import { laneName } from '../store/keys.js'
import type { IndexedJob } from '../store/live-index.js'
import { type Assignment, canRun, isSharedLane } from '../store/placement.js'
import { commitStep } from './claim.js'
import type { ClaimContext } from './claim-context.js'
import { decide, decideWhileFull } from './decide.js'
import type { Declarations } from './declarations.js'
import type { HistoryPruner } from './history-pruner.js'
import type { JobQueue } from './job-queue.js'
import { observeStep } from './job-telemetry.js'
import { createLaneView } from './lane-view.js'
import type { LocalJob, LocalLane } from './local-job.js'
import type { NodeRole } from './node-role.js'
import type { RunTracker } from './run-tracker.js'
import type { LaneView, Step } from './step.js'
import { getPendingMax } from './task-queue.js'

/** The settings of a node that affect its decisions. */
export interface ProcessorOptions {
  readonly tags: NodeTags
  readonly standInMs: number
  /** Upper bound on active runs, or `Infinity`. */
  readonly concurrency: number
  readonly declarations: Declarations
}

/** The state of the node while it examines jobs. */
export interface Cycle {
  readonly session: Session
  readonly queue: JobQueue
  /** Revision of the index. */
  readonly revision: number
  /** The time of the group, and that of the monotonic clock. */
  readonly wallMs: number
  readonly nowMs: number
  /** False once the node is closing. */
  readonly isClaiming: boolean
}

/** Delays before the next attempt after a rejected or failed step, in milliseconds. */
const REJECTED_RETRY_MS = 200
const FAILED_RETRY_MS = 1_000
/** How far in the future the last handled tick of a job may be before that is reported. */
const REPORTED_AHEAD_MS_MIN = 5_000
/** How long to wait for a node that can run a job before reporting the job, in milliseconds. */
const UNSERVED_REPORT_MS = 5_000

const FOREVER = Number.POSITIVE_INFINITY

/** Takes the steps of one node. */
export class JobProcessor {
  readonly #context: ClaimContext
  readonly #options: ProcessorOptions
  readonly #runs: RunTracker
  readonly #pruner: HistoryPruner
  readonly #role: NodeRole
  /** Names of the lanes in which a step is being written. No decision is made until it is. */
  readonly #writing = new Set<string>()
  #pendingStarts = 0

  constructor(
    context: ClaimContext,
    options: ProcessorOptions,
    parts: { readonly runs: RunTracker; readonly pruner: HistoryPruner; readonly role: NodeRole },
  ) {
    this.#context = context
    this.#options = options
    this.#runs = parts.runs
    this.#pruner = parts.pruner
    this.#role = parts.role
  }

  /** Number of steps in flight. */
  get pendingSteps(): number {
    return this.#writing.size
  }

  /** Whether another step can be written now. */
  get canWrite(): boolean {
    return this.pendingSteps < getPendingMax(this.#context.client)
  }

  /** Whether the node has room for another run. */
  get canStart(): boolean {
    return this.#pendingStarts + this.#runs.activeCount < this.#options.concurrency
  }

  /** Does what is due for a job, and sets the time at which it is examined again. */
  process(local: LocalJob, cycle: Cycle): void {
    try {
      const { index } = this.#context
      const job = index.jobs.get(local.name)
      this.#runs.sync(local.name, cycle)
      if (job === undefined) cycle.queue.delete(local)
      else
        cycle.queue.wakeAt(local, cycle.isClaiming ? this.#processJob(local, job, cycle) : FOREVER)
    } catch (error) {
      // A record that another program wrote may have any shape.
      this.#context.reports.reportError(error)
      cycle.queue.wakeAt(local, cycle.wallMs + FAILED_RETRY_MS)
    }
  }

  /** @returns when to examine the job again, in milliseconds since 1970. */
  #processJob(local: LocalJob, job: IndexedJob, cycle: Cycle): number {
    const { index, node, handlers, reports } = this.#context
    const assignment = index.placement.assign(job.value)
    const { eligible, lanes } = assignment
    let wakeAtMs = FOREVER
    // During a deploy, the registration may be that of another process with the same name.
    const { tags, declarations } = this.#options
    if (
      canRun({ tags, handlers }, job.value) &&
      !declarations.isPending(index, job, cycle.wallMs)
    ) {
      const { schedule, timeZone } = job.value
      const risk = schedule && timeZone && describeZoneRisk(timeZone)
      if (risk) reports.warnOnce(risk, `Job '${spellJob(job.value)}'`)
      const stored = index.lanesOf(local.name).map(({ id }) => id.lane)
      for (const lane of new Set([...lanes.keys(), ...stored]))
        wakeAtMs = Math.min(wakeAtMs, this.#processLane(local, job, assignment, lane, cycle))
    }
    if (eligible.length > 0) local.unservedSinceMs = undefined
    if ((eligible[0] ?? index.placement.chooseAnyNode(local.name)) !== node) {
      local.history = undefined
      return wakeAtMs
    }
    if (eligible.length === 0) wakeAtMs = this.#checkUnserved(local, job, cycle)
    return Math.min(wakeAtMs, this.#pruner.update(local, job, assignment, cycle.wallMs))
  }

  #checkUnserved(local: LocalJob, { value }: IndexedJob, { wallMs, nowMs }: Cycle): number {
    local.unservedSinceMs ??= nowMs
    const leftMs = local.unservedSinceMs + UNSERVED_REPORT_MS - nowMs
    if (leftMs > 0) return wallMs + Math.ceil(leftMs)
    local.unservedSinceMs = FOREVER
    this.#context.reports.reportUnservedJob(spellJob(value), value.handler ?? spellJob(value))
    return FOREVER
  }

  #processLane(
    local: LocalJob,
    job: IndexedJob,
    assignment: Assignment,
    name: string,
    cycle: Cycle,
  ): number {
    const { index, node } = this.#context
    const id = { job: local.name, lane: name }
    const before = local.lanes?.get(name)
    // The end of the write, or its arrival in the index, has the job examined again.
    const isBehind = cycle.revision < (before?.requiredRevision ?? 0)
    if (isBehind || this.#writing.has(laneName(id))) return FOREVER
    if (this.#runs.isEndingIn(id)) return FOREVER
    this.#runs.adopt(id, cycle.session)
    const workers = assignment.lanes.get(name) ?? []
    // Any node that can run the job may look after a lane without nodes, unless it has its name.
    const isOwn = workers.length === 0 && assignment.eligible.includes(name)
    const order = isOwn ? [name] : workers.length > 0 ? workers : assignment.eligible
    const rank = this.#role.isMember ? order.indexOf(node) : order.length
    if (rank < 0) {
      local.forgetLane(name)
      return FOREVER
    }
    const wantsFirstRun = name === '' && this.#options.declarations.wantsFirstRun(local.name)
    const isShared = isOwn || isSharedLane(job.value, name)
    const view = createLaneView(index, job, id, workers.length === 0, wantsFirstRun, isShared)
    const delayedMs = before?.delayed?.session === cycle.session ? before.delayed.wallMs : FOREVER
    const wallMs = Math.min(cycle.wallMs, delayedMs)
    const decision = decide(view, wallMs)
    if (typeof decision === 'number') {
      local.forgetLane(name)
      if (rank === 0) this.#checkCounterAhead(local, view, cycle.wallMs)
      return decision
    }
    const lane = local.getLane(name)
    lane.delayed = undefined
    const modRevision = (decision.replaces ?? view.state)?.modRevision ?? 0
    if (lane.openStep?.modRevision !== modRevision)
      lane.openStep = { modRevision, sinceMs: cycle.nowMs }
    const waitMs = rank * this.#options.standInMs
    const leftMs = lane.openStep.sinceMs + waitMs - cycle.nowMs
    const isStandingIn = local.standIn?.lane === name && cycle.nowMs < local.standIn.untilMs
    // Ticks that became due during the wait would fall ever further behind if each waited again.
    if (leftMs > 0 && !isStandingIn) return cycle.wallMs + Math.ceil(leftMs)
    if (!this.#role.isMember) {
      this.#role.reportOverdueWork()
      this.#context.scheduleCycle()
      return FOREVER
    }
    const hasRoom = decision.kind !== 'start' || this.canStart || this.#replacesOwnRun(decision)
    const step = hasRoom ? decision : decideWhileFull(view, wallMs)
    if (!hasRoom) cycle.queue.add('start', local)
    if (typeof step === 'number') return step
    if (rank > 0 && leftMs <= 0) local.standIn = { lane: name, untilMs: cycle.nowMs + waitMs }
    if (this.canWrite) void this.#commit(lane, view, step, cycle.session)
    else {
      lane.delayed = { session: cycle.session, wallMs }
      cycle.queue.add('write', local)
    }
    return FOREVER
  }

  #replacesOwnRun({ ends }: Step): boolean {
    return ends.some(({ open }) => open.value.node === this.#context.node)
  }

  #checkCounterAhead(local: LocalJob, view: LaneView, wallMs: number): void {
    const aheadMs = computeCountedUpToMs(view) - wallMs
    if (aheadMs > REPORTED_AHEAD_MS_MIN && !local.isAheadReported)
      this.#context.reports.reportCounterAhead(spellJob(view.job.value), aheadMs)
    if (!view.isAbandoned) local.isAheadReported = aheadMs > REPORTED_AHEAD_MS_MIN
  }

  async #commit(lane: LocalLane, view: LaneView, step: Step, session: Session): Promise<void> {
    const starts = step.kind === 'start' ? 1 : 0
    let retryMs = REJECTED_RETRY_MS
    this.#writing.add(laneName(view.id))
    this.#pendingStarts += starts
    try {
      const result = await commitStep(this.#context, session, view, step)
      if (result?.isCommitted) {
        retryMs = 0
        lane.requiredRevision = result.revision
        if (step.kind === 'start') this.#runs.add(session, step.open!, result.revision)
        this.#context.reports.reportStep({ ...view.id, job: spellJob(view.job.value) }, step)
        observeStep(this.#context, view.job.value, step)
      }
    } catch (error) {
      retryMs = FAILED_RETRY_MS
      this.#context.reports.reportRetry(error, retryMs)
    }
    this.#writing.delete(laneName(view.id))
    this.#pendingStarts -= starts
    this.#context.touch(view.id.job, retryMs)
  }
}
