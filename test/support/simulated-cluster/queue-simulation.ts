/** Fixture for queue tests: simulated processes that share a queue. */

import { silentLog } from '../../../client/host/log.js'
import type { TxnRequest } from '../../../client/wire/generated/rpc.js'
import {
  type ItemOptions,
  Queue,
  type QueueItem,
  type QueueOptions,
} from '../../../recipes/index.js'
import { RecipeSimulation, type Worker } from './recipe-simulation.js'

/** A process that uses the queue `q`. */
export interface QueueUser {
  readonly worker: Worker
  readonly queue: Queue<string>
}

const isHeld = (write?: { readonly key: Uint8Array }) =>
  write !== undefined && Buffer.from(write.key).includes('/v2/held/')

/** Whether a transaction claims items. */
export function isClaim({ success = [] }: Partial<TxnRequest>): boolean {
  return success.some(({ requestPut }) => isHeld(requestPut))
}

/** Whether a transaction acknowledges or returns items. */
export function isSettling({ success = [] }: Partial<TxnRequest>): boolean {
  return success.some(({ requestDeleteRange }) => isHeld(requestDeleteRange))
}

/** A simulated cluster whose processes share the queue `q`. */
export class QueueSimulation extends RecipeSimulation {
  /** Warnings of all processes that {@link createUser} has created. */
  readonly warnings: string[] = []

  /** Creates a process that uses the queue. */
  createUser(owner: string, options: QueueOptions<string> = {}): QueueUser {
    const worker = this.worker(owner, { ...silentLog, warn: (line) => this.warnings.push(line) })
    return { worker, queue: new Queue<string>(worker.client, 'q', { owner, ...options }) }
  }

  /** Starts consumers in new processes, in order: the first is the dispatcher, the second its deputy. */
  async startConsumers(
    count: number,
    handler: (item: QueueItem<string>, user: QueueUser, signal: AbortSignal) => unknown,
    { concurrency = 1, ...options }: QueueOptions<string> & { concurrency?: number } = {},
  ): Promise<QueueUser[]> {
    const users: QueueUser[] = []
    while (users.length < count) {
      const user = this.createUser(`consumer${this.workers.length}`, options)
      user.queue.consume((item, signal) => handler(item, user, signal), { concurrency })
      if (users.push(user) <= 2 || users.length === count) await this.run(100)
    }
    return users
  }

  /** Claims one item. */
  receive({ queue }: QueueUser, options = {}): Promise<QueueItem<string>> {
    return this.settle(queue.receive(options))
  }

  /** Enqueues values in order. @returns the ids of the items. */
  async enqueue({ queue }: QueueUser, ...values: string[]): Promise<string[]> {
    const ids = []
    for (const value of values) ids.push(await this.settle(queue.enqueue(value)))
    return ids
  }

  /** Enqueues `count` items whose values are a prefix and a number. @returns the values. */
  async fill(
    { queue }: QueueUser,
    count: number,
    options: ItemOptions = {},
    prefix = '',
  ): Promise<string[]> {
    const values = Array.from({ length: count }, (_, i) => `${prefix}${i}`)
    await this.settle(queue.enqueueMany(values.map((value) => ({ value, ...options }))))
    return values
  }

  /** Returns the keys of all remaining items and claims: none once all items are done. */
  async leftovers(): Promise<string[]> {
    return (await this.keys()).filter(
      (key) => !/\/(seen|status\/worker|control|offer)\/|\/(tail|status\/removed)$/.test(key),
    )
  }
}
