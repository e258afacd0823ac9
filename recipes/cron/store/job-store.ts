/** Stores, removes and lists the jobs in a group. Needs no session. */

import {
  ConclaveError,
  compare,
  type Keyspace,
  type Op,
  op,
  type RequestOptions,
} from '../../../client/index.js'
import { invalidArgument } from '../../../client/internal.js'
import { checkInteger } from '../../checks/numbers.js'
import { checkJobName, checkJobZone } from './check-job.js'
import { type CronJob, jobCodec } from './job.js'
import { createJobInfo, type JobInfo } from './job-info.js'
import { createJobRecord } from './job-record.js'
import { computeCountedUpToMs } from './job-times.js'
import type { CronKeys } from './keys.js'
import { readGroup, readJob } from './read-group.js'
import { retryUnknownOutcome, toRequestOptions } from './requests.js'
import { Slices } from './slices.js'
import { listUpcomingTicks } from './ticks.js'

/** Result of {@link JobStore.put}. */
export interface PutResult {
  readonly isWritten: boolean
  /** A revision at which the job existed. */
  readonly revision: number
}

const CONFLICTS_MAX = 10

/** The stored jobs of one group. */
export class JobStore {
  readonly #client: Keyspace
  readonly #keys: CronKeys

  constructor(client: Keyspace, keys: CronKeys) {
    this.#client = client
    this.#keys = keys
  }

  /**
   * Stores a job. Writes nothing if an identical job is already stored.
   *
   * @param job a result of `toPlainJob`.
   * @param onlyNew whether to leave an existing job unchanged.
   */
  async put(job: CronJob, onlyNew: boolean, options: RequestOptions): Promise<PutResult> {
    const client = this.#client
    const nowMs = client.clock.wall()
    if (job.after !== undefined) await this.#checkChain(job, options)
    const key = this.#keys.job(job.name)
    let written: string | undefined
    return retryUnknownOutcome(client, options, async (request) => {
      for (let conflicts = 0; conflicts < CONFLICTS_MAX; conflicts++) {
        const kv = await client.kv.get(key, request)
        const modRevision = kv?.modRevision ?? 0
        // An earlier request with an unknown outcome was applied.
        if (kv !== null && kv.text() === written) return { isWritten: true, revision: modRevision }
        if (kv !== null && onlyNew) return { isWritten: false, revision: modRevision }
        const stored = kv === null ? undefined : { value: kv.decode(jobCodec), modRevision }
        // A program that puts a job with an abbreviation at every start must still start.
        if (job.timeZone !== stored?.value.timeZone) checkJobZone(job)
        const text = JSON.stringify(createJobRecord(job, nowMs, stored))
        if (kv?.text() === text) return { isWritten: false, revision: modRevision }
        written = text
        const { succeeded, revision } = await client
          .txn()
          .if(compare(key).modRevision('=', modRevision))
          .then(op.put(key, text))
          .commit(request)
        if (succeeded) return { isWritten: true, revision }
        written = undefined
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
    checkJobName(name)
    return retryUnknownOutcome(this.#client, options, async (request, isRetry) => {
      const { succeeded } = await this.#client
        .txn()
        .if(compare(this.#keys.job(name)).exists())
        .then(...createRemoveOps(this.#keys, name))
        .commit(request)
      return succeeded || isRetry
    })
  }

  /** Returns every job with its state, sorted by name. */
  async list(options: RequestOptions): Promise<JobInfo[]> {
    const { clock } = this.#client
    const { index } = await readGroup(this.#client, this.#keys, options)
    const nowMs = clock.wall()
    const slices = new Slices(clock)
    await slices.next()
    const infos: JobInfo[] = []
    // The names are in the order of their bytes already, so sorting them takes linear time.
    for (const name of [...index.jobs.keys()].sort()) {
      if (slices.count()) await slices.next()
      infos.push(createJobInfo(index, name, nowMs))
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

  /**
   * Rejects a job that would eventually run after itself.
   *
   * @throws {ConclaveError} `invalid-argument`.
   */
  async #checkChain({ name, after }: CronJob, options: RequestOptions): Promise<void> {
    const path = new Set([name])
    let before = after?.job
    // The stored jobs may already contain a cycle.
    while (before !== undefined && !path.has(before)) {
      path.add(before)
      const kv = await this.#client.kv.get(this.#keys.job(before), toRequestOptions(options))
      before = kv?.decode(jobCodec).after?.job
    }
    if (before !== name) return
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
  return [keys.job(name), keys.pause(name), ...ranges, { prefix: keys.historyPrefix(name) }].map(
    (range) => op.delete(range),
  )
}
