/**
 * Blocks, pauses, cuts off, kills and closes services, and freezes and restarts their cluster. Each
 * fault is recorded for hand-over-rules.ts. Within 50 s after the faults, every kind of work must
 * start again, which includes a leader that does its work.
 */

import { sleep } from '../../../client/internal.js'
import type { Violation } from '../../checkers/operation.js'
import type { EpisodeContext, Episodes } from '../faults/episodes.js'
import { directionsBetween } from '../faults/link-cuts.js'
import type { StallPlan } from '../plans/plan.js'
import type { Fleet } from '../runs/fleet.js'
import type { ServiceEnvironment, Services } from '../runs/services.js'
import { StallService } from './stall-service.js'

const FAULTS = { block: 4, pause: 2, cut: 1, kill: 2, close: 3 }
/** Time without faults in which each kind of work must start, in milliseconds. */
const PROGRESS_MS = 50_000
const CHECK_MS = 100

/** The services of a run. */
export class StallServices implements Services {
  readonly counts: Record<string, number> = {}
  readonly #fleet: Fleet
  readonly #environment: ServiceEnvironment<StallPlan>
  readonly #all: StallService[] = []

  constructor(fleet: Fleet, environment: ServiceEnvironment<StallPlan>) {
    this.#fleet = fleet
    this.#environment = environment
    for (let i = 0; i < environment.plan.services; i++) this.#start()
  }

  beginFaults(episodes: Episodes): void {
    const { faults, outages } = this.#environment.plan
    if (faults) episodes.begin('stallService', faults, (context) => this.#injectFault(context))
    if (outages) episodes.begin('outage', outages, (context) => this.#injectOutage(context))
  }

  async checkProgress(): Promise<Violation | undefined> {
    const { simulation, plan, material } = this.#environment
    const { callbacks } = material.handOvers
    const [count, endMs] = [callbacks.length, simulation.clock.now() + PROGRESS_MS]
    for (; ; await sleep(simulation.clock, CHECK_MS)) {
      const started = new Set(callbacks.slice(count).map(({ kind }) => kind))
      const missing = plan.kinds.filter((kind) => !started.has(kind))
      if (missing.length === 0) return undefined
      const message = `no ${missing.join(', ')} has started in ${PROGRESS_MS} ms`
      if (simulation.clock.now() > endMs) return { rule: 'hand-over progress', message }
    }
  }

  stop(): void {
    for (const service of this.#all) service.kill()
  }

  #start(): void {
    this.#all.push(new StallService(`s${this.#all.length + 1}`, this.#environment))
  }

  #count(context: EpisodeContext, subject: string, kind: string): void {
    this.counts[kind] = (this.counts[kind] ?? 0) + 1
    context.log(subject, kind)
  }

  async #injectFault(context: EpisodeContext): Promise<void> {
    const { random } = context
    const service = random.pick(this.#all.filter(({ process }) => !process.clock.hasEnded))
    const [{ process, record }, fault] = [service, random.weighted(FAULTS)]
    const isEnding = fault === 'kill' || fault === 'close'
    if ((isEnding && record.closing) || (process.isPaused && fault !== 'kill')) return
    this.#count(context, process.name, `${fault}Service`)
    if (isEnding) this.#start()
    if (fault === 'kill') service.kill()
    // The end of the fault phase must not wait for the time limit.
    else if (fault === 'close') void service.close()
    else if (fault === 'block') await service.block(waitUniformly(context))
    else if (fault === 'pause') {
      process.pause()
      await service.recordPeriod(record.pauses, waitUniformly(context))
      process.resume()
    } else {
      const { cuts, machines } = this.#fleet
      const links = machines.flatMap(({ name }) => directionsBetween([process.name], [name]))
      cuts.cut(links)
      await service.recordPeriod(record.cuts, waitUniformly(context))
      cuts.heal(links)
    }
  }

  async #injectOutage(context: EpisodeContext): Promise<void> {
    const { simulation, material } = this.#environment
    const [{ clock }, { outages }, { machines }] = [simulation, material.handOvers, this.#fleet]
    if ((outages.at(-1)?.toMs ?? 0) >= clock.now() || !this.#isServing) return
    const outage = { fromMs: clock.now(), toMs: Number.POSITIVE_INFINITY }
    outages.push(outage)
    const fault = context.random.pick(['freeze', 'restart'])
    const isPartial = machines.length > 1 && context.random.chance(0.3)
    const targets = isPartial ? [this.#fleet.leader!] : machines
    this.#count(context, 'simulation', fault + (isPartial ? 'Leader' : 'Cluster'))
    const reservations = targets.map((managed) => managed.reserve(context.kind))
    for (const { machine } of targets) await (fault === 'freeze' ? machine.pause() : machine.kill())
    await waitUniformly(context)
    for (const reservation of reservations) reservation?.release()
    for (const managed of targets) {
      managed.machine.resume()
      this.#fleet.startNow(managed)
    }
    while (!this.#isServing) await sleep(clock, CHECK_MS)
    outage.toMs = clock.now()
  }

  get #isServing(): boolean {
    const { machines, leader } = this.#fleet
    return (
      machines.every(({ isUp }) => isUp) && leader?.machine.member?.machine.lessor.leading === true
    )
  }
}

/** Exponential durations would mostly be shorter than a TTL. */
function waitUniformly({ wait, random, settings }: EpisodeContext): Promise<void> {
  return wait(random.between(1, 2 * settings.forMs))
}
