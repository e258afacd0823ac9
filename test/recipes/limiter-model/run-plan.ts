/** Runs a plan on a simulated cluster, and checks each step against the model. */

import { ok } from 'node:assert'
import { silentLog } from '../../../client/host/log.js'
import type { ConclaveError } from '../../../client/index.js'
import type { TxnRequest } from '../../../client/wire/generated/rpc.js'
import { ConclaveThrottlerStorage } from '../../../recipes/adapters/nestjs/throttler-storage.js'
import { Coordinator, RateLimiter } from '../../../recipes/index.js'
import { RecipeSimulation, type Worker } from '../../support/simulated-cluster/recipe-simulation.js'
import { LimiterModel, type Outcome, ProcessModel } from './model.js'
import { type Call, INTERVAL_MS, type Plan, PROCESSES, type Settings, type Step } from './plans.js'

/** Virtual time after which no refusal comes from memory; and in which clients find the cluster again. */
const REST_MS = 1_100
const RECOVERY_MS = 12_000
const TIMEOUT_MS = 700

interface Process {
  readonly worker: Worker
  readonly app: Coordinator
  readonly model: ProcessModel
  /** The objects of a program without a coordinator, by their limit. */
  readonly limiters: Map<number, RateLimiter>
  trouble: 'down' | 'full' | undefined
  /** Whether a call has run into the present outage. */
  knowsOutage: boolean
}

type Answer = Pick<Outcome, 'answer' | 'remaining'>

/** @throws if the limiter does something that the model forbids. */
export async function runPlan({ settings, steps }: Plan): Promise<void> {
  const sim = await RecipeSimulation.start()
  try {
    const run = new PlanRun(sim, settings)
    for (const step of steps) {
      await run.step(step)
      await sim.run(REST_MS)
    }
  } finally {
    await sim.stop()
  }
}

class PlanRun {
  readonly #sim: RecipeSimulation
  readonly #settings: Settings
  readonly #model: LimiterModel
  readonly #processes: Process[]
  /** The calls whose requests may still arrive. */
  #unanswered: Outcome[] = []
  #isMemberDown = false

  constructor(sim: RecipeSimulation, settings: Settings) {
    this.#sim = sim
    this.#settings = settings
    this.#model = new LimiterModel(settings)
    this.#processes = Array.from({ length: PROCESSES }, () => this.#start(settings.limit))
  }

  async step({ kind, process: index, limit, waitMs, calls }: Step): Promise<unknown> {
    const [sim, model, all] = [this.#sim, this.#model, this.#processes]
    const [process, { form, server }] = [all[index]!, this.#settings]
    const isHealthy = all.every(({ trouble }) => trouble === undefined)
    const mayChange = form !== 'throttler' && isHealthy
    // A bucket holds no more than the lowest `burst` in use, so all processes raise it together.
    const raised =
      form === 'bucket' ? Math.max(limit, process.model.limit, model.override ?? 0) : limit
    switch (kind) {
      case 'calls': {
        const isAnyLossy = calls.some(({ losesResponse }) => losesResponse)
        return model.apply(
          await sim.settle(Promise.all(calls.map((call) => this.#call(call, isAnyLossy)))),
        )
      }
      case 'changeLimit':
        for (const one of form === 'bucket' ? all : [process]) one.model.limit = raised
        return
      case 'setLimit': {
        if (!mayChange) return
        await sim.settle(this.#open(process).setLimit(this.#toRate(raised)))
        return model.setLimit(process.model, raised)
      }
      case 'reset':
        if (!mayChange) return
        await sim.settle(this.#open(process).reset())
        if (form === 'bucket') for (const one of all) one.model.limit = raised
        return model.reset(process.model)
      case 'restart':
        process.worker.client.close()
        all[index] = this.#start(process.model.limit)
        return
      case 'wait':
        return sim.run(waitMs)
      case 'cut':
        return this.#disturb([process], 'down', ({ worker }) => sim.cut(worker))
      case 'stall':
        // The connection stays, but its pipeline gets no responses.
        if (server === 'etcd') return
        return this.#disturb([process], 'down', ({ worker }) => {
          worker.link.dropsMessages = true
        })
      case 'stopMember':
        if (!isHealthy) return
        this.#isMemberDown = true
        await sim.members.kill(sim.members.machines[0]!)
        return this.#disturb(all, 'down', () => {})
      case 'fill':
        if (server !== 'etcd' || process.trouble) return
        await this.#look(process)
        process.model.mayKnowMore = true
        return this.#disturb([process], 'full', ({ worker }) => refuseWrites(worker))
      case 'recover':
        return isHealthy || this.#recover()
    }
  }

  #start(limit: number): Process {
    const [instance, isEtcd] = [`p${this.#sim.workers.length}`, this.#settings.server === 'etcd']
    const worker = this.#sim.worker(instance, silentLog, isEtcd ? 'off' : 'auto')
    worker.link.dropsRebase = isEtcd
    worker.link.distanceMs = 1
    const app = new Coordinator({ service: 's', instance, client: worker.client })
    const trouble = this.#isMemberDown ? 'down' : undefined
    const model = new ProcessModel(limit)
    return { worker, app, model, limiters: new Map(), trouble, knowsOutage: false }
  }

  #disturb(some: Process[], trouble: Process['trouble'], disturb: (one: Process) => void): void {
    for (const process of some.filter((one) => one.trouble === undefined)) {
      process.trouble = trouble
      disturb(process)
    }
  }

  async #recover(): Promise<void> {
    const [sim, { members }] = [this.#sim, this.#sim]
    if (this.#isMemberDown) await members.boot(members.machines[0]!)
    this.#isMemberDown = false
    sim.heal()
    const troubled = this.#processes.filter(({ trouble }) => trouble !== undefined)
    for (const process of troubled) {
      const { worker } = process
      if (worker.link.dropsMessages) members.network.breakConnections(worker.name)
      worker.link.dropsMessages = false
      worker.clearFaults()
      Object.assign(process, { trouble: undefined, knowsOutage: false })
    }
    await sim.run(RECOVERY_MS)
    for (const outcome of this.#unanswered.splice(0)) outcome.answeredMs = sim.now
    for (const process of troubled) await this.#look(process)
  }

  /** Settles what a process has seen, since the late response to a failed call may have told it more. */
  async #look(process: Process): Promise<void> {
    process.model.mayKnowMore = this.#settings.form === 'throttler'
    if (process.model.mayKnowMore) return
    const call = { method: 'available', share: 0, signalMs: 0, losesResponse: false } as const
    const looking = this.#call({ ...call, process: this.#processes.indexOf(process) }, false)
    this.#model.apply([await this.#sim.settle(looking)])
  }

  #toRate(limit: number) {
    return {
      limit,
      intervalMs: INTERVAL_MS,
      ...(this.#settings.form === 'bucket' && { burst: limit }),
    }
  }

  #open({ app, model: { limit }, limiters }: Process): RateLimiter {
    const options = { ...this.#toRate(limit), failOpen: this.#settings.failOpen }
    if (this.#settings.hasCoordinator) return app.limiter('r', options)
    if (!limiters.has(limit)) limiters.set(limit, new RateLimiter(app.client, 'r', options))
    return limiters.get(limit)!
  }

  async #call(call: Call, isAnyLossy: boolean): Promise<Outcome> {
    const [sim, { form, failOpen, server }] = [this.#sim, this.#settings]
    const process = this.#processes[call.process]!
    const { trouble, knowsOutage, worker } = process
    const method = form === 'throttler' || trouble === 'full' ? 'take' : call.method
    const isLocal = failOpen && trouble !== undefined
    const limit = this.#model.getLimit(process.model, isLocal)
    const wanted = form === 'throttler' || method === 'acquire' ? 1 : Math.floor(call.share * limit)
    const permits = method === 'available' ? 0 : Math.max(1, wanted)
    // An `acquire` that gives up just as its permit arrives would leave that to a later call.
    const mayWait = method !== 'acquire' || (failOpen && trouble !== undefined)
    const signalMs = form !== 'throttler' && mayWait ? call.signalMs : 0
    const isLossy = call.losesResponse && server === 'etcd' && !failOpen && !trouble
    if (isLossy) void worker.injectFault('Txn', 'answerLost', isWrite)
    const askedMs = sim.now
    const { answer, remaining } = await this.#ask(process, method, permits, signalMs).catch(
      (error: ConclaveError): Answer => {
        // In a known outage, `acquire` can only have waited for a permit.
        const isBusy = trouble
          ? failOpen && (knowsOutage ? method === 'acquire' : error.code === 'busy')
          : error.timeoutReason === 'busy'
        return { answer: isBusy ? 'refused' : 'failed', remaining: undefined }
      },
    )
    if (isLossy) worker.clearFaults()
    process.knowsOutage = trouble === 'down'
    const mayFail = failOpen
      ? trouble === 'down' && signalMs > 0 && !knowsOutage
      : trouble || (server === 'etcd' && isAnyLossy)
    ok(answer !== 'failed' || mayFail, `${method} has failed, with the cluster ${trouble ?? 'up'}`)
    if (failOpen && knowsOutage && method !== 'acquire')
      ok(sim.now === askedMs, `${method} has waited in a known outage`)
    ok(failOpen || !trouble || answer !== 'granted', 'A permit was granted without the cluster')
    const mayWaste = answer === 'failed' || (trouble === 'down' && !knowsOutage)
    const outcome: Outcome = {
      ...{ process: process.model, limit, permits, askedMs, answeredMs: sim.now },
      ...{ answer, mayWaste, isLocal, remaining: trouble === 'full' ? undefined : remaining },
    }
    if (trouble && mayWaste) this.#unanswered.push(outcome)
    return outcome
  }

  async #ask(
    process: Process,
    method: Call['method'],
    permits: number,
    signalMs: number,
  ): Promise<Answer> {
    const { form, failOpen } = this.#settings
    const toAnswer = (isGranted: boolean, remaining?: number): Answer => ({
      answer: isGranted ? 'granted' : 'refused',
      remaining,
    })
    if (form === 'throttler') {
      const { limit } = process.model
      const storage = new ConclaveThrottlerStorage(process.app, { failOpen, timeoutMs: TIMEOUT_MS })
      const { isBlocked, totalHits } = await storage.increment(
        'r',
        INTERVAL_MS,
        limit,
        0,
        'default',
      )
      return toAnswer(!isBlocked, isBlocked ? undefined : limit - totalHits)
    }
    const limiter = this.#open(process)
    const signal = signalMs > 0 ? createTimeoutSignal(process.worker, signalMs) : undefined
    const options = signal ? { signal } : { timeoutMs: TIMEOUT_MS }
    if (method === 'available') return toAnswer(true, await limiter.available(options))
    if (method === 'acquire') {
      await limiter.acquire(signal ? { signal } : { waitMs: 0 })
      return toAnswer(true)
    }
    const { granted, remaining } = await limiter.take({ permits, ...options })
    return toAnswer(granted, remaining)
  }
}

/** `AbortSignal.timeout()` on the virtual clock. */
function createTimeoutSignal({ clock }: Worker, ms: number): AbortSignal {
  const controller = new AbortController()
  clock.after(ms, () => controller.abort(new DOMException('The time is up', 'TimeoutError')))
  return controller.signal
}

function isWrite(txn: object): boolean {
  return (txn as Partial<TxnRequest>).compare?.[0] !== undefined
}

/** Refuses the writes of a process as a full store does, until its faults are cleared. */
function refuseWrites(worker: Worker): void {
  for (let i = 0; i < 300; i++) void worker.injectFault('Txn', 'refused', isWrite)
}
