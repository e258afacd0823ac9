/** Many callers in one process use the same rate limiter, semaphore or mutex at the same moment. */

import { ConclaveError } from '../../../client/index.js'
import { Mutex, RateLimiter, Semaphore, type WaitOptions } from '../../../recipes/index.js'
import { LIMITER_BURST, WINDOW_RATE } from '../../checkers/application-rules.js'
import type { SeededRandom } from '../random.js'
import { HoldRecorder } from './hold-recorder.js'
import { SessionProvider } from './session-provider.js'
import { toWaitLimit, type Worker, type Workload, type WorkloadRow } from './worker.js'

const CALLERS_MAX = 20
const WAIT_MS_MAX = 5_000
const HOLD_MS_MAX = 100
const PERMITS = 4
/** Callers of a rate limiter that come alone, and without a signal, take its short path. */
const SPREAD_MS_MAX = 200
/** The bucket gains no token during a run, even if a wall clock is days ahead. */
const RATE = { limit: 1, intervalMs: 1e11, burst: LIMITER_BURST }
/** Time after which the processes go on to a new rate limiter, in milliseconds. */
const LIMITER_USE_MS = 3_000

class Crowds implements Workload {
  readonly #worker: Worker
  readonly #random: SeededRandom
  readonly #sessions: SessionProvider
  #isBusy = false

  constructor(worker: Worker, random: SeededRandom) {
    this.#worker = worker
    this.#random = random
    this.#sessions = new SessionProvider(worker, random)
  }

  async step(): Promise<void> {
    if (this.#isBusy) return
    this.#isBusy = true
    const recipe = this.#random.pick(['limiter', 'semaphore', 'mutex'] as const)
    const calls = Array.from({ length: this.#random.between(2, CALLERS_MAX) }, () =>
      (recipe === 'limiter' ? this.#takePermits() : this.#hold(recipe)).catch((error) => {
        if (!(error instanceof ConclaveError)) throw error
      }),
    )
    this.#worker.trackUntilStop(
      Promise.all(calls).then(() => {
        this.#isBusy = false
      }),
    )
  }

  get #options(): WaitOptions {
    return { signal: this.#worker.stopping, timeoutMs: this.#random.between(10, WAIT_MS_MAX) }
  }

  async #takePermits(): Promise<void> {
    const { client, recorder, material } = this.#worker
    const isAlone = this.#random.chance(0.5)
    if (isAlone) await this.#worker.sleep(this.#random.between(0, SPREAD_MS_MAX))
    const name = `crowd-limiter/${Math.floor(recorder.nowMs / LIMITER_USE_MS)}`
    const limiter = new RateLimiter(client, name, {
      ...RATE,
      blockSize: this.#random.between(1, 2),
    })
    const permits = this.#random.between(1, 3)
    if (permits === 1) await this.#takeFromWindow()
    const options = { ...this.#options, ...(isAlone && { signal: undefined }), permits }
    if (this.#random.chance(0.1)) await limiter.acquire(toWaitLimit(options))
    else if (!(await limiter.tryAcquire(options))) return
    const granted = material.applications.permits
    granted.set(name, (granted.get(name) ?? 0) + permits)
  }

  async #takeFromWindow(): Promise<void> {
    const { client, recorder, material, timeoutMs } = this.#worker
    const { windowPermits, wallOffsets } = material.applications
    const readTime = () => {
      const offsetMs = client.clock.wall() - recorder.nowMs
      wallOffsets.minMs = Math.min(wallOffsets.minMs, offsetMs)
      wallOffsets.maxMs = Math.max(wallOffsets.maxMs, offsetMs)
      return recorder.nowMs
    }
    const askedMs = readTime()
    const limiter = new RateLimiter(client, 'crowd-window', WINDOW_RATE)
    const isGranted = await limiter.tryAcquire({ timeoutMs }).finally(readTime)
    if (isGranted) windowPermits.push({ askedMs, answeredMs: recorder.nowMs })
  }

  async #hold(recipe: 'semaphore' | 'mutex'): Promise<void> {
    const session = await this.#sessions.get()
    if (session === undefined) return
    const name = `crowd-${recipe}/1`
    const lock =
      recipe === 'mutex'
        ? new Mutex(session, name)
        : new Semaphore(session, name, { limit: PERMITS })
    const asked = this.#worker.recorder.nextMoment()
    const waits = this.#random.pick([true, false])
    const held = await (waits
      ? lock.acquire(toWaitLimit(this.#options))
      : lock.tryAcquire(this.#options))
    if (held === undefined) return
    const request = { recipe, name, leaseId: session.id, asked }
    const holding = new HoldRecorder(this.#worker, request, held)
    await this.#worker.sleep(this.#random.between(0, HOLD_MS_MAX))
    if (!held.signal.aborted) await holding.release(() => held.release())
  }
}

/** Bursts of callers on one name. */
export const crowds: WorkloadRow = {
  usualWeight: 1,
  make: (worker, random) => new Crowds(worker, random),
}
