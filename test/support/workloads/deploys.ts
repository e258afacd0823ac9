/**
 * Services that consume a queue and run cron jobs, and are closed and started again as in a rolling
 * deployment. Their callbacks throw values of every kind, hang, and enqueue while they drain.
 */

import { ConclaveError } from '../../../client/index.js'
import { waitForAbort } from '../../../recipes/core/retry/abort.js'
import { ODD_THROWN_VALUES } from '../../../recipes/core/thrown-values.test.fixture.js'
import { Cron, Queue, type QueueItem, type RunContext } from '../../../recipes/index.js'
import type { SeededRandom } from '../random.js'
import { CRON_GROUP } from './cron.js'
import { QUEUE_ATTEMPTS_MAX } from './queue.js'
import type { Worker, Workload, WorkloadRow } from './worker.js'

const QUEUE = 'deploys/queue'
const JOB = 'deployed'
const LIFE_MS_MAX = 10_000
const WORK_MS_MAX = 500
const DRAIN_MS_MAX = 500
/** A close that takes this much longer than its drain may have given up on a request. */
const CLOSE_MS = 2_000
const BEHAVIOURS = { works: 6, throws: 2, hangs: 1, enqueues: 1 }
/** The value with a message of 2 MB would only slow the run down. */
const THROWN_VALUES = ODD_THROWN_VALUES.slice(0, -1)

class Deploys implements Workload {
  readonly #worker: Worker
  readonly #random: SeededRandom
  /** The queue of the running service. */
  #queue: Queue<string> | undefined

  constructor(worker: Worker, random: SeededRandom) {
    this.#worker = worker
    this.#random = random
  }

  async step(): Promise<void> {
    if (this.#queue === undefined) this.#worker.trackUntilStop(this.#runService())
    await this.#enqueue(this.#queue!)
  }

  async #runService(): Promise<void> {
    const { client, plan, process, material, recorder } = this.#worker
    const random = this.#random
    const noteTrouble = () => {
      material.applications.hadTrouble = true
    }
    const ttlSeconds = plan.leaseTtlSecondsMax
    const queue = new Queue<string>(client, QUEUE, {
      ttlSeconds,
      attemptsMax: QUEUE_ATTEMPTS_MAX,
      backoffMs: () =>
        random.chance(0.3) ? this.#throwOddValue() : random.pick([0, 100, Number.NaN]),
      dedupSeconds: 3_600,
    })
    this.#queue = queue
    const limits = { concurrency: random.between(1, 3), prefetch: random.between(0, 3) }
    const consumer = queue.consume((item, signal) => this.#handle(queue, item, signal), limits)
    consumer.on('lost', noteTrouble).on('error', (error) => {
      if (error instanceof ConclaveError && error.transient) noteTrouble()
    })
    const cron = new Cron(client, CRON_GROUP, { node: `${process}-service`, ttlSeconds })
    const starting = this.#startCron(cron.handle(JOB, (run) => this.#run(run)))
    await this.#worker.sleep(random.between(100, LIFE_MS_MAX))
    const drainMs = random.between(0, DRAIN_MS_MAX)
    const closeEndsMs = recorder.nowMs + drainMs + CLOSE_MS
    await Promise.all([queue.close({ drainMs }), cron.close({ drainMs })]).catch(noteTrouble)
    if (recorder.nowMs > closeEndsMs) noteTrouble()
    await starting
    this.#queue = undefined
  }

  async #startCron(cron: Cron): Promise<void> {
    const { client, timeoutMs, stopping } = this.#worker
    const job = { name: JOB, schedule: '* * * * * *', handlerTimeoutMs: 2_000 }
    const put = cron.put(
      { ...job, data: { putMs: client.clock.wall() } },
      { timeoutMs, signal: stopping },
    )
    await Promise.all([put, cron.start()].map((call) => call.catch(ignoreClusterError)))
  }

  async #enqueue(queue: Queue<string>): Promise<void> {
    const { process, material, timeoutMs } = this.#worker
    const id = this.#worker.createUniqueName()
    const outcome = await queue.enqueue(id, { id, timeoutMs }).then(
      () => 'done' as const,
      (error) => {
        ignoreClusterError(error)
        return error.outcomeUnknown ? 'unknown' : 'failed'
      },
    )
    material.queues.enqueues.push({ process, queue: QUEUE, id, outcome })
  }

  async #handle(queue: Queue<string>, item: QueueItem<string>, signal: AbortSignal): Promise<void> {
    const { process, material } = this.#worker
    const { id, attempt, fencingToken: token } = item
    const behaviour = this.#random.weighted(BEHAVIOURS)
    const call = { id, attempt, hasThrown: false }
    material.applications.handlerCalls.push(call)
    material.queues.deliveries.push({ process, queue: QUEUE, id, attempt, token, ack: undefined })
    this.#worker.log(`${QUEUE} has ${id}, attempt ${attempt}, token ${token}, and ${behaviour}`)
    if (behaviour === 'hangs') await waitForAbort(signal)
    else await this.#worker.sleep(this.#random.between(0, WORK_MS_MAX), signal)
    signal.throwIfAborted()
    if (behaviour === 'enqueues') await this.#enqueue(queue)
    call.hasThrown = behaviour === 'throws'
    if (call.hasThrown) this.#throwOddValue()
  }

  async #run(run: RunContext): Promise<void> {
    const { material, process, recorder } = this.#worker
    const { job, lane, scheduledMs, attempt, fencingToken, signal } = run
    const startMs = recorder.nowMs
    const call = { job, lane, node: process, scheduledMs, attempt, fencingToken, startMs }
    material.cronCalls.push({ ...call, heldUntilMs: run.held ? startMs : 0 })
    const behaviour = this.#random.weighted(BEHAVIOURS)
    if (behaviour === 'hangs') await waitForAbort(signal)
    else await this.#worker.sleep(this.#random.between(0, WORK_MS_MAX), signal)
    if (behaviour === 'throws') this.#throwOddValue()
  }

  #throwOddValue(): never {
    throw this.#random.pick(THROWN_VALUES)[1]()
  }
}

function ignoreClusterError(error: unknown): undefined {
  if (!(error instanceof ConclaveError)) throw error
}

/** Rolling deployments of a service. */
export const deploys: WorkloadRow = {
  usualWeight: 3,
  make: (worker, random) => new Deploys(worker, random),
}
