/** Stores, removes and lists the jobs in a group. Needs no session. */

import {
  type Compare,
  ConclaveError,
  compare,
  type Keyspace,
  type Op,
  op,
  type RequestOptions,
} from '../../../client/index.js'
import { checkInteger, invalidArgument, pickRequestOptions } from '../../../client/internal.js'
import { hasCode } from '../../core/errors.js'
import { explainNoRoom, markBacklog } from '../../core/no-room.js'
import { Slices } from '../../core/slices.js'
import { checkJobZone } from './check-job.js'
import { isSameRecord, jobCodec } from './codecs.js'
import { putFirstCounters } from './first-counters.js'
import type { CronJob } from './job.js'
import { createJobInfo, type JobInfo } from './job-info.js'
import { assertSameJob } from './job-names.js'
import { createJobRecord, EARLIER_MIN, trimSchedules } from './job-record.js'
import { computeCountedUpToMs, hasOtherDelay } from './job-times.js'
import type { CronKeys } from './keys.js'
import type { LiveIndex } from './live-index.js'
import { readCounters, readGroup, readJob } from './read-group.js'
import { retryUnknownOutcome } from './requests.js'
import { listUpcomingTicks } from './ticks.js'
import { compareFence, type JobPut, settlePut } from './unanswered-put.js'

/** Result of {@link JobStore.put}. */
export interface PutResult {
  readonly isWritten: boolean
  /** A revision at which the job existed. */
  readonly revision: number
  /** Whether the caller probably expects `runInMs` to run the job again, which it does not. */
  readonly isDelayIgnored?: boolean
}

/** State of the only tick of a stored job with `runAtMs`. */
interface SingleTickState {
  /** Revision of the job's record. */
  readonly modRevision: number
  /** Whether the tick has started, or was missed or skipped. */
  readonly isHandled: boolean
  readonly isRunningHere: boolean
  /** Conditions that hold until a node handles the tick. Empty if one has. */
  readonly guards: Compare[]
}

const CONFLICTS_MAX = 10
/** Upper bound on the earlier jobs of a chain that a put compares. etcd allows 128 conditions. */
const CHAIN_GUARDS_MAX = 100

/** The stored jobs of one group. */
export class JobStore {
  readonly #client: Keyspace
  readonly #keys: CronKeys
  readonly #node: string

  constructor(client: Keyspace, keys: CronKeys, node: string) {
    this.#node = node
    this.#client = client
    this.#keys = keys
  }

  /**
   * Stores a job. Writes nothing if an identical job is already stored, unless it has
   * `removeWhenDone` and its run has started: then the put counts as a new job, as it would after
   * the removal.
   *
   * @param job a result of `toPlainJob`.
   * @param onlyNew whether to leave an existing job unchanged.
   */
  async put(job: CronJob, onlyNew: boolean, options: RequestOptions): Promise<PutResult> {
    const client = this.#client
    const nowMs = client.clock.wall()
    let chain = job.after === undefined ? [] : await this.#checkChain(job, options)
    const key = this.#keys.job(job.name)
    let firstRevision: number | undefined
    let unanswered: JobPut | undefined
    return retryUnknownOutcome(client, options, async (request) => {
      const putRevision = unanswered && (await settlePut(client, unanswered, request))
      if (putRevision !== undefined) return { isWritten: true, revision: putRevision }
      for (let conflicts = 0; conflicts < CONFLICTS_MAX + chain.length; conflicts++) {
        const read = await client.kv.getAll({ from: key, to: `${key}\0` }, request)
        const kv = read.kvs[0] ?? null
        const modRevision = kv?.modRevision ?? 0
        const stored = kv === null ? undefined : { value: kv.decode(jobCodec), modRevision }
        if (stored !== undefined) assertSameJob(job, stored.value)
        if (kv !== null && onlyNew) return { isWritten: false, revision: modRevision }
        // A program that puts a job with an abbreviation at every start must still start.
        if (job.timeZone !== stored?.value.timeZone) checkJobZone(job)
        let record = createJobRecord(job, nowMs, stored)
        const isSame = stored !== undefined && isSameRecord(record, stored.value)
        if (!isSame && record.times?.earlier?.[EARLIER_MIN])
          record = trimSchedules(record, await readCounters(client, this.#keys, job.name, request))
        if (stored) await putFirstCounters(client, this.#keys, stored, record, request)
        const keepsTime = record.runAtMs !== undefined && record.runAtMs === stored?.value.runAtMs
        const tick = keepsTime ? await this.#readSingleTick(job.name, request) : undefined
        if (keepsTime && tick?.modRevision !== modRevision) continue
        // Nodes that start together may each compute their own delay. One of them sets the time.
        firstRevision ??= modRevision
        const isOvertaken = isSame && modRevision !== firstRevision
        const isMoved = keepsTime && !isOvertaken && hasOtherDelay(job, stored!.value)
        const removesWhenDone = job.removeWhenDone || stored?.value.removeWhenDone
        const isNew = tick?.isHandled ? removesWhenDone : isMoved
        const isDelaySpent = tick?.isHandled && !isNew && job.runInMs !== undefined
        const isDelayIgnored = isDelaySpent === true && (isMoved || !isSame || tick.isRunningHere)
        if (isSame && !isNew) return { isWritten: false, revision: modRevision, isDelayIgnored }
        unanswered = {
          key,
          text: jobCodec.encode(isNew ? createJobRecord(job, nowMs) : record),
          fence: this.#keys.fence,
          readRevision: read.revision,
        }
        // Only a new link can complete a cycle, together with one that another call adds.
        const isNewLink = job.after?.job !== stored?.value.after?.job
        const txn = client
          .txn()
          .if(compare(key).modRevision('=', modRevision), compareFence(unanswered))
          .if(...(tick?.guards ?? []), ...(isNewLink ? chain : []))
          .then(op.put(key, unanswered.text))
        // A program that puts the same jobs at every start must still start.
        if (kv === null) markBacklog(txn, this.#keys.job(''))
        const { succeeded, revision } = await txn.commit(request).catch((error: unknown) => {
          const remedy = 'Remove the jobs that are done, or set removeWhenDone.'
          throw explainNoRoom(error, `the job '${job.name}'`, remedy)
        })
        if (succeeded) return { isWritten: true, revision, isDelayIgnored }
        if (isNewLink) chain = await this.#checkChain(job, request)
      }
      throw new ConclaveError(
        'conflict',
        `Could not store the job '${job.name}': other clients changed it ${CONFLICTS_MAX} times in the meantime.`,
      )
    })
  }

  /**
   * Deletes a job and its records. Active runs continue, but leave no history.
   *
   * @returns whether the job existed.
   */
  async remove(name: string, options: RequestOptions): Promise<boolean> {
    const key = this.#keys.job(name)
    let createRevision: number | undefined
    return retryUnknownOutcome(this.#client, options, async (request, isRetry) => {
      // A repeated or late request must not delete a job that was put after the removal.
      createRevision ??= (await this.#client.kv.get(key, request))?.createRevision
      if (createRevision === undefined) return false
      const { succeeded } = await this.#client
        .txn()
        .if(compare(key).createRevision('=', createRevision))
        .then(...createRemoveOps(this.#keys, name))
        .commit(request)
      return succeeded || isRetry
    })
  }

  /** Returns every job with its state, sorted by name. */
  async list(
    options: RequestOptions,
    countDue: (index: LiveIndex, name: string, nowMs: number) => number,
  ): Promise<JobInfo[]> {
    const { clock } = this.#client
    // A node that becomes a member between the two reads is in both.
    const { kvs } = await this.#client.kv.getAll(this.#keys.standbys, pickRequestOptions(options))
    const { index } = await readGroup(this.#client, this.#keys, options)
    for (const kv of kvs) index.put(kv)
    const nowMs = clock.wall()
    const slices = new Slices(clock)
    await slices.next()
    const infos: JobInfo[] = []
    // The names are in the order of their bytes already, so sorting them takes linear time.
    for (const name of [...index.jobs.keys()].sort()) {
      if (slices.count()) await slices.next()
      infos.push(createJobInfo(index, name, nowMs, countDue(index, name, nowMs)))
    }
    return infos
  }

  /** Returns the next ticks of a job, even if it is paused. */
  async next(name: string, count: number, options: RequestOptions): Promise<number[]> {
    checkInteger(count, 'count', 1, 10_000)
    const id = { job: name, lane: '' }
    const keys = this.#keys
    const { job, index } = await readJob(this.#client, keys, name, options, [keys.state(id)])
    const state = index.findLane(id)?.state
    const countedMs = computeCountedUpToMs({ job, state, floorMs: job.value.sinceMs })
    return listUpcomingTicks(job.ticks, Math.max(countedMs, this.#client.clock.wall()), count)
  }

  /** Returns undefined if the job has been removed. */
  async #readSingleTick(
    name: string,
    options: RequestOptions,
  ): Promise<SingleTickState | undefined> {
    const counters = this.#keys.statesOf(name)
    const ranges = [...counters, ...this.#keys.openRunsOf(name)]
    const read = await readJob(this.#client, this.#keys, name, options, ranges).catch((error) => {
      if (!hasCode(error, 'not-found')) throw error
    })
    if (read === undefined) return undefined
    const { job, index } = read
    const { runAtMs = 0, sinceMs, times } = job.value
    let [isHandled, isRunningHere, revision] = [false, false, 0]
    for (const { state, openRuns } of index.lanesOf(name)) {
      const runs = [...openRuns.values()].map(({ value }) => value)
      // A tick that waits for its first attempt is dropped if the job gets another time.
      const isWaiting = runs.some(
        ({ phase, attempt, scheduleSetMs = -1 }) =>
          phase === 'waiting' && attempt === 1 && scheduleSetMs === times?.atMs,
      )
      isHandled ||= !isWaiting && computeCountedUpToMs({ job, state, floorMs: sinceMs }) >= runAtMs
      isRunningHere ||= runs.some(({ node }) => node === this.#node)
      revision = Math.max(revision, state?.modRevision ?? 0)
    }
    const guards = counters.map((range) => compare(range).modRevision('<', revision + 1))
    const { modRevision } = job
    return { modRevision, isHandled, isRunningHere, guards: isHandled ? [] : guards }
  }

  /**
   * Rejects a job that would eventually run after itself.
   *
   * @returns conditions that hold while the earlier jobs of its chain are unchanged.
   * @throws {ConclaveError} `invalid-argument`.
   */
  async #checkChain({ name, after }: CronJob, options: RequestOptions): Promise<Compare[]> {
    const path = new Set([name])
    const guards: Compare[] = []
    let before = after?.job
    // The stored jobs may already contain a cycle.
    while (before !== undefined && !path.has(before)) {
      path.add(before)
      const kv = await this.#client.kv.get(this.#keys.job(before), pickRequestOptions(options))
      guards.push(compare(this.#keys.job(before)).modRevision('=', kv?.modRevision ?? 0))
      before = kv?.decode(jobCodec).after?.job
    }
    if (before !== name) return guards.slice(-CHAIN_GUARDS_MAX)
    const cycle = [...path, name].join(' < ')
    throw invalidArgument(`after.job must not lead back to the job itself: ${cycle}.`)
  }
}

/**
 * Returns the operations that delete a job and its records. The marker of an active run stays until
 * the run ends or the lease of its node expires.
 */
export function createRemoveOps(keys: CronKeys, name: string): Op[] {
  const ranges = [...keys.statesOf(name), ...keys.openRunsOf(name)]
  const history = [keys.historyPrefix(name), keys.droppedPrefix(name)].map((prefix) => ({ prefix }))
  return [keys.job(name), keys.pause(name), ...ranges, ...history].map((range) => op.delete(range))
}
