/** Fixture for queue tests: simulated processes that share a queue. */

import { silentLog } from '../../../client/host/log.js'
import { Queue, type QueueItem, type QueueOptions } from '../../../recipes/index.js'
import { RecipeSimulation, type Worker } from './recipe-simulation.js'

/** A process that uses the queue `q`. */
export interface QueueUser {
  readonly worker: Worker
  readonly queue: Queue<string>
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

  /** Returns the keys of all remaining items and claims: none once all items are done. */
  async leftovers(): Promise<string[]> {
    return (await this.keys()).filter(
      (key) => !/\/(seen|status\/worker|control|offer)\/|\/(tail|status\/removed)$/.test(key),
    )
  }
}
