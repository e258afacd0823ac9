/**
 * Leader selectors with leaders whose work completes, fails, or continues after the leadership has
 * been lost.
 *
 * Terms are recorded like those of an election and checked by the lock checker. This workload
 * itself checks that a process never does the work of two terms at once, unless the earlier work has
 * taken its signal, and has had its time to stop.
 */

import { LeaderSelector, type LeaderTerm, WorkStuckError } from '../../../recipes/index.js'
import type { SeededRandom } from '../random.js'
import { writeFenced } from './fenced-register.js'
import { HoldRecorder } from './hold-recorder.js'
import type { Worker, Workload, WorkloadRow } from './worker.js'

const RUN_MS_MAX = 30_000
const TERM_MS_MAX = 3_000
const WRITES_MAX = 3
const STOP_TIMEOUT_MS = 500

class LeaderSelectors implements Workload {
  readonly #worker: Worker
  readonly #random: SeededRandom
  #isRunning = false
  /** The terms whose work is in progress in this process, and from when each may run beside the next. */
  readonly #running = new Set<{ overdueAtMs: number }>()

  constructor(worker: Worker, random: SeededRandom) {
    this.#worker = worker
    this.#random = random
  }

  async step(): Promise<void> {
    if (this.#isRunning) return
    this.#isRunning = true
    const over = () => {
      this.#isRunning = false
    }
    this.#worker.trackUntilStop(this.#run().finally(over))
  }

  /** Runs a selector for a while and closes it. */
  async #run(): Promise<void> {
    const { client, plan, process, recorder } = this.#worker
    const name = `select/${this.#random.between(1, plan.locks)}`
    const ttlSeconds = this.#random.between(plan.leaseTtlSecondsMin, plan.leaseTtlSecondsMax)
    const options = { ttlSeconds, owner: process, stopTimeoutMs: STOP_TIMEOUT_MS }
    const selector = new LeaderSelector(client, name, options)
    let asked = recorder.nextMoment()
    let lost = new AbortController()
    selector.on('lost', (error) => lost.abort(error))
    const work = async (term: LeaderTerm) => {
      const ownLoss = new AbortController()
      lost = ownLoss
      const request = { recipe: 'election' as const, name, leaseId: leaseOf(term), asked }
      const { fencingToken, key } = term
      const holding = new HoldRecorder(this.#worker, request, {
        fencingToken,
        key,
        signal: ownLoss.signal,
      })
      const isOverdue = ({ overdueAtMs }: { overdueAtMs: number }) =>
        client.clock.now() >= overdueAtMs
      if (![...this.#running].every(isOverdue)) this.#reportConcurrentWork(name)
      const running = { overdueAtMs: Number.POSITIVE_INFINITY }
      this.#running.add(running)
      const signal = this.#random.chance(0.8) ? term.signal : undefined
      signal?.addEventListener('abort', () => {
        running.overdueAtMs = client.clock.now() + STOP_TIMEOUT_MS - 1
      })
      try {
        await this.#lead(name, fencingToken, signal)
      } finally {
        this.#running.delete(running)
        if (!ownLoss.signal.aborted) await holding.release(async () => {})
        // After that time, the selector may have campaigned again.
        if (!isOverdue(running)) asked = recorder.nextMoment()
      }
    }
    selector.start(work)
    await this.#worker.sleep(this.#random.between(1_000, RUN_MS_MAX))
    // A closed selector gives up on work that ignores its signal, and then emits no `lost`.
    const giveUp = client.clock.after(STOP_TIMEOUT_MS, () => lost.abort({ reason: 'stuck' }))
    try {
      await selector.close().finally(() => giveUp.cancel())
    } catch (error) {
      if (!(error instanceof WorkStuckError)) throw error
      // The selector has given up waiting for work that ignores its signal. Wait until the work is
      // done, because a process must not do the work of two terms at once.
      while (this.#running.size > 0)
        await this.#worker.sleep(STOP_TIMEOUT_MS, new AbortController().signal)
    }
  }

  /** Does the leader's work: writes at intervals. It may ignore the signal, and it may fail. */
  async #lead(name: string, fencingToken: number, signal: AbortSignal | undefined): Promise<void> {
    const writes = this.#random.between(0, WRITES_MAX)
    for (let i = 0; i < writes && !signal?.aborted; i++) {
      await this.#worker.sleep(this.#random.between(0, TERM_MS_MAX / WRITES_MAX))
      await writeFenced(this.#worker, `guarded/${name}`, fencingToken)
    }
    if (this.#random.chance(0.2)) throw new Error('This work fails')
  }

  #reportConcurrentWork(name: string): void {
    const message = `${this.#worker.process} does the work of two terms of ${name} at once`
    this.#worker.material.violations.push({ rule: 'leader selector', message })
  }
}

/** Returns the id of the lease, which is the last part of the key. */
function leaseOf({ key }: LeaderTerm): bigint {
  return BigInt(`0x${key.slice(key.lastIndexOf('/') + 1)}`)
}

/** Leader selectors. */
export const leaderSelector: WorkloadRow = {
  usualWeight: 2,
  make: (worker, random) => new LeaderSelectors(worker, random),
}
