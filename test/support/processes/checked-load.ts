/** A light load that runs while a test operates a cluster, and whose history is checked. */

import { connect } from '../../../client/index.js'
import type { Operation, Violation } from '../../checkers/operation.js'
import { ChangeObserver } from '../workloads/change-observer.js'
import {
  checkHistory,
  isAcknowledgedWrite,
  startRealWorkloads,
} from '../workloads/real-workloads.js'
import type { Workloads } from '../workloads/workloads.js'
import { type ProcessMember, waitFor } from './process-cluster.js'

const STEPS_PER_SECOND = 30

/** Reads, writes, transactions, watches, leases, locks and elections from five clients. */
export class CheckedLoad {
  readonly #observer: ChangeObserver
  readonly #workloads: Workloads
  readonly #compactions: Omit<Operation, 'id'>[] = []

  /** Starts the load on a cluster without keys. Endpoints may belong to future members. */
  constructor(endpoints: readonly string[]) {
    this.#observer = new ChangeObserver(endpoints, () => performance.now())
    this.#workloads = startRealWorkloads(1, STEPS_PER_SECOND, () =>
      connect({ endpoints, pipeline: 'off' }),
    )
  }

  /** Waits until the cluster has acknowledged `count` more writes. */
  async waitForWrites(count = 10): Promise<void> {
    const countWrites = () => this.#workloads.operations.filter(isAcknowledgedWrite).length
    const target = countWrites() + count
    await waitFor(`${count} acknowledged writes`, () => countWrites() >= target)
  }

  /** Returns a revision that the test may compact from now on, and records it for the checkers. */
  allowCompaction(): number {
    const { revision } = this.#observer
    const { at, ms } = this.#workloads.recorder.nextMoment()
    this.#compactions.push({
      process: 'operator',
      call: { kind: 'compaction', request: { revision, physical: false } },
      began: at,
      beganMs: ms,
      ended: Number.POSITIVE_INFINITY,
      endedMs: undefined,
      answer: undefined,
    })
    return revision
  }

  /**
   * Ends the load, and returns what the checkers find.
   *
   * @throws if watchers do not catch up, or the stores of `members` do not become equal.
   */
  async check(members: readonly ProcessMember[]): Promise<Violation[]> {
    const workloads = this.#workloads
    workloads.stop()
    await workloads.settled
    const { revision } = workloads
    await waitFor('all watchers', () => workloads.findLaggingWatchers(revision).length === 0)
    await workloads.close()
    const client = connect({ endpoints: members.map(({ endpoint }) => endpoint), pipeline: 'off' })
    try {
      await waitFor('all leases to expire', async () => (await client.lease.list()).length === 0)
    } finally {
      client.close()
    }
    await waitFor('equal stores', async () => {
      return new Set(await Promise.all(members.map((member) => member.hashKv()))).size === 1
    })
    await waitFor('the observer', async () => {
      return this.#observer.revision === (await members[0]!.status())?.header?.revision
    })
    const operations = [...workloads.operations]
    for (const one of this.#compactions) operations.push({ ...one, id: operations.length })
    return checkHistory(operations, workloads.material, this.#observer).violations
  }

  /** Closes all clients. */
  async close(): Promise<void> {
    this.#observer.close()
    await this.#workloads.close()
  }
}
