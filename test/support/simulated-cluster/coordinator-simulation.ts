/** Fixture for coordinator tests: instances of services on a simulated cluster. */

import { silentLog } from '../../../client/host/log.js'
import { sleep } from '../../../client/internal.js'
import { Coordinator, type CoordinatorOptions } from '../../../recipes/index.js'
import { RecipeSimulation, type Worker } from './recipe-simulation.js'

/** A process with a coordinator. */
export interface ServiceInstance {
  readonly app: Coordinator
  readonly worker: Worker
  sleep(ms: number, signal?: AbortSignal): Promise<void>
}

/** A simulated cluster with instances of the service `orders`, unless they name another. */
export class CoordinatorSimulation extends RecipeSimulation {
  /** Warnings and errors of all instances. */
  readonly logged: string[] = []

  createInstance(instance: string, options: Partial<CoordinatorOptions> = {}): ServiceInstance {
    const warn = (line: string) => this.logged.push(line)
    const worker = this.worker(instance, { ...silentLog, warn, error: warn })
    const app = new Coordinator({ service: 'orders', instance, client: worker.client, ...options })
    return { app, worker, sleep: (ms, signal) => sleep(worker.clock, ms, signal) }
  }

  /** Returns how long a promise takes to resolve, in milliseconds. */
  async time(promise: Promise<unknown>): Promise<number> {
    const startMs = this.now
    let endMs = 0
    await this.settle(
      promise.then(() => {
        endMs = this.now
      }),
    )
    return endMs - startMs
  }
}
