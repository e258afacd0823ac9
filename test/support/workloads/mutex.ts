/**
 * Mutexes that are acquired, used for writes to a fenced register, and released.
 *
 * Some holders ignore their signal and continue to write after they have lost the lock, like a
 * process that was paused. The register must reject such writes once the next holder has written to
 * it. Sometimes, an operator deletes a key from the queue.
 */

import { ConclaveError } from '../../../client/index.js'
import { LostError, Mutex, type Session } from '../../../recipes/index.js'
import type { SeededRandom } from '../random.js'
import { deleteQueueKey } from './delete-queue-key.js'
import { writeFenced } from './fenced-register.js'
import { HoldRecorder } from './hold-recorder.js'
import { SessionProvider } from './session-provider.js'
import { toWaitLimit, type Worker, type Workload, type WorkloadRow } from './worker.js'

/** Maximum number of concurrent holders and waiters per process. */
const CONTENDERS_MAX = 2
const WAIT_MS_MAX = 15_000
const HOLD_MS_MAX = 3_000
const WRITES_MAX = 3

class Mutexes implements Workload {
  readonly #worker: Worker
  readonly #random: SeededRandom
  readonly #sessions: SessionProvider
  #contenders = 0

  constructor(worker: Worker, random: SeededRandom) {
    this.#worker = worker
    this.#random = random
    this.#sessions = new SessionProvider(worker, random)
  }

  async step(): Promise<void> {
    if (this.#random.chance(0.05))
      return deleteQueueKey(this.#worker, this.#random, this.#someName())
    if (this.#contenders >= CONTENDERS_MAX) return
    this.#contenders++
    this.#worker.trackUntilStop(this.#contend().finally(() => this.#contenders--))
  }

  #someName(): string {
    return `lock/${this.#random.between(1, this.#worker.plan.locks)}`
  }

  async #contend(): Promise<void> {
    const name = this.#someName()
    const session = await this.#sessions.get()
    if (session === undefined) return
    try {
      await this.#hold(session, name)
    } catch (error) {
      if (!(error instanceof ConclaveError || error instanceof LostError)) throw error
    }
  }

  async #hold(session: Session, name: string): Promise<void> {
    const { recorder, stopping: signal } = this.#worker
    const mutex = new Mutex(session, name)
    const asked = recorder.nextMoment()
    const timeoutMs = this.#random.between(100, WAIT_MS_MAX)
    const options = timeoutMs % 2 === 0 ? { timeoutMs } : { signal, timeoutMs }
    const lock = this.#random.chance(0.2)
      ? await mutex.tryAcquire(options)
      : await mutex.acquire(toWaitLimit(options))
    if (lock === undefined) return
    const request = { recipe: 'mutex' as const, name, leaseId: session.id, asked }
    const holding = new HoldRecorder(this.#worker, request, lock)
    await this.#work(name, lock.fencingToken, lock.signal)
    // Simulate a crashed holder, whose lease expires or ends with the session.
    if (this.#random.chance(0.1)) session.orphan()
    else if (!lock.signal.aborted) await holding.release(() => lock.release())
  }

  /** Writes at intervals until the lock is lost, or longer if the holder ignores its signal. */
  async #work(name: string, fencingToken: number, lost: AbortSignal): Promise<void> {
    const { stopping } = this.#worker
    const checks = this.#random.chance(0.8)
    const writes = this.#random.between(0, WRITES_MAX)
    for (let i = 0; i < writes && !stopping.aborted; i++) {
      await this.#worker.sleep(this.#random.between(0, HOLD_MS_MAX / WRITES_MAX))
      if (checks && lost.aborted) return
      await writeFenced(this.#worker, `guarded/${name}`, fencingToken)
    }
  }
}

/** Mutexes. */
export const mutex: WorkloadRow = {
  usualWeight: 4,
  make: (worker, random) => new Mutexes(worker, random),
}
