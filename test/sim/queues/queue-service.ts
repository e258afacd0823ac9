/** A process that consumes a queue for as long as it lives, and enqueues, changes and awaits items. */

import { type Client, ConclaveError } from '../../../client/index.js'
import { sleep } from '../../../client/internal.js'
import { type Consumer, ItemFailedError, Queue, type QueueItem } from '../../../recipes/index.js'
import { shrinkWindows } from '../../../recipes/queue/dispatcher/window-sizes.js'
import type { CancelRecord, DeliveryRecord, ResultRecord } from '../../checkers/queue-record.js'
import type { ClientProcess } from '../../simulator/simulation.js'
import { exponentialMs } from '../../support/fork-random.js'
import type { SeededRandom } from '../../support/random.js'
import { QUEUE_ATTEMPTS_MAX } from '../../support/workloads/queue.js'
import type { QueuePlan } from '../plans/plan.js'
import type { ServiceEnvironment } from '../runs/services.js'

/** Name of the queue. */
export const SERVICE_QUEUE = 'jobs'

const CALLS = {
  enqueue: 20,
  run: 8,
  result: 4,
  cancel: 4,
  upsert: 8,
  pause: 2,
  resume: 2,
  requeue: 2,
  limit: 1,
  resize: 1,
}
/** Lengths of values. Up to 510 fit into the record of their item, as JSON. */
const VALUE_LENGTHS = [0, 0, 0, 0, 0, 510, 511, 900]
const HANDLERS_MAX = 4
const DELAY_MS_MAX = 1_000
const PAUSE_MS_MAX = 1_000

/** One process. */
export class QueueService {
  readonly process: ClientProcess
  /** The calls that have not settled. */
  readonly calls = new Set<string>()
  readonly #environment: ServiceEnvironment<QueuePlan>
  readonly #random: SeededRandom
  readonly #client: Client
  readonly #queue: Queue<string, string, string>
  readonly #consumer: Consumer<string>
  #count = 0

  constructor(name: string, environment: ServiceEnvironment<QueuePlan>) {
    const { simulation, work, endpoints, material, plan } = environment
    const random = simulation.fork(`service ${name}`)
    this.#environment = environment
    this.#random = random
    this.process = environment.createProcess(name)
    this.#client = this.process.connect(endpoints, {
      pipeline: random.chance(work.pipelineShare) ? 'auto' : 'off',
      sessionTtlSeconds: work.sessionTtlSeconds,
    })
    if (plan.pageKeys) shrinkWindows(this.#client, plan.pageKeys)
    this.#queue = new Queue(this.#client, SERVICE_QUEUE, {
      owner: name,
      ttlSeconds: random.between(work.leaseTtlSecondsMin, work.leaseTtlSecondsMax),
      attemptsMax: QUEUE_ATTEMPTS_MAX,
      backoffMs: () => random.pick([0, 0, 50, 300]),
      ...(plan.keptCount > 0 && { keep: { done: { count: plan.keptCount } } }),
    })
    this.#consumer = this.#queue
      .consume((item, signal) => this.#handle(item, signal), {
        concurrency: random.between(1, HANDLERS_MAX),
        prefetch: random.pick([0, 0, 2]),
      })
      .on('acked', ({ id, fencingToken }) => {
        material.queues.deliveries.findLast(
          (one) => one.id === id && one.token === fencingToken,
        )!.ack = 'done'
      })
      .on('error', (error) => this.#onError(error))
    void this.#makeCalls()
  }

  /** Shuts down as in a deployment. */
  async close(): Promise<void> {
    await this.#queue
      .close({ drainMs: this.#random.pick([0, 500]) })
      .catch((error) => this.#onError(error))
    this.process.kill()
  }

  async #makeCalls(): Promise<void> {
    const [{ plan, signal }, queue, random] = [this.#environment, this.#queue, this.#random]
    const calls: Record<keyof typeof CALLS, () => Promise<unknown>> = {
      enqueue: () => this.#enqueue(),
      run: () => {
        const { value, ...options } = this.#drawItem()
        return this.#recordResult(options.id, queue.run(value, options))
      },
      result: () => this.#withRecentItem((id) => this.#recordResult(id, queue.result(id))),
      cancel: () => this.#withRecentItem((id) => this.#cancel(id)),
      upsert: () => this.#withRecentItem((id) => this.#upsert(id)),
      pause: async () => {
        await queue.pause()
        await this.process.sleep(random.between(0, PAUSE_MS_MAX))
        await queue.resume()
      },
      // The process that has paused the queue may have died.
      resume: () => queue.resume(),
      requeue: () => (random.chance(0.7) ? queue.dead.requeueAll() : queue.dead.purgeAll()),
      limit: () => queue.setLimits(random.pick(plan.limits)),
      resize: async () => this.#consumer.setConcurrency(random.between(1, HANDLERS_MAX)),
    }
    queue.setLimits(plan.limits[0]!).catch((error) => this.#onError(error))
    while (!signal.aborted) {
      const kind = random.weighted(CALLS)
      const call = `${kind} ${this.process.name}#${++this.#count}`
      this.calls.add(call)
      this.#log(call)
      void calls[kind]()
        .catch((error) => this.#onError(error))
        .then(() => this.calls.delete(call))
      await this.process.sleep(exponentialMs(random, (1_000 * plan.services) / plan.callsPerSecond))
    }
  }

  #drawItem() {
    const [{ plan }, random] = [this.#environment, this.#random]
    const id = `${this.process.name}#${this.#count++}-${random.pick(VALUE_LENGTHS)}`
    return {
      id,
      value: getValue(id),
      priority: random.pick([0, 0, 0, 1]),
      delayMs: random.chance(0.1) ? random.between(1, DELAY_MS_MAX) : 0,
      ...(random.chance(plan.groupedShare) && {
        group: `g${random.between(1, plan.groups)}`,
        whenDead: random.pick(['continue', 'hold'] as const),
      }),
    }
  }

  async #enqueue(): Promise<void> {
    const random = this.#random
    const items = Array.from({ length: random.pick([1, 1, 2, 6]) }, () => {
      const { id, ...item } = this.#drawItem()
      return { ...item, keepResult: random.chance(0.3), ...(random.chance(0.5) && { id }) }
    })
    for (const { id, duplicate } of await this.#queue.enqueueMany(items)) {
      this.#environment.material.queues.enqueues.push({
        process: this.process.name,
        queue: SERVICE_QUEUE,
        id,
        outcome: 'done',
      })
      if (duplicate) this.#report('queue Q2', `the new item ${id} was reported as a duplicate`)
      this.#log(`enqueued ${id}`)
    }
  }

  async #withRecentItem(use: (id: string) => Promise<void>): Promise<void> {
    const { enqueues, deliveries } = this.#environment.material.queues
    const ids = [...enqueues.slice(-3), ...deliveries.slice(-3)].map(({ id }) => id)
    if (ids.length > 0) await use(this.#random.pick(ids))
  }

  async #upsert(id: string): Promise<void> {
    const { value, priority, delayMs } = this.#drawItem()
    const record = { queue: SERVICE_QUEUE, id, value: JSON.stringify(value), isDone: false }
    this.#environment.material.queues.upserts.push(record)
    await this.#queue.upsert(id, value, { priority, delayMs })
    record.isDone = true
    this.#log(`upserted ${id}: ${value.trim()}`)
  }

  async #cancel(id: string): Promise<void> {
    const record: CancelRecord = { queue: SERVICE_QUEUE, id }
    this.#environment.material.queues.cancels.push(record)
    record.isCancelled = await this.#queue.cancel(id)
    this.#log(`cancelled ${id}: ${record.isCancelled}`)
  }

  async #recordResult(id: string, result: Promise<string>): Promise<void> {
    const { simulation, material } = this.#environment
    const askedMs = simulation.clock.now()
    this.#log(`awaits ${id}`)
    const end = await result.then((output) => ({ outcome: 'done' as const, output }), toFailure)
    material.queues.results.push({ queue: SERVICE_QUEUE, id, askedMs, ...end })
    this.#log(`result of ${id}: ${end.outcome}`)
  }

  async #handle(item: QueueItem<string>, signal: AbortSignal): Promise<string> {
    const [{ plan, material }, random] = [this.#environment, this.#random]
    const { id, attempt, value, fencingToken: token } = item
    const record: DeliveryRecord = {
      process: this.process.name,
      queue: SERVICE_QUEUE,
      id,
      attempt,
      token,
      value: JSON.stringify(value),
      ack: undefined,
    }
    material.queues.deliveries.push(record)
    this.#log(`has ${id}, attempt ${attempt}, token ${token}`)
    const isUpserted = material.queues.upserts.some(
      (one) => one.id === id && one.value === record.value,
    )
    if (!isUpserted && value !== getValue(id.includes('#') ? id : value.trim()))
      this.#report('queue Q1', `item ${id} has the value ${value}`)
    if (random.chance(0.05)) item.progress(token)
    // Slow handlers would only prolong the end of the run.
    const workMs = this.#environment.signal.aborted ? 0 : random.between(0, plan.workMsMax)
    // Some handlers ignore their signal.
    await sleep(this.#client.clock, workMs, random.pick([signal, undefined]))
    record.output = `${id} with token ${token}`
    if (random.chance(plan.failureShare)) throw new Error(record.output)
    return record.output
  }

  #onError(error: unknown): void {
    if (
      error instanceof ConclaveError &&
      (error.transient ||
        error.outcomeUnknown ||
        ['closed', 'deadline-exceeded'].includes(error.code))
    )
      this.#log(`failed with ${error.code}`)
    else this.#report('unexpected', `${this.process.name}: ${(error as Error).stack ?? error}`)
  }

  #report(rule: string, message: string): void {
    this.#environment.material.violations.push({ rule, message })
  }

  #log(event: string): void {
    this.#environment.simulation.log.add(this.process.name, event)
  }
}

/** Returns the value for a name that ends in its length. */
function getValue(name: string): string {
  return name.padEnd(Number(name.split('-')[1]))
}

/** @throws the error, unless it says how an item has ended. */
function toFailure(error: unknown): Pick<ResultRecord, 'outcome' | 'output'> {
  if (error instanceof ItemFailedError)
    return {
      outcome: error.failure.code === 'lost' ? 'lost' : 'failed',
      output: error.failure.message,
    }
  if (error instanceof ConclaveError && (error.code === 'cancelled' || error.code === 'not-found'))
    return { outcome: error.code }
  throw error
}
