/** A process with a coordinator, whose callbacks are slow, block the loop, and ignore their signals. */

import { type Compare, ConclaveError } from '../../../client/index.js'
import { sleep } from '../../../client/internal.js'
import { onAbort } from '../../../recipes/core/retry/abort.js'
import { Coordinator, type HeldLocks, type LeaderTerm } from '../../../recipes/index.js'
import type {
  CallbackRecord,
  HolderRecord,
  Period,
  WorkKind,
} from '../../checkers/hand-over-record.js'
import type { ClientProcess } from '../../simulator/simulation.js'
import { latin1 } from '../../support/model/history.js'
import type { SeededRandom } from '../../support/random.js'
import type { StallPlan } from '../plans/plan.js'
import type { ServiceEnvironment } from '../runs/services.js'

const NEVER = Number.POSITIVE_INFINITY
const LEASE_OPTIONS: readonly { ttlSeconds?: number; blockedMsMax?: number }[] = [
  {},
  {},
  { blockedMsMax: 8_000 },
  { ttlSeconds: 5 },
  { ttlSeconds: 5, blockedMsMax: 12_000 },
]
const PERMITS = 2
/** Interval at which a callback asks whether it still holds its work. */
const ASK_MS = 500
const BLOCK_MS_MAX = 20_000

/** What all recipes pass to a callback. */
interface Handle {
  readonly fencingToken: number
  readonly signal: AbortSignal
  readonly held?: boolean
  readonly leads?: boolean
  guard(): Compare[]
}

class CallbackError extends Error {}

/** One process. */
export class StallService {
  readonly process: ClientProcess
  readonly record: HolderRecord
  readonly #environment: ServiceEnvironment<StallPlan>
  readonly #random: SeededRandom
  readonly #app: Coordinator
  readonly #timeoutMs: number

  constructor(name: string, environment: ServiceEnvironment<StallPlan>) {
    const { simulation, plan, work, endpoints } = environment
    const random = simulation.fork(`service ${name}`)
    const options = {
      ...random.pick(LEASE_OPTIONS),
      outageMsMax: random.chance(plan.tolerantShare) ? 600_000 : 0,
      closeTimeoutMs: random.pick([5_000, 5_000, 25_000]),
    }
    this.#environment = environment
    this.#random = random
    this.#timeoutMs = random.pick([NEVER, NEVER, plan.workMsMax / 4])
    this.process = environment.createProcess(name)
    this.record = {
      name,
      ttlMs: 1_000 * (options.ttlSeconds ?? 10),
      blockedMsMax: options.blockedMsMax ?? (options.ttlSeconds ? 0 : 60_000),
      leaderStopMs: options.closeTimeoutMs,
      toleratesOutages: options.outageMsMax > 0,
      ...{ blocks: [], pauses: [], cuts: [], exitedMs: NEVER },
    }
    environment.material.handOvers.holders.push(this.record)
    const pipeline = random.chance(work.pipelineShare) ? 'auto' : 'off'
    const client = this.process.connect(endpoints, { pipeline })
    this.#app = new Coordinator({ service: 's', instance: name, client, ...options })
    this.#log(`starts with ${JSON.stringify({ ...options, pipeline, timeoutMs: this.#timeoutMs })}`)
    for (const kind of plan.kinds) this.#use(kind).catch((error) => this.#onError(error))
  }

  /** Blocks the event loop until the promise resolves. */
  async block(until: Promise<void>): Promise<void> {
    this.process.block()
    await this.recordPeriod(this.record.blocks, until)
    this.process.unblock()
  }

  /** Records the time from now until the promise resolves. */
  async recordPeriod(periods: Period[], until: Promise<void>): Promise<void> {
    const period = { fromMs: this.#nowMs, toMs: NEVER }
    periods.push(period)
    await until
    period.toMs = this.#nowMs
  }

  /** Shuts down as in a deployment. */
  async close(): Promise<void> {
    const timeoutMs = this.#random.pick([3_000, 10_000, 25_000])
    this.record.closing = { fromMs: this.#nowMs, toMs: this.#nowMs + timeoutMs }
    this.#log(`closes within ${timeoutMs} ms`)
    await this.#app.close({ timeoutMs })
    this.kill()
  }

  kill(): void {
    this.record.exitedMs = Math.min(this.record.exitedMs, this.#nowMs)
    this.process.kill()
  }

  get #nowMs(): number {
    return this.#environment.simulation.clock.now()
  }

  async #use(kind: WorkKind): Promise<unknown> {
    const app = this.#app
    const work = (handle: Handle) => this.#work(kind, 'a', handle)
    const limit = this.#timeoutMs < NEVER ? { handlerTimeoutMs: this.#timeoutMs } : {}
    switch (kind) {
      case 'lock':
        return Promise.all([
          this.#repeat(() => app.lock('a', work, { waitMs: 60_000, ...limit })),
          this.#repeat(() =>
            this.#random.chance(0.7)
              ? app.lock('a', work, { waitMs: this.#random.pick([3_000, 60_000]), ...limit })
              : app.lockAll(['b', 'a'], (locks) => this.#workWithAll(locks), limit),
          ),
        ])
      case 'permit':
        return this.#repeat(() => app.semaphore('a', { limit: PERMITS }).using(work, limit))
      case 'leader':
        return this.#lead()
      case 'tick':
        return app.schedule('a', '*/3 * * * * *', async (run) => run.log(await work(run)))
      case 'item':
        return this.#useQueue()
      case 'once': {
        let count = 0
        return this.#repeat(async () => {
          await app.once(`${count}`, (run) => this.#work(kind, `${count}`, run), limit)
          count++
        })
      }
    }
  }

  /** Records the callback under the lock that others take too. */
  #workWithAll({ signal, guard, fencingTokens }: HeldLocks): Promise<unknown> {
    return this.#work('lock', 'a', { signal, guard, fencingToken: fencingTokens[1]! })
  }

  /** Some callbacks never read their signal. Others stop their work when it aborts, but never return. */
  #lead(): unknown {
    let observed: AbortSignal
    const work = async (term: LeaderTerm) => {
      const isObeying = this.#random.chance(0.7)
      const signal = isObeying ? term.signal : observed
      await this.#work('leader', 'a', term, signal, isObeying)
      // A leader whose callback returns would go on leading.
      fail()
    }
    return this.#app.lead('a', work, { backoffMaxMs: 1_000 }).on('elected', ({ signal }) => {
      observed = signal
    })
  }

  #useQueue(): Promise<void> {
    const queue = this.#app.queue<number>('a')
    queue.consume((item) => this.#work('item', item.id, item), {
      concurrency: this.#random.between(1, 3),
      prefetch: this.#random.pick([0, 0, 1]),
      ...(this.#timeoutMs < NEVER && { handlerTimeoutMs: this.#timeoutMs }),
    })
    return this.#repeat(async () => {
      await queue.enqueue(0, { keepResult: true })
      await this.process.sleep(this.#random.between(0, 6_000))
    })
  }

  async #repeat(call: () => Promise<unknown>): Promise<void> {
    while (!this.#app.closed) {
      await call().catch((error) => this.#onError(error))
      await this.process.sleep(this.#random.between(100, 1_000))
    }
  }

  async #work(
    kind: WorkKind,
    name: string,
    handle: Handle,
    given?: AbortSignal,
    isObeyingLeader = false,
  ): Promise<string> {
    const [{ plan, simulation, signal: calm }, random] = [this.#environment, this.#random]
    const isUnaware = ['item', 'tick', 'once'].includes(kind) && random.chance(0.5)
    const signal = isUnaware ? new AbortController().signal : (given ?? handle.signal)
    const record = this.#recordStart(kind, name, handle, { isObeyingLeader, isUnaware })
    const label = `${kind} ${name}, token ${record.token}`
    this.#log(`starts ${label}`)
    const stopListening = onAbort(signal, () => {
      record.abortedMs = this.#nowMs
      this.#log(`is to stop ${label}: ${signal.reason?.message}`)
    })
    const endMs =
      this.#nowMs + random.between(0, random.pick([1_000, plan.workMsMax, plan.workMsMax]))
    const heeded = random.chance(0.3) ? signal : undefined
    if (random.chance(0.04) && !calm.aborted && !this.process.isPaused)
      await this.block(sleep(simulation.clock, random.between(0, BLOCK_MS_MAX), calm))
    // Asking makes the recipe check its deadline, which it must also do by itself.
    const asks = !isUnaware && random.chance(0.5)
    for (;;) {
      if (asks && (handle.held ?? handle.leads)) record.believedMs = this.#nowMs
      if (this.#nowMs >= endMs || heeded?.aborted || calm.aborted) break
      await sleep(this.process.clock, random.between(1, 2 * ASK_MS), heeded)
    }
    stopListening()
    if (isObeyingLeader && signal.aborted && random.chance(0.5)) await new Promise(() => {})
    record.endedMs = this.#nowMs
    this.#log(`ends ${label}`)
    record.hasReturned = random.chance(0.9)
    return record.hasReturned ? record.output : fail()
  }

  #recordStart(
    kind: WorkKind,
    name: string,
    handle: Handle,
    habits: Pick<CallbackRecord, 'isObeyingLeader' | 'isUnaware'>,
  ): CallbackRecord {
    const { callbacks } = this.#environment.material.handOvers
    const record = {
      ...{ holder: this.record, kind, name, token: handle.fencingToken },
      limit: kind === 'permit' ? PERMITS : 1,
      keys: handle.guard().map(({ wire }) => latin1(wire.key!)),
      output: `<output ${callbacks.length}>`,
      startedMs: this.#nowMs,
      timesOutMs: kind === 'leader' || kind === 'tick' ? NEVER : this.#nowMs + this.#timeoutMs,
      ...{ ...habits, hasReturned: false },
      ...{ believedMs: this.#nowMs, abortedMs: NEVER, endedMs: NEVER },
    }
    callbacks.push(record)
    return record
  }

  #onError(error: unknown): void {
    if (error instanceof ConclaveError) this.#log(`failed with ${error.code}`)
    else if (!(error instanceof CallbackError)) this.#environment.simulation.reportCrash(error)
  }

  #log(event: string): void {
    this.#environment.simulation.log.add(this.process.name, event)
  }
}

function fail(): never {
  throw new CallbackError('The callback fails on purpose')
}
