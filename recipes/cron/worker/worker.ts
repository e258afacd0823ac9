/**
 * Runs the jobs of a group on this node.
 *
 * A job has one lane, or several if each tick runs on several nodes. When a record of a lane
 * changes or its next tick is due, the worker decides on the next step (decide.ts), commits it
 * (claim.ts) and, if it starts a run, executes the run (run.ts). Each lane has an ordered list of
 * nodes. The first one acts immediately. If the step is still possible after `standInMs`, the
 * second node takes over, after twice that time the third one, and so on. None of them waits for a
 * slow node's lease to expire.
 *
 * Ticks are wall-clock times. The worker reads the wall clock at least once a second, so it soon
 * notices when the clock has been stepped.
 */

import { ConclaveError, type Keyspace, type StoreReset, type Timer } from '../../../client/index.js'
import { pause } from '../../retry/pause.js'
import { CLOSE_TIMEOUT_MS, waitWithCloseTimeout } from '../../session/closing.js'
import type { Session } from '../../session/session.js'
import { SessionSource } from '../../session/source.js'
import type { NodeTags } from '../store/job.js'
import { computeCountedUpToMs } from '../store/job-times.js'
import {
  type CronKeys,
  type KeyParts,
  type LaneId,
  laneName,
  parseLaneName,
  WHOLE_GROUP,
} from '../store/keys.js'
import { Placement } from '../store/placement.js'
import { commitStep } from './claim.js'
import type { ClaimContext } from './claim-context.js'
import type { CronReporter } from './cron-reporter.js'
import { decide } from './decide.js'
import { emitStepEvents } from './events.js'
import { GroupClock, SKEW_MS_MIN } from './group-clock.js'
import { createLaneView } from './lane-view.js'
import { LiveView } from './live-view.js'
import { LocalLaneState } from './local-lane-state.js'
import { NodeRegistration } from './node-registration.js'
import { STOP_TIMEOUT_MS } from './run.js'
import type { JobHandler } from './run-context.js'
import { RunTracker } from './run-tracker.js'
import type { LaneView, Step } from './step.js'
import { createGroupSnapshot, type GroupSnapshot, restoreGroup } from './store-recovery.js'
import { UnservedJobs } from './unserved-jobs.js'

/** Options for a {@link Worker}. */
export interface WorkerOptions {
  readonly node: string
  readonly tags: NodeTags
  readonly ttlSeconds: number
  readonly standInMs: number
  readonly handlers: ReadonlyMap<string, JobHandler>
  readonly reports: CronReporter
  /** Names of the jobs that this node has put. */
  readonly ownJobs: ReadonlySet<string>
}

/** Longest time between two readings of the clock, in milliseconds. */
const CYCLE_INTERVAL_MS_MAX = 1_000
/**
 * How far in the future the last handled tick of a job may be before that is reported, in
 * milliseconds.
 */
const REPORTED_AHEAD_MS_MIN = 5_000
/** Delays before the next attempt after a rejected or failed step, in milliseconds. */
const REJECTED_RETRY_MS = 200
const FAILED_RETRY_MS = 1_000
/**
 * How far the wall clock must move relative to the monotonic clock to count as stepped, in
 * milliseconds.
 */
const CLOCK_STEP_MS_MIN = 500

const FOREVER = Number.POSITIVE_INFINITY

/** The worker of one node. */
export class Worker {
  readonly #client: Keyspace
  readonly #keys: CronKeys
  readonly #options: WorkerOptions
  readonly #sessionSource: SessionSource
  readonly #view: LiveView
  readonly #registration: NodeRegistration
  readonly #groupClock: GroupClock
  readonly #runTracker: RunTracker
  readonly #lanes = new Map<string, LocalLaneState>()
  readonly #readyWaiters: { resolve: () => void; reject: (error: unknown) => void }[] = []
  #failure: { readonly error: unknown } | undefined
  /** Assignment of jobs to nodes; undefined if the nodes have changed since it was computed. */
  #placement: Placement | undefined
  #membersVersion = 0
  /** The session with which the node is registered, and the revision of that registration. */
  #session: Session | undefined
  #registeredRevision = 0
  #timer: Timer | undefined
  #isCycleScheduled = false
  #isClaiming = true
  /** Wall clock minus monotonic clock, at the last cycle. */
  #wallOffsetMs: number
  /** Last reported difference between this node's clock and those of most other nodes. */
  #reportedSkewMs = 0
  readonly #unservedJobs: UnservedJobs
  /** Jobs from before the store was replaced, until they have been restored. */
  #groupSnapshot: GroupSnapshot | undefined
  #isRestoring = false
  readonly #onReset = ({ current }: StoreReset) => this.#handleStoreReset(current.revision)

  /** Starts the worker. */
  constructor(client: Keyspace, keys: CronKeys, options: WorkerOptions) {
    const { node, tags, ttlSeconds, handlers, reports } = options
    this.#client = client
    this.#keys = keys
    this.#options = options
    const sinceMs = client.clock.wall()
    this.#wallOffsetMs = sinceMs - client.clock.now()
    this.#runTracker = new RunTracker(client, {
      ...{ handlers, reports },
      onEnd: (run, revision) => this.#recordWrite(this.#getLane(run.open), revision),
    })
    const failed = (error: unknown) => reports.reportError(error)
    const put = () => {
      this.#registration.put().catch(failed)
    }
    this.#groupClock = new GroupClock(node, client.clock, put)
    const listener = {
      changed: (parts: KeyParts | undefined) => this.#handleChange(parts),
      failed,
      denied: (error: unknown) => {
        this.#fail(error)
        // If this node stayed registered, the others would wait for it to claim its ticks.
        this.stop(0).catch(failed)
      },
    }
    this.#view = new LiveView(client, keys, listener, () => this.#groupClock.wall())
    this.#sessionSource = new SessionSource(client, { ttlSeconds, owner: node })
    this.#sessionSource.failureReporter.addListener(reports.listener)
    this.#unservedJobs = new UnservedJobs(node)
    client.on?.('store-reset', this.#onReset)
    const record = () => {
      const clock = this.#groupClock.createReading()
      return { node, tags, handlers: [...handlers.keys()].sort(), sinceMs, clock }
    }
    this.#registration = new NodeRegistration(this.#sessionSource, keys, record, {
      registered: (session, revision) => this.#handleRegistration(session, revision),
      failed,
    })
    this.#registration.run().catch((error) => this.#fail(error))
  }

  /** Resolves when the node is registered and has loaded the group. Rejects if that fails. */
  ready(): Promise<void> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure.error)
    return new Promise((resolve, reject) => {
      this.#readyWaiters.push({ resolve, reject })
      this.#scheduleCycle()
    })
  }

  /** Updates the node's registration with handlers that were added later. */
  publishHandlers(): Promise<void> {
    return this.#registration.put()
  }

  /** Stops the worker; see `Cron.close`. */
  async stop(drainMs: number): Promise<void> {
    this.#isClaiming = false
    const closed = new ConclaveError('closed', 'The Cron is closed. Create a new one.')
    for (const { reject } of this.#readyWaiters.splice(0)) reject(closed)
    const leaving = waitWithCloseTimeout(this.#client, this.#registration.leave())
    await this.#waitUntilIdle(drainMs)
    if (this.#hasRunningHandler) {
      this.#runTracker.stopAll()
      await this.#waitUntilIdle(STOP_TIMEOUT_MS + FAILED_RETRY_MS)
    }
    await leaving
    this.#timer?.cancel()
    this.#client.off?.('store-reset', this.#onReset)
    this.#view.close()
    await this.#sessionSource.close()
    this.#timer?.cancel()
  }

  #fail(error: unknown): void {
    this.#failure = { error }
    this.#options.reports.reportError(error)
    for (const { reject } of this.#readyWaiters.splice(0)) reject(error)
  }

  get #hasRunningHandler(): boolean {
    return this.#runTracker.runs.some(({ isEnding }) => !isEnding)
  }

  /** Whether a step or the end of a run is being written. */
  get #isWriting(): boolean {
    const isStepPending = [...this.#lanes.values()].some(({ pendingWrites }) => pendingWrites > 0)
    return isStepPending || this.#runTracker.runs.length > 0
  }

  /**
   * Waits at most `ms` for all handlers to return, and then at most {@link CLOSE_TIMEOUT_MS} for
   * their results to be written.
   */
  async #waitUntilIdle(ms: number): Promise<void> {
    const { clock } = this.#client
    const handlersEndMs = clock.now() + ms
    let writesEndMs = clock.now() + CLOSE_TIMEOUT_MS
    for (;;) {
      const isRunning = this.#hasRunningHandler
      if (isRunning) writesEndMs = clock.now() + CLOSE_TIMEOUT_MS
      const endMs = isRunning ? handlersEndMs : writesEndMs
      if (clock.now() >= endMs || !(isRunning || this.#isWriting)) return
      let timer: Timer | undefined
      const timeout = new Promise<void>((resolve) => {
        timer = clock.after(Math.min(endMs - clock.now(), REJECTED_RETRY_MS), resolve)
      })
      const ends = this.#runTracker.runs.map(({ done }) => done)
      await Promise.race(ends.length === 0 ? [timeout] : [timeout, Promise.all(ends)])
      timer?.cancel()
    }
  }

  #handleRegistration(session: Session | undefined, revision: number): void {
    const isNew = session !== this.#session
    this.#session = session
    this.#registeredRevision = revision
    if (session !== undefined) this.#groupClock.recordWrite(revision)
    if (isNew) this.#options.reports.events.emit('member', { registered: session !== undefined })
    this.#markAllDirty()
    this.#scheduleCycle()
  }

  #handleChange(parts: KeyParts | undefined): void {
    const kind = parts?.kind
    const { members, membersVersion } = this.#view.index
    if (kind === undefined || kind === 'members') this.#groupClock.updateMembers(members)
    if (kind === undefined || membersVersion !== this.#membersVersion) this.#placement = undefined
    this.#membersVersion = membersVersion
    if (this.#placement === undefined || parts?.name === WHOLE_GROUP) this.#markAllDirty()
    else if (kind === 'jobs' || kind === 'paused') this.#markJobDirty(parts!.name)
    else if (kind !== 'members') this.#getLane(parseLaneName(parts!.name)).isDirty = true
    this.#scheduleCycle()
  }

  /** Makes the next cycle decide again on a job that was added, changed, paused or removed. */
  #markJobDirty(name: string): void {
    const { index } = this.#view
    this.#placement!.updateJob(name)
    this.#unservedJobs.check(name, index, this.#placement!, this.#client.clock.now())
    for (const id of this.#placement!.lanesOf(name)) this.#getLane(id)
    for (const { id } of index.lanes.values()) if (id.job === name) this.#getLane(id)
    for (const [key, lane] of this.#lanes) {
      if (lane.id.job !== name) continue
      lane.isDirty = true
      if (lane.pendingWrites === 0 && !index.jobs.has(name)) this.#lanes.delete(key)
    }
  }

  #markAllDirty(): void {
    for (const lane of this.#lanes.values()) lane.isDirty = true
  }

  /** Schedules one cycle for all changes in the current turn of the event loop. */
  #scheduleCycle(): void {
    if (this.#isCycleScheduled) return
    this.#isCycleScheduled = true
    this.#client.clock.soon(() => {
      this.#isCycleScheduled = false
      this.#runCycle()
    })
  }

  #runCycle(): void {
    this.#timer?.cancel()
    if (this.#client.closed) return
    const { clock } = this.#client
    this.#checkClockStep(clock.wall() - clock.now())
    this.#checkClockSkew()
    const [wallMs, nowMs] = [this.#groupClock.wall(), clock.now()]
    let nextMs = CYCLE_INTERVAL_MS_MAX
    if (this.#isReady()) {
      for (const name of this.#unservedJobs.takeJobsToReport(this.#view.index, nowMs))
        this.#reportUnserved(name)
      for (const lane of this.#lanes.values()) {
        if (lane.isDue(wallMs, nowMs)) this.#processLane(lane, wallMs, nowMs)
        nextMs = Math.min(nextMs, lane.wakeAtWallMs - wallMs, lane.wakeAtMs - nowMs)
      }
    }
    this.#timer = clock.after(Math.max(0, nextMs), () => this.#runCycle())
  }

  /** Whether the node is registered and has loaded its own registration. */
  #isReady(): boolean {
    const { index, revision } = this.#view
    if (!this.#session?.alive || revision === 0 || revision < this.#registeredRevision) return false
    const isMember = index.members.has(this.#options.node)
    // Another client deleted the registration, or it was deleted with the lease of an earlier
    // process.
    if (!isMember && this.#isClaiming)
      this.#registration.put().catch((error) => this.#options.reports.reportError(error))
    if (!isMember && this.#isClaiming) return false
    if (this.#groupSnapshot !== undefined) {
      void this.#restore(this.#groupSnapshot)
      return false
    }
    if (this.#placement === undefined) this.#rebuildPlacement()
    for (const { resolve } of this.#readyWaiters.splice(0)) resolve()
    return true
  }

  #reportUnserved(name: string): void {
    const { handler = name } = this.#view.index.jobs.get(name)!.value
    this.#options.reports.reportUnservedJob(name, handler)
  }

  /** Reads the new store after a reset, and discards the revisions of the old one. */
  #handleStoreReset(revision: number): void {
    const { jobs } = this.#groupSnapshot ?? createGroupSnapshot(this.#view.index)
    this.#groupSnapshot = { jobs, revision }
    this.#registeredRevision = 0
    this.#groupClock.reset()
    for (const lane of this.#lanes.values()) lane.requiredRevision = 0
    this.#markAllDirty()
    this.#view.restart()
  }

  async #restore(snapshot: GroupSnapshot): Promise<void> {
    if (this.#isRestoring) return
    this.#isRestoring = true
    try {
      const { index } = this.#view
      const { ownJobs } = this.#options
      const isDone = await restoreGroup(this.#client, this.#keys, index, snapshot, ownJobs)
      if (isDone && this.#groupSnapshot === snapshot) this.#groupSnapshot = undefined
    } catch (error) {
      this.#options.reports.reportError(error)
      await pause(this.#client, FAILED_RETRY_MS)
    } finally {
      this.#isRestoring = false
      this.#scheduleCycle()
    }
  }

  #rebuildPlacement(): void {
    const { index } = this.#view
    this.#placement = new Placement(index)
    this.#unservedJobs.checkAll(index, this.#placement, this.#client.clock.now())
    for (const id of this.#placement.lanes) this.#getLane(id).isDirty = true
    for (const name of index.lanes.keys()) this.#getLane(parseLaneName(name)).isDirty = true
    for (const [name, { id, pendingWrites }] of this.#lanes)
      if (pendingWrites === 0 && !index.jobs.has(id.job)) this.#lanes.delete(name)
  }

  #processLane(lane: LocalLaneState, wallMs: number, nowMs: number): void {
    lane.sleepUntil(FOREVER, FOREVER)
    const isWriting = lane.pendingWrites > 0 || this.#runTracker.isEndingIn(laneName(lane.id))
    if (isWriting || this.#view.revision < lane.requiredRevision) {
      lane.isDirty = true
      return
    }
    const view = createLaneView(this.#view.index, this.#placement!, lane.id)
    if (view === undefined) return
    this.#runTracker.syncLane(this.#createClaimContext(), this.#session!, view, wallMs)
    const rank = this.#getWorkers(lane.id).indexOf(this.#options.node)
    if (rank < 0 || !this.#isClaiming) return
    if (!this.#groupClock.isCompared) {
      lane.isDirty = true
      return
    }
    const decision = decide(view, wallMs)
    if (typeof decision === 'number') {
      const aheadMs = computeCountedUpToMs(view) - wallMs
      if (rank === 0 && aheadMs > REPORTED_AHEAD_MS_MIN && !lane.isAheadReported)
        this.#options.reports.reportCounterAhead(lane.id.job, aheadMs)
      lane.isAheadReported = aheadMs > REPORTED_AHEAD_MS_MIN
      lane.clearOpenStep()
      lane.sleepUntil(decision, FOREVER)
      return
    }
    const openSinceMs = lane.trackOpenStep(view.state?.modRevision ?? 0, nowMs)
    const atMs = openSinceMs + rank * this.#options.standInMs
    if (nowMs < atMs) lane.sleepUntil(FOREVER, atMs)
    else void this.#commitStep(lane, view, decision)
  }

  async #commitStep(lane: LocalLaneState, view: LaneView, step: Step): Promise<void> {
    const session = this.#session!
    const { clock } = this.#client
    lane.pendingWrites++
    try {
      const result = await commitStep(this.#createClaimContext(), session, view, step)
      if (result?.isCommitted) {
        this.#recordWrite(lane, result.revision)
        emitStepEvents(this.#options.reports.events, lane.id, step)
        this.#runTracker.handleStep(this.#createClaimContext(), step)
        if (step.kind === 'start')
          this.#runTracker.startRun(
            this.#createClaimContext(),
            session,
            step.open!,
            result.revision,
          )
      } else lane.sleepUntil(FOREVER, clock.now() + REJECTED_RETRY_MS)
    } catch (error) {
      lane.sleepUntil(FOREVER, clock.now() + FAILED_RETRY_MS)
      this.#options.reports.reportError(error)
    } finally {
      lane.pendingWrites--
      this.#scheduleCycle()
    }
  }

  /** Delays the next decision on a lane until the local index contains this node's own write. */
  #recordWrite(lane: LocalLaneState, revision: number): void {
    lane.requiredRevision = Math.max(lane.requiredRevision, revision)
    lane.isDirty = true
    this.#scheduleCycle()
  }

  /**
   * Returns the nodes assigned to a lane or, if there are none, the nodes that may clean it up.
   */
  #getWorkers(id: LaneId): readonly string[] {
    const workers = this.#placement!.workersOf(id)
    return workers.length > 0 ? workers : this.#placement!.eligibleFor(id.job)
  }

  #createClaimContext(): ClaimContext {
    const { node } = this.#options
    const { index } = this.#view
    const placement = () => this.#placement ?? new Placement(index)
    // Evaluated on each access, because a run that ends later needs the placement as of that time.
    return {
      ...{ keys: this.#keys, node, index },
      get placement() {
        return placement()
      },
    }
  }

  #getLane(id: LaneId): LocalLaneState {
    const name = laneName(id)
    let lane = this.#lanes.get(name)
    if (lane === undefined) {
      lane = new LocalLaneState({ job: id.job, lane: id.lane })
      this.#lanes.set(name, lane)
    }
    return lane
  }

  #checkClockStep(offsetMs: number): void {
    const differenceMs = offsetMs - this.#wallOffsetMs
    this.#wallOffsetMs = offsetMs
    if (Math.abs(differenceMs) <= CLOCK_STEP_MS_MIN) return
    this.#markAllDirty()
    this.#groupClock.requestReadings()
    this.#options.reports.events.emit('clockStepped', { byMs: differenceMs })
  }

  #checkClockSkew(): void {
    this.#groupClock.requestReadingsIfDue()
    const differenceMs = this.#groupClock.skewMs()
    const isNew =
      (differenceMs === 0) !== (this.#reportedSkewMs === 0) ||
      Math.abs(differenceMs - this.#reportedSkewMs) > SKEW_MS_MIN
    if (!isNew || !this.#groupClock.isCompared) return
    this.#reportedSkewMs = differenceMs
    this.#markAllDirty()
    this.#options.reports.reportClockSkew(this.#options.node, differenceMs)
  }
}
