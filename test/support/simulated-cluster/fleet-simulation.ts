/** Many clients at unequal distances on the virtual clock, and what their operations cost. */

import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { silentLog } from '../../../client/host/log.js'
import { computeFairness, sum } from '../fairness.js'
import { RecipeSimulation, type Worker } from './recipe-simulation.js'

/** What a fleet has done. Requests and events are for one operation, of all clients together. */
export interface FleetResult {
  readonly requests: number
  readonly events: number
  /** Jain's index: 1 if all clients got the same share, 1/n if one got everything. */
  readonly fairness: number
  /** Operations of each client. */
  readonly shares: readonly number[]
  readonly elapsedMs: number
}

const CALLS = 'tracing:conclave:call:asyncEnd'

/** A simulated cluster with a fleet of clients. */
export class FleetSimulation extends RecipeSimulation {
  /**
   * Connects clients that are 2 to 4 ms away, and a last one that is 80 ms away.
   *
   * @param server `etcd`: the clients use nothing that etcd lacks.
   */
  async addFleet(count: number, server: 'conclave' | 'etcd' = 'conclave'): Promise<Worker[]> {
    const fleet = Array.from({ length: count }, (_, i) => {
      const worker = this.worker(
        `w${this.workers.length}`,
        silentLog,
        server === 'etcd' ? 'off' : 'auto',
      )
      worker.link.distanceMs = i > 0 && i === count - 1 ? 80 : 2 + (i % 3)
      worker.link.dropsRebase = server === 'etcd'
      return worker
    })
    await this.settle(Promise.all(fleet.map(({ client }) => client.kv.put('warm', ''))))
    return fleet
  }

  /**
   * Each client calls again as soon as it is served, until `count` operations have ended and each
   * client has had one. The fairness leaves out the last client, which is slower by its distance.
   *
   * @throws the first error of an operation.
   */
  async drive(
    operations: readonly (() => Promise<unknown>)[],
    count: number,
  ): Promise<FleetResult> {
    const shares = operations.map(() => 0)
    const countEvents = () => sum(this.workers.map(({ events }) => events.count))
    const [eventsBefore, startMs] = [countEvents(), this.now]
    let [requests, done] = [0, 0]
    const onCall = (trace: unknown) => {
      if (!/KeepAlive/.test((trace as { method: string }).method)) requests++
    }
    const isOver = () => done >= count && !shares.includes(0)
    const loop = async (operation: () => Promise<unknown>, i: number) => {
      while (!isOver()) {
        await operation()
        if (!isOver()) shares[i]!++
        if (++done > 20 * count) throw new Error(`Some clients are never served: ${shares}`)
      }
    }
    subscribe(CALLS, onCall)
    await this.settle(Promise.all(operations.map(loop))).finally(() => unsubscribe(CALLS, onCall))
    const near = shares.slice(0, Math.max(1, shares.length - 1))
    return {
      requests: requests / done,
      events: (countEvents() - eventsBefore) / done,
      fairness: computeFairness(near),
      shares,
      elapsedMs: this.now - startMs,
    }
  }
}
