/**
 * Cron nodes that start and stop, and jobs whose schedules and times change while they run.
 *
 * Each job contains the wall-clock time at which it was put, so that the checker can tell from the
 * log when the job's start and end times took effect.
 */

import { ConclaveError } from '../../../client/index.js'
import { Cron, type CronJob, type RunContext } from '../../../recipes/index.js'
import type { CronCall } from '../../checkers/cron-rules.js'
import type { SeededRandom } from '../random.js'
import type { Worker, Workload, WorkloadRow } from './worker.js'

/** The group to which all nodes belong. */
export const CRON_GROUP = 'jobs'

const SCHEDULES = [
  '* * * * * *',
  '*/2 * * * * *',
  '*/5 * * * * *',
  '@every 700ms',
  // Due only once a year, so the job pauses. When its schedule changes again, it must not catch up
  // on ticks from the pause. Listed twice, so that this happens more often.
  '0 0 0 1 1 *',
  '0 0 0 1 1 *',
]
const CATCH_UPS = [{ catchUp: 'skip' }, { catchUp: 'one' }, { catchUp: 'all' }, {}] as const
const NODE_COUNTS = [1, 1, 5]
const RUN_MS_MAX = 1_500
/** Interval at which a handler checks that it still holds its run, in milliseconds. */
const POLL_INTERVAL_MS = 50
/** Maximum difference between a time in a job and the current time, in milliseconds. */
const TIMES_MS_MAX = 20_000

class CronNodes implements Workload {
  readonly #worker: Worker
  readonly #random: SeededRandom
  #cron: Cron | undefined

  constructor(worker: Worker, random: SeededRandom) {
    this.#worker = worker
    this.#random = random
  }

  async step(): Promise<void> {
    const random = this.#random
    if (this.#cron === undefined) this.#startNodes()
    const cron = this.#cron!
    const n = random.between(1, this.#worker.plan.locks)
    const action = random.weighted({ schedule: 6, time: 3, pause: 0.5, resume: 2, leave: 0.5 })
    try {
      if (action === 'schedule') await cron.put(this.#createRepeatedJob(`beat-${n}`), this.#options)
      else if (action === 'time') await cron.put(this.#createSingleJob(`once-${n}`), this.#options)
      else if (action === 'pause') await cron.pause({ job: `beat-${n}`, ...this.#options })
      else if (action === 'resume') await cron.resume({ job: `beat-${n}`, ...this.#options })
      else this.#leave()
    } catch (error) {
      if (!(error instanceof ConclaveError)) throw error
    }
  }

  get #options() {
    return { timeoutMs: this.#worker.timeoutMs, signal: this.#worker.stopping }
  }

  #createRepeatedJob(name: string): CronJob {
    const random = this.#random
    const putMs = this.#worker.client.clock.wall()
    const bound = () => putMs + random.between(-TIMES_MS_MAX, TIMES_MS_MAX)
    return {
      name,
      schedule: random.pick(SCHEDULES),
      ...random.pick(CATCH_UPS),
      data: { putMs },
      ...(random.chance(0.2) && { endMs: bound() }),
      ...(random.chance(0.1) && { startMs: bound() - 2 * TIMES_MS_MAX }),
    }
  }

  /** Creates a job that runs once, at a random time around now. */
  #createSingleJob(name: string): CronJob {
    const putMs = this.#worker.client.clock.wall()
    const atMs = Math.floor(putMs) + this.#random.between(-TIMES_MS_MAX, TIMES_MS_MAX)
    return { name, runAtMs: atMs, data: { putMs } }
  }

  /** Runs one node for a while, or so many that some stand by. The next ones have the same names. */
  #startNodes(): void {
    const { client, plan, process } = this.#worker
    const nodes = Array.from({ length: this.#random.pick(NODE_COUNTS) }, (_, i) => {
      const options = {
        node: i === 0 ? process : `${process}-${i}`,
        ttlSeconds: plan.leaseTtlSecondsMax,
      }
      const cron = new Cron(client, CRON_GROUP, options)
      for (let n = 1; n <= plan.locks; n++)
        for (const name of [`beat-${n}`, `once-${n}`]) cron.handle(name, (run) => this.#run(run))
      return cron
    })
    this.#cron = nodes[0]
    for (const cron of nodes) this.#worker.trackUntilStop(this.#runNode(cron, nodes[0]!))
  }

  async #runNode(cron: Cron, first: Cron): Promise<void> {
    const starting = cron.start().catch((error) => {
      if (!(error instanceof ConclaveError)) throw error
    })
    const { stopping } = this.#worker
    while (this.#cron === first && !stopping.aborted) await this.#worker.sleep(1_000)
    await cron.close({ drainMs: 0 })
    await starting
  }

  #leave(): void {
    this.#cron = undefined
  }

  async #run(run: RunContext): Promise<void> {
    const { material, process, recorder } = this.#worker
    const { job, lane, scheduledMs, attempt, fencingToken } = run
    const startMs = recorder.nowMs
    const call = { job, lane, node: process, scheduledMs, attempt, fencingToken, startMs }
    const record: { -readonly [K in keyof CronCall]: CronCall[K] } = { ...call, heldUntilMs: 0 }
    material.cronCalls.push(record)
    this.#worker.log(`${job} runs for ${scheduledMs}, token ${fencingToken}`)
    const endMs = startMs + this.#random.between(0, RUN_MS_MAX)
    while (run.held && !run.signal.aborted) {
      record.heldUntilMs = recorder.nowMs
      if (recorder.nowMs >= endMs) return
      await this.#worker.sleep(POLL_INTERVAL_MS, run.signal)
    }
  }
}

/** Cron nodes and jobs. */
export const cron: WorkloadRow = {
  usualWeight: 3,
  make: (worker, random) => new CronNodes(worker, random),
}
