/** Fixture for tests of recipes that use sessions: simulated processes, each with a session. */

import { Session, type SessionOptions } from '../../../recipes/index.js'
import { RecipeSimulation, type Worker } from './recipe-simulation.js'

/** A process with a session. */
export interface SessionHolder {
  readonly worker: Worker
  readonly session: Session
}

/** A lock or another recipe that can list the participants in its queue. */
interface InspectableQueue {
  participants(): Promise<readonly unknown[]>
}

/** A simulated cluster whose processes have sessions. */
export class SessionSimulation extends RecipeSimulation {
  /** Creates a process with a session. */
  async createHolder(owner: string, options: SessionOptions = {}): Promise<SessionHolder> {
    const worker = this.worker(owner)
    const session = await this.settle(Session.create(worker.client, { owner, ...options }))
    return { worker, session }
  }

  /** Creates a process that takes over another process's session. */
  async resumeHolder({ session }: SessionHolder): Promise<SessionHolder> {
    session.orphan()
    const worker = this.worker(`heir of ${session.owner}`)
    return { worker, session: await this.settle(Session.resume(worker.client, session.id)) }
  }

  /** Waits until the queue on the server has this many participants. */
  async waitForQueueLength(queue: InspectableQueue, count: number): Promise<void> {
    for (let i = 0; i < 1_000; i++) {
      if ((await this.settle(queue.participants())).length === count) return
      await this.run(10)
    }
    throw new Error(`The queue did not reach ${count} participants`)
  }

  /** Whether the promise is still pending after `ms` of virtual time. */
  async isPending(promise: Promise<unknown>, ms = 500): Promise<boolean> {
    let pending = true
    const over = () => {
      pending = false
    }
    promise.then(over, over)
    await this.run(ms)
    return pending
  }
}

/** Number of unary calls and streams that a worker has started. */
export function countCalls(worker: Worker): number {
  return [...worker.calls.values()].reduce((sum, n) => sum + n, 0)
}
