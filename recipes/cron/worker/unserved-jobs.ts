/** Finds jobs that no node can run. */

import { rendezvous } from '../../membership/rendezvous-order.js'
import type { LiveIndex } from '../store/live-index.js'
import type { Placement } from '../store/placement.js'

/** How long to wait for a node that can run a job before reporting the job, in milliseconds. */
const GRACE_PERIOD_MS = 5_000

/** Jobs that no node can run. Each of them is reported by one node in the group. */
export class UnservedJobs {
  readonly #node: string
  /** When each job was found to have no nodes; `Infinity` once it has been reported. */
  readonly #unservedSinceMs = new Map<string, number>()

  constructor(node: string) {
    this.#node = node
  }

  /** Checks whether a node can run the job. Call it when the job or the nodes have changed. */
  check(name: string, index: LiveIndex, placement: Placement, nowMs: number): void {
    const isServed = !index.jobs.has(name) || placement.eligibleFor(name).length > 0
    if (isServed) this.#unservedSinceMs.delete(name)
    else if (!this.#unservedSinceMs.has(name)) this.#unservedSinceMs.set(name, nowMs)
  }

  /** Checks all jobs. */
  checkAll(index: LiveIndex, placement: Placement, nowMs: number): void {
    for (const name of this.#unservedSinceMs.keys()) this.check(name, index, placement, nowMs)
    for (const name of index.jobs.keys()) this.check(name, index, placement, nowMs)
  }

  /** Returns the jobs that this node must report now. Returns each job only once. */
  takeJobsToReport(index: LiveIndex, nowMs: number): string[] {
    const due: string[] = []
    for (const [name, sinceMs] of this.#unservedSinceMs) {
      if (nowMs < sinceMs + GRACE_PERIOD_MS) continue
      this.#unservedSinceMs.set(name, Number.POSITIVE_INFINITY)
      const [reporter] = rendezvous([...index.members.keys()].sort(), name, 1)
      if (reporter === this.#node) due.push(name)
    }
    return due
  }
}
