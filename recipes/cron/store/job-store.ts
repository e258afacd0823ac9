/** Stores, removes and lists the jobs in a group. Needs no session. */

import {
  type Compare,
  ConclaveError,
  compare,
  type Keyspace,
  type KeyValue,
  type Op,
  op,
  type RequestOptions,
} from '../../../client/index.js'
import { checkInteger } from '../../checks/numbers.js'
import { isOutcomeUnknown } from '../../errors.js'
import { pause } from '../../retry/pause.js'
import { checkChain } from './chain.js'
import { checkJobName } from './check-job.js'
import { type CronJob, type JobRecord, jobCodec } from './job.js'
import { createJobRecord, withRetryNames } from './job-record.js'
import { computeCountedUpToMs } from './job-times.js'
import type { CronKeys } from './keys.js'
import { LiveIndex } from './live-index.js'
import { Placement } from './placement.js'
import type { LaneState, MarkerRecord, PauseRecord } from './records.js'
import { listUpcomingTicks } from './ticks.js'

/** An active run. */
export interface RunningRun extends Omit<MarkerRecord, 'by'> {
  readonly run: string
  /** Name of the run's lane if each tick runs on several nodes; otherwise empty. */
  readonly lane: string
  readonly scheduledMs: number
  readonly attempt: number
  readonly fencingToken: number
}

/** A job and its state. */
export interface JobInfo {
  readonly job: JobRecord
  /** Set if the job or the whole group is paused. */
  readonly paused: PauseRecord | undefined
  /** Next tick, in milliseconds since 1970; undefined if there is none or the job is paused. */
  readonly nextMs: number | undefined
  /** Nodes that can run the job; the first is responsible. */
  readonly nodes: readonly string[]
  /**
   * Last handled tick and tick counts, by lane. A job has one lane, whose name is empty, or several
   * if each tick runs on several nodes.
   */
  readonly counters: Readonly<Record<string, Omit<LaneState, 'by'>>>
  readonly running: readonly RunningRun[]
  /** Number of waiting runs: buffered, triggered, or about to be retried. */
  readonly waiting: number
}

const TRIES_MAX = 10
const RETRY_MS = 100
const KEYS_MAX = 100_000

/** The stored jobs of one group. */
export class JobStore {
  readonly #client: Keyspace
  readonly #keys: CronKeys

  constructor(client: Keyspace, keys: CronKeys) {
    this.#client = client
    this.#keys = keys
  }

  /** Reads all records of the group, except for the history. */
  async read(options: RequestOptions = {}): Promise<LiveIndex> {
    const index = new LiveIndex(this.#keys)
    // Callers may pass an object that has other options too.
    const { signal, timeoutMs, metadata, requireLeader } = options
    const request = { signal, timeoutMs, metadata, requireLeader, limit: KEYS_MAX }
    const { kvs, more } = await this.#client.kv.getAll(this.#keys.live, request)
    if (more)
      throw new ConclaveError(
        'too-many-keys',
        `The group has more than ${KEYS_MAX} keys. Split its jobs into several groups.`,
      )
    for (const kv of kvs) index.put(kv)
    return index
  }

  /**
   * Stores a job. Writes nothing if an identical job is already stored.
   *
   * @param onlyNew whether to leave an existing job unchanged.
   * @returns whether the job was written.
   */
  async put(job: CronJob, onlyNew: boolean, options: RequestOptions): Promise<boolean> {
    const nowMs = this.#client.clock.wall()
    const newRecord = createJobRecord(job, nowMs)
    if (job.after !== undefined) checkChain(newRecord, await this.read(options))
    const key = this.#keys.job(job.name)
    let written: string | undefined
    for (let tries = 1; ; tries++) {
      try {
        const kv: KeyValue | null = await this.#client.kv.get(key, options)
        // An earlier request with an unknown outcome was applied.
        if (kv !== null && kv.text() === written) return true
        if (kv !== null && onlyNew) return false
        const record =
          kv === null
            ? newRecord
            : createJobRecord(job, nowMs, {
                value: kv.decode(jobCodec),
                modRevision: kv.modRevision,
              })
        const text = JSON.stringify(record)
        if (kv?.text() === text) return false
        written = text
        const { succeeded } = await this.#client
          .txn()
          .if(compare(key).modRevision('=', kv?.modRevision ?? 0))
          .then(op.put(key, text))
          .commit(options)
        if (succeeded) return true
        written = undefined
      } catch (error) {
        if (!isOutcomeUnknown(error) || tries >= TRIES_MAX) throw error
        await pause(this.#client, RETRY_MS, options.signal)
      }
      if (tries >= TRIES_MAX)
        throw new ConclaveError(
          'conflict',
          `Could not store the job '${job.name}': other clients changed it ${TRIES_MAX} times in the meantime.`,
        )
    }
  }

  /**
   * Deletes a job and its records. Active runs continue, but leave no history.
   *
   * @returns whether the job existed.
   */
  async remove(name: string, options: RequestOptions): Promise<boolean> {
    checkJobName(name)
    const keys = this.#keys
    const deleteWithLanes = (key: string) => [op.delete(key), op.delete({ prefix: `${key}@` })]
    const lane = { job: name, lane: '' }
    // The markers of active runs are not deleted here. Each is deleted when its run ends, or with
    // the lease of its node.
    const openRuns = keys.openRun(lane, '')
    const ops: Op[] = [
      op.delete(keys.job(name)),
      op.delete(keys.pause(name)),
      ...deleteWithLanes(keys.state(lane)),
      op.delete({ prefix: openRuns }),
      op.delete({ prefix: `${openRuns.slice(0, -1)}@` }),
      op.delete({ prefix: keys.historyPrefix(name) }),
    ]
    const jobExists: Compare = compare(keys.job(name)).exists()
    for (let tries = 1; ; tries++) {
      try {
        const { succeeded } = await this.#client
          .txn()
          .if(jobExists)
          .then(...ops)
          .commit(options)
        return succeeded || tries > 1
      } catch (error) {
        if (!isOutcomeUnknown(error) || tries >= TRIES_MAX) throw error
        await pause(this.#client, RETRY_MS, options.signal)
      }
    }
  }

  /** Returns every job with its state, sorted by name. */
  async list(options: RequestOptions): Promise<JobInfo[]> {
    const index = await this.read(options)
    const placement = new Placement(index)
    const nowMs = this.#client.clock.wall()
    const names = [...index.jobs.keys()].sort()
    return names.map((name) => createJobInfo(index, placement, name, nowMs))
  }

  /** Returns the next ticks of a job, even if it is paused. */
  async next(name: string, count: number, options: RequestOptions): Promise<number[]> {
    checkInteger(count, 'count', 1, 10_000)
    const index = await this.read(options)
    const job = index.jobs.get(name)
    if (job === undefined)
      throw new ConclaveError('not-found', `There is no job '${name}' in the group.`)
    const { state } = index.lanes.get(name) ?? {}
    const countedMs = computeCountedUpToMs({ job, state, floorMs: job.value.sinceMs })
    return listUpcomingTicks(job.ticks, Math.max(countedMs, this.#client.clock.wall()), count)
  }
}

function createJobInfo(
  index: LiveIndex,
  placement: Placement,
  name: string,
  nowMs: number,
): JobInfo {
  const job = index.jobs.get(name)!
  const lanes = [...index.lanes.values()].filter(({ id }) => id.job === name)
  const paused = index.pausesFor(name).find((pause) => pause?.value.paused)?.value
  const counters: Record<string, Omit<LaneState, 'by'>> = {}
  const running: RunningRun[] = []
  let lastMs = nowMs
  let waiting = 0
  for (const { id, state, markers, openRuns } of lanes) {
    if (state !== undefined) {
      const { by: _by, ...counter } = state.value
      counters[id.lane] = counter
      lastMs = Math.max(lastMs, computeCountedUpToMs({ job, state, floorMs: job.value.sinceMs }))
    }
    for (const { value } of openRuns.values()) if (value.phase === 'waiting') waiting++
    for (const [run, { value, createRevision: fencingToken }] of markers) {
      const { by: _by, ...mark } = value
      const { scheduledMs = 0, attempt = 1 } = openRuns.get(run)?.value ?? {}
      running.push({ ...mark, run, lane: id.lane, scheduledMs, attempt, fencingToken })
    }
  }
  const { runsMax = Number.POSITIVE_INFINITY } = job.value
  const isOver = Object.values(counters).some(({ ticks }) => ticks >= runsMax)
  const nextMs = paused === undefined && !isOver ? job.ticks.next(lastMs) : undefined
  const nodes = placement.eligibleFor(name)
  return { job: withRetryNames(job.value), paused, nextMs, nodes, counters, running, waiting }
}
