/**
 * Services on a `Coordinator`, whose locks, leaderships, runs and items share a lease. They are
 * closed and started again in other versions.
 */

import { ConclaveError } from '../../../client/index.js'
import { waitForAbort } from '../../../recipes/core/retry/abort.js'
import { Coordinator, type LeaderTerm, type QueueItem } from '../../../recipes/index.js'
import type { SeededRandom } from '../random.js'
import { HoldRecorder } from './hold-recorder.js'
import { QUEUE_ATTEMPTS_MAX } from './queue.js'
import type { Worker, Workload, WorkloadRow } from './worker.js'

const LIFE_MS_MAX = 15_000
const WORK_MS_MAX = 500
const WAIT_MS_MAX = 4_000
const CLOSE_MS_MAX = 5_000
const CALLS_MAX = 3
const SCHEDULES = ['* * * * * *', '*/2 * * * * *', '*/3 * * * * *']

class Coordinators implements Workload {
  readonly #worker: Worker
  readonly #random: SeededRandom
  #app: Coordinator | undefined
  #calls = 0

  constructor(worker: Worker, random: SeededRandom) {
    this.#worker = worker
    this.#random = random
  }

  async step(): Promise<void> {
    if (this.#app === undefined) this.#worker.trackUntilStop(this.#runService())
    if (this.#calls >= CALLS_MAX) return
    this.#calls++
    const call = this.#random.chance(0.5) ? this.#lock(this.#app!) : this.#enqueue(this.#app!)
    this.#worker.trackUntilStop(call.catch(ignoreClusterError).finally(() => this.#calls--))
  }

  async #runService(): Promise<void> {
    const { client, plan, process } = this.#worker
    const random = this.#random
    const ttlSeconds = plan.leaseTtlSecondsMax
    const app = new Coordinator({
      service: 's',
      prefix: 'app',
      instance: process,
      client,
      ttlSeconds,
    })
    this.#app = app
    this.#lead(app)
    const queue = app.queue<string>('q', { attemptsMax: QUEUE_ATTEMPTS_MAX, dedupSeconds: 3_600 })
    queue.consume((item, signal) => this.#handle(queue.name, item, signal))
    const starts = [
      app.register({ address: '10.0.0.7', port: 80 }),
      app.schedule('j', random.pick(SCHEDULES), ({ signal }) => this.#work(signal)),
    ].map((start) => start.catch(ignoreClusterError))
    await this.#worker.sleep(random.between(100, LIFE_MS_MAX))
    await app.close({ timeoutMs: random.between(100, CLOSE_MS_MAX) })
    await Promise.all(starts)
    this.#app = undefined
  }

  #lead(app: Coordinator): void {
    const { recorder } = this.#worker
    let asked = recorder.nextMoment()
    app.lead('l', async (term: LeaderTerm) => {
      const { fencingToken, key } = term
      const lost = new AbortController()
      const request = { recipe: 'election' as const, ...parseKey(key), asked }
      const holding = new HoldRecorder(this.#worker, request, {
        fencingToken,
        key,
        signal: lost.signal,
      })
      term.signal.addEventListener('abort', () => term.lost && lost.abort(term.lost))
      await waitForAbort(term.signal)
      await holding.release(async () => {})
      asked = recorder.nextMoment()
    })
  }

  async #lock(app: Coordinator): Promise<void> {
    const { recorder, plan, stopping } = this.#worker
    const asked = recorder.nextMoment()
    const waitMs = this.#random.pick([0, this.#random.between(1, WAIT_MS_MAX)])
    const name = ['order', this.#random.between(1, plan.locks)]
    const lock = await app.lock(name, { waitMs, signal: stopping })
    const request = { recipe: 'mutex' as const, ...parseKey(lock.key), asked }
    const holding = new HoldRecorder(this.#worker, request, lock)
    await this.#work(lock.signal)
    if (!lock.signal.aborted) await holding.release(() => lock.release())
  }

  async #enqueue(app: Coordinator): Promise<void> {
    const { process, material, timeoutMs } = this.#worker
    const queue = app.queue<string>('q')
    const id = await queue.enqueue(this.#worker.createUniqueName(), { timeoutMs })
    material.queues.enqueues.push({ process, queue: queue.name, id, outcome: 'done' })
  }

  #handle(queue: string, item: QueueItem<string>, signal: AbortSignal): Promise<void> {
    const { process, material } = this.#worker
    const { id, attempt, fencingToken: token } = item
    material.queues.deliveries.push({ process, queue, id, attempt, token, ack: undefined })
    return this.#work(signal)
  }

  #work(signal: AbortSignal): Promise<void> {
    return this.#worker.sleep(this.#random.between(0, WORK_MS_MAX), signal)
  }
}

/** Splits the key of a contender into the name of its lock and its lease. */
function parseKey(key: string): { name: string; leaseId: bigint } {
  const at = key.lastIndexOf('/')
  return { name: key.slice(0, at), leaseId: BigInt(`0x${key.slice(at + 1)}`) }
}

function ignoreClusterError(error: unknown): undefined {
  if (!(error instanceof ConclaveError)) throw error
}

/** Services that use a coordinator. */
export const coordinators: WorkloadRow = {
  usualWeight: 3,
  make: (worker, random) => new Coordinators(worker, random),
}
