/** Runs a plan on a simulated cluster, and checks each step against the model. */

import { deepEqual } from 'node:assert'
import type { ConclaveError } from '../../../client/index.js'
import { sleep } from '../../../client/internal.js'
import { type QueueItem, UnrecoverableError } from '../../../recipes/index.js'
import {
  QueueSimulation,
  type QueueUser,
} from '../../support/simulated-cluster/queue-simulation.js'
import { explainStep, type Observation, type StepEvent } from './explain.js'
import { type Ending, QueueModel } from './model.js'
import { type Action, IDS, OVERLAP_MAX, type Plan, type Settings } from './plans.js'

/** Virtual time after which a queue must be at rest; and if a dispatcher has to be replaced. */
const REST_MS = 700
const REST_AFTER_CRASH_MS = 4_500
const LONG_DELAY_MS = 3_600_000
const NO_ITEM = { id: '', value: '', group: undefined, holds: false, isDelayed: false }

/** A process that runs one handler at a time, until the plan ends it. */
interface Slot extends QueueUser {
  running?: { item: QueueItem<string>; signal: AbortSignal; end(how: Ending): void } | undefined
}

/** @throws if the queue does something that the model cannot explain. */
export async function runPlan({ settings, steps }: Plan): Promise<void> {
  const sim = await QueueSimulation.start()
  try {
    const run = new PlanRun(sim, settings)
    let models = [new QueueModel(settings)]
    for (const [i, actions] of steps.entries()) {
      const { events, observation } = await run.step(actions)
      const [before] = models
      models = explainStep(models, events, observation)
      if (models.length > 0) continue
      const lines = [settings, before, ...events, observation].map((one) => JSON.stringify(one))
      throw new Error(`No order of its events explains step ${i}:\n${lines.join('\n')}`)
    }
    await sim.settle(run.removeAll())
    const left = (await sim.leftovers()).filter((key) => !/^q\/(done|result)\//.test(key))
    deepEqual(left, [], `Keys remain after purging: ${left}`)
  } finally {
    await sim.stop()
  }
}

class PlanRun {
  readonly #sim: QueueSimulation
  readonly #settings: Settings
  readonly #observer: QueueUser
  readonly #callers: readonly QueueUser[]
  readonly #slots = new Map<number, Slot>()
  #events: StepEvent[] = []
  #outcomes: Record<string, string> = {}
  #items: readonly string[] = []
  #lastId: string | undefined
  #valueCount = 0

  constructor(sim: QueueSimulation, settings: Settings) {
    this.#sim = sim
    this.#settings = settings
    this.#observer = this.#createUser()
    this.#callers = Array.from({ length: OVERLAP_MAX }, () => this.#createUser())
  }

  async step(
    actions: readonly Action[],
  ): Promise<{ events: StepEvent[]; observation: Observation }> {
    const sim = this.#sim
    const [events, outcomes]: [StepEvent[], Record<string, string>] = [[], {}]
    this.#events = events
    this.#outcomes = outcomes
    await sim.settle(Promise.all(actions.map((one, i) => this.#act(one, this.#callers[i]!))))
    await sim.run(events.some(({ kind }) => kind === 'crash') ? REST_AFTER_CRASH_MS : REST_MS)
    this.#items = await sim.settle(Promise.all(IDS.map((id) => this.#describe(id))))
    return { events, observation: { items: this.#items, outcomes } }
  }

  async removeAll(): Promise<void> {
    await Promise.all([...this.#slots.values()].map(({ queue }) => queue.close({ drainMs: 0 })))
    const { queue } = this.#observer
    await queue.resume()
    await queue.purge()
    await queue.dead.purgeAll()
  }

  #createUser(): QueueUser {
    const { attemptsMax, remembersIds, keepsDone, dropsDead, isBounded } = this.#settings
    return this.#sim.createUser(`process${this.#sim.workers.length}`, {
      attemptsMax,
      backoffMs: () => 2,
      dedupSeconds: remembersIds ? 3_600 : 0,
      keep: { ...(keepsDone && { done: {} }), ...(dropsDead && { dead: { count: 0 } }) },
      ...(isBounded && { lengthMax: 10 }),
    })
  }

  async #describe(id: string): Promise<string> {
    const report = await this.#observer.queue.get(id)
    if (report === undefined || report.state === 'cancelled') return 'none'
    if (report.state === 'done') return `done ${report.result}`
    const isAborted = [...this.#slots.values()].some(
      ({ running }) => running?.item.id === id && running.signal.aborted,
    )
    return `${report.state} ${report.value?.trim()} in ${report.group}${isAborted ? ', aborted' : ''}`
  }

  async #act(action: Action, caller: QueueUser): Promise<void> {
    const { kind, prefers, group, isDelayed } = action
    const preferred =
      prefers === 'same' ? this.#lastId : IDS.find((_, i) => this.#items[i]?.startsWith(prefers))
    const id = preferred ?? action.id
    const slot = this.#slots.get(action.slot) ?? [...this.#slots.values()][0]
    this.#lastId = id
    await sleep(caller.worker.clock, action.offsetMs)
    if (kind === 'start') return this.#start(action.slot)
    if (kind === 'crash') return slot && this.#crash(slot)
    if (kind === 'ack' || kind === 'fail' || kind === 'reject' || kind === 'release')
      return slot?.running?.end(kind)
    const holds = action.holds && group !== undefined
    const value = `value${++this.#valueCount}`
    const event = { kind, id, value, group, holds, isDelayed, worker: '' }
    let txnCount = 0
    caller.worker.link.distanceMs = action.distanceMs
    caller.worker.clearFaults()
    void caller.worker.injectFault('Txn', 'answerLost', () => ++txnCount === action.lostResponse)
    const called = call(caller, event, action.isLarge).catch(getCode)
    if (kind === 'run' || kind === 'result') {
      void called.then((outcome) => Object.assign(this.#outcomes, { [value]: outcome }))
      this.#events.push(event)
    } else this.#events.push({ ...event, result: await called })
  }

  #note({ worker }: Slot, kind: StepEvent['kind'], fields?: Partial<StepEvent>): void {
    this.#events.push({ kind, ...NO_ITEM, worker: worker.name, ...fields })
  }

  #start(index: number): void {
    if (this.#slots.has(index)) return
    const slot: Slot = this.#createUser()
    slot.worker.link.distanceMs = this.#settings.workerDistanceMs
    this.#slots.set(index, slot)
    this.#note(slot, 'start')
    const consumer = slot.queue.consume(async (item, signal) => {
      const value = item.value.trim()
      this.#note(slot, 'handler', { id: item.id, value, result: item.attempt })
      const how = await new Promise<Ending>((end) => {
        slot.running = { item, signal, end }
      })
      slot.running = undefined
      this.#note(slot, how)
      if (how === 'ack') return value
      if (how === 'release') return item.release()
      throw how === 'fail' ? new Error('failed') : new UnrecoverableError()
    })
    consumer.on('failed', ({ item: { id }, error, dead }) => {
      if (dead && (error as ConclaveError).code === 'lost') this.#note(slot, 'report', { id })
    })
  }

  /** Revokes the lease at once, so that its end overlaps with the other actions. */
  async #crash(slot: Slot): Promise<void> {
    const [index] = [...this.#slots].find(([, one]) => one === slot) ?? []
    if (index === undefined) return
    this.#slots.delete(index)
    this.#sim.kill(slot.worker)
    this.#note(slot, 'crash')
    const { client } = this.#observer.worker
    const { kvs } = await client.kv.getAll({ prefix: 'q/status/worker/' })
    const own = kvs.find((kv) => JSON.parse(kv.text()).owner === slot.worker.name)
    await client.lease.revoke(own!.lease)
  }
}

/** After a lost response, a refusal cannot rule out that the first request still arrives. */
function getCode({ code, cause }: ConclaveError): string {
  return code === 'outcome-unknown' ? (cause as ConclaveError).code : code
}

async function call({ queue }: QueueUser, event: StepEvent, isLarge: boolean): Promise<unknown> {
  const { kind, id, group, holds, isDelayed } = event
  const value = event.value.padEnd(isLarge ? 600 : 0)
  const delayMs = isDelayed ? LONG_DELAY_MS : 0
  const options = { group, delayMs, ...(holds && { whenDead: 'hold' as const }) }
  const calls: Partial<Record<StepEvent['kind'], () => Promise<unknown>>> = {
    enqueue: async () =>
      (await queue.enqueueMany([{ id, value, ...options }]))[0]!.duplicate ? 'duplicate' : 'added',
    upsert: () => queue.upsert(id, value, options).then(() => 'added'),
    run: () => queue.run(value, { id, ...options }),
    result: () => queue.result(id),
    replace: () => queue.replace(id, value),
    changeDelay: () => queue.changeDelay(id, delayMs),
    cancel: () => queue.cancel(id),
    remove: () => queue.remove(id),
    purge: () => queue.purge(),
    pause: () => queue.pause(),
    resume: () => queue.resume(),
    'dead.requeue': () => queue.dead.requeue(id),
    'dead.requeueAll': () => queue.dead.requeueAll(),
    'dead.purge': () => queue.dead.purge(id),
    'dead.purgeAll': () => queue.dead.purgeAll(),
  }
  return calls[kind]!()
}
