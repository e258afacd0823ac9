/** Double barriers whose participants enter, stay and leave, give up, or crash. */

import { ConclaveError } from '../../../client/index.js'
import { BarrierFullError, DoubleBarrier, LostError } from '../../../recipes/index.js'
import type { DoubleBarrierRecord } from '../../checkers/double-barrier-record.js'
import type { SeededRandom } from '../random.js'
import { SessionProvider } from './session-provider.js'
import type { Worker, Workload, WorkloadRow } from './worker.js'

/** Number of concurrent participants per process, each with a session. */
const VISITORS = 2
const ENTER_MS_MAX = 15_000
const STAY_MS_MAX = 1_000
const LEAVE_MS_MAX = 20_000

/** A record that is still being written. */
type Pending = { -readonly [Field in keyof DoubleBarrierRecord]: DoubleBarrierRecord[Field] }

class DoubleBarriers implements Workload {
  readonly #worker: Worker
  readonly #random: SeededRandom
  /** Sessions of idle participants. */
  readonly #idle: SessionProvider[]

  constructor(worker: Worker, random: SeededRandom) {
    this.#worker = worker
    this.#random = random
    this.#idle = Array.from({ length: VISITORS }, () => new SessionProvider(worker, random))
  }

  async step(): Promise<void> {
    const sessions = this.#idle.pop()
    if (sessions === undefined) return
    const over = () => {
      this.#idle.push(sessions)
    }
    this.#worker.trackUntilStop(this.#visit(sessions).finally(over))
  }

  async #visit(sessions: SessionProvider): Promise<void> {
    const { process, recorder, material, stopping: signal } = this.#worker
    const session = await sessions.get()
    if (session === undefined) return
    const number = this.#random.between(1, this.#worker.plan.locks)
    const name = `meet/${number}`
    const count = 2 + (number % 2)
    const barrier = new DoubleBarrier(session, name, count)
    const visit: Pending = {
      process,
      name,
      count,
      key: session.keyUnder(`${name}/waiters`),
      asked: recorder.nextMoment(),
      entered: undefined,
      rejected: undefined,
      left: undefined,
    }
    material.visits.push(visit)
    try {
      const round = await barrier.enter({ signal, waitMs: this.#upTo(ENTER_MS_MAX) })
      visit.entered = { moment: recorder.nextMoment(), round }
      this.#worker.log(`${name} entered, round ${round}`)
      await this.#worker.sleep(this.#upTo(STAY_MS_MAX))
      // Simulate a crashed participant, whose lease expires.
      if (this.#random.chance(0.1)) return session.orphan()
      await barrier.leave({ waitMs: this.#upTo(LEAVE_MS_MAX) })
      visit.left = recorder.nextMoment()
      this.#worker.log(`${name} left, round ${round}`)
    } catch (error) {
      if (error instanceof BarrierFullError) visit.rejected = recorder.nextMoment()
      else if (!(error instanceof ConclaveError || error instanceof LostError)) throw error
    }
  }

  #upTo(ms: number): number {
    return this.#random.between(100, ms)
  }
}

/** Double barriers. */
export const doubleBarrier: WorkloadRow = {
  usualWeight: 2,
  make: (worker, random) => new DoubleBarriers(worker, random),
}
