/**
 * Queues whose items are enqueued, sometimes twice with the same id, and claimed. They are then
 * acknowledged, returned, or kept until the session ends. Dead letters are requeued.
 *
 * Bursts of enqueues and consumers with many handlers make calls share their transactions.
 * Some calls have short timeouts, so that their outcome is unknown.
 */

import { ConclaveError } from '../../../client/index.js'
import {
  LostError,
  Queue,
  QueueFullError,
  type QueueItem,
  type WaitOptions,
} from '../../../recipes/index.js'
import type { DeliveryRecord, EnqueueRecord } from '../../checkers/queue-record.js'
import type { SeededRandom } from '../random.js'
import { toWaitLimit, type Worker, type Workload, type WorkloadRow } from './worker.js'

/** Maximum number of attempts per item, the same for all consumers. */
export const QUEUE_ATTEMPTS_MAX = 3

/** Maximum number of concurrent claims per process. */
const CLAIMS_MAX = 3
const ITEMS_MAX = 4
const BURST_ITEMS_MAX = 100
const CONSUME_MS_MAX = 3_000
const WAIT_MS_MAX = 10_000
const WORK_MS_MAX = 2_000
const DELAY_MS_MAX = 3_000
const BACK_OFF_MS = 300

class Queues implements Workload {
  readonly #worker: Worker
  readonly #random: SeededRandom
  /** Queues by name. A closed queue is replaced. */
  readonly #queues = new Map<string, Queue<string>>()
  /** Ids that this process has used and may reuse. */
  readonly #ids: string[] = []
  readonly #enqueues: boolean
  #claims = 0

  constructor(worker: Worker, random: SeededRandom) {
    this.#worker = worker
    this.#random = random
    this.#enqueues = random.chance(0.7)
    worker.trackUntilStop(this.#closeAtTheEnd())
  }

  async step(): Promise<void> {
    const random = this.#random
    const name = `queue/${random.between(1, this.#worker.plan.locks)}`
    if (random.chance(0.02)) return this.#closeQueue(name)
    if (random.chance(0.05)) return this.#requeueDeadLetter(name)
    if (this.#enqueues && random.chance(0.02)) return this.#burst(name)
    if (this.#enqueues && random.chance(0.6)) return this.#enqueue(name)
    if (this.#claims >= CLAIMS_MAX) return
    this.#claims++
    this.#worker.trackUntilStop(this.#claim(name).finally(() => this.#claims--))
  }

  get #options(): WaitOptions {
    const timeoutMs = this.#random.between(10, WAIT_MS_MAX)
    return { signal: this.#worker.stopping, timeoutMs }
  }

  #queue(name: string): Queue<string> {
    const known = this.#queues.get(name)
    if (known !== undefined) return known
    const { client, plan, process } = this.#worker
    const queue = new Queue<string>(client, name, {
      ttlSeconds: plan.leaseTtlSecondsMax,
      owner: process,
      attemptsMax: QUEUE_ATTEMPTS_MAX,
      backoffMs: (attempts) => attempts * BACK_OFF_MS,
      // Longer than any run, so that a reused id is always a duplicate.
      dedupSeconds: 3_600,
    })
    this.#queues.set(name, queue)
    return queue
  }

  /** Enqueues many items at once, and then consumes the queue for a while. */
  async #burst(name: string): Promise<void> {
    const random = this.#random
    const enqueue = random.chance(0.5) ? this.#enqueue : this.#enqueueWithoutId
    const length = random.between(2, BURST_ITEMS_MAX)
    await Promise.all(Array.from({ length }, () => enqueue.call(this, name)))
    if (this.#worker.stopping.aborted) return
    const work = (item: QueueItem<string>) => this.#ack(item, this.#recordDelivery(name, item))
    const consumer = this.#queue(name).consume(work, { concurrency: BURST_ITEMS_MAX })
    await this.#worker.sleep(random.between(1, CONSUME_MS_MAX))
    await consumer.close({ drainMs: 0 })
  }

  async #enqueueWithoutId(name: string): Promise<void> {
    const { process, material } = this.#worker
    try {
      const id = await this.#queue(name).enqueue(this.#worker.createUniqueValue(), this.#options)
      material.queues.enqueues.push({ process, queue: name, id, outcome: 'done' })
    } catch (error) {
      if (!isExpected(error)) throw error
    }
  }

  async #enqueue(name: string): Promise<void> {
    const random = this.#random
    const reusesId = this.#ids.length > 0 && random.chance(0.1)
    const id = reusesId
      ? random.pick(this.#ids)
      : `${name.replace('/', '-')}-${this.#worker.createUniqueName()}`
    if (!id.startsWith(name.replace('/', '-'))) return
    this.#ids.push(id)
    const delayMs = random.chance(0.2) ? random.between(1, DELAY_MS_MAX) : 0
    const item = {
      value: this.#worker.createUniqueValue(),
      id,
      delayMs,
      priority: random.between(0, 2),
    }
    const { process, material } = this.#worker
    const recordOutcome = (outcome: EnqueueRecord['outcome']) => {
      material.queues.enqueues.push({ process, queue: name, id, outcome })
      this.#worker.log(`${name} enqueue ${id} ${outcome}`)
    }
    try {
      const [result] = await this.#queue(name).enqueueMany([item], this.#options)
      recordOutcome(result!.duplicate ? 'duplicate' : 'done')
    } catch (error) {
      if (!isExpected(error)) throw error
      recordOutcome(error instanceof ConclaveError && error.outcomeUnknown ? 'unknown' : 'failed')
    }
  }

  async #claim(name: string): Promise<void> {
    try {
      const max = this.#random.between(1, ITEMS_MAX)
      const items = await this.#queue(name).claim({ ...toWaitLimit(this.#options), max })
      await Promise.all(items.map((item) => this.#work(name, item)))
    } catch (error) {
      if (!isExpected(error)) throw error
    }
  }

  #recordDelivery(name: string, item: QueueItem<string>): DeliveryRecord {
    const { process, material } = this.#worker
    const { id, attempt, fencingToken: token } = item
    const record: DeliveryRecord = { process, queue: name, id, attempt, token, ack: undefined }
    material.queues.deliveries.push(record)
    this.#worker.log(`${name} has ${id}, attempt ${attempt}, token ${token}`)
    return record
  }

  async #work(name: string, item: QueueItem<string>): Promise<void> {
    const record = this.#recordDelivery(name, item)
    await this.#worker.sleep(this.#random.between(0, WORK_MS_MAX))
    const action = this.#random.weighted({ ack: 6, nack: 2, release: 1, keep: 1 })
    try {
      if (action === 'ack') await this.#ack(item, record)
      else if (action === 'nack') await item.nack()
      else if (action === 'release') await item.release()
    } catch (error) {
      if (!isExpected(error)) throw error
    }
  }

  async #ack(item: QueueItem<string>, record: DeliveryRecord): Promise<void> {
    try {
      await item.ack()
      record.ack = 'done'
    } catch (error) {
      if (error instanceof LostError) record.ack = 'lost'
      throw error
    }
  }

  /** Closes a queue, which ends its session and all of its claims. */
  async #closeQueue(name: string): Promise<void> {
    const queue = this.#queues.get(name)
    this.#queues.delete(name)
    await queue?.close({ drainMs: 0 })
  }

  async #requeueDeadLetter(name: string): Promise<void> {
    const { dead } = this.#queue(name)
    const { timeoutMs } = this.#worker
    try {
      const letters = await dead.list({ limit: 5, timeoutMs })
      if (letters.length > 0) await dead.requeue(this.#random.pick(letters).id, { timeoutMs })
    } catch (error) {
      if (!isExpected(error)) throw error
    }
  }

  async #closeAtTheEnd(): Promise<void> {
    const { stopping } = this.#worker
    await new Promise<void>((resolve) => {
      if (stopping.aborted) resolve()
      else stopping.addEventListener('abort', () => resolve(), { once: true })
    })
    await Promise.all([...this.#queues.values()].map((queue) => queue.close({ drainMs: 0 })))
  }
}

/** Whether the cluster or network can cause the error. */
function isExpected(error: unknown): boolean {
  return (
    error instanceof ConclaveError || error instanceof LostError || error instanceof QueueFullError
  )
}

/** Queues. */
export const queue: WorkloadRow = {
  usualWeight: 4,
  make: (worker, random) => new Queues(worker, random),
}
