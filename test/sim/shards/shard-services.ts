/**
 * Changes a set and its instances in rounds, and lets it come to rest after each. A round has one
 * change, whose moves are counted, or a storm of overlapping ones. shard-rules.ts has the rules.
 */

import { sleep } from '../../../client/internal.js'
import type { Violation } from '../../checkers/operation.js'
import type { EpisodeContext, Episodes } from '../faults/episodes.js'
import { directionsBetween } from '../faults/link-cuts.js'
import type { ShardPlan } from '../plans/plan.js'
import type { Fleet } from '../runs/fleet.js'
import type { ServiceEnvironment, Services } from '../runs/services.js'
import { LIMIT_MS, ShardModel } from './shard-rules.js'
import { ShardService } from './shard-service.js'

const SINGLE = { join: 4, close: 4, kill: 1, add: 3, remove: 3, throw: 1, hiccup: 1 }
const STORM = { ...SINGLE, kill: 3, pause: 3, cut: 3, outage: 1 }
type Change = keyof typeof STORM

const INSTANCES_MAX = 50
/** Time in which a set must come to rest, in milliseconds. */
const REST_MS = 60_000
/** A set that looks at rest may still be waiting for a join, or for the end of a lease. */
const QUIET_MS = { orderly: 1_500, abrupt: LIMIT_MS + 3_000 }
const CHECK_MS = 250

/** The services of a run. */
export class ShardServices implements Services {
  readonly counts: Record<string, number> = {}
  readonly #fleet: Fleet
  readonly #environment: ServiceEnvironment<ShardPlan>
  readonly #model = new ShardModel()
  readonly #all: ShardService[] = []
  /** Changes the set, and runs no shard. */
  readonly #operator: ShardService
  /** The last round, until the set is at rest. */
  #round: Promise<void> | undefined

  constructor(fleet: Fleet, environment: ServiceEnvironment<ShardPlan>) {
    const { instances, size } = environment.plan
    this.#fleet = fleet
    this.#environment = environment
    this.#operator = new ShardService('admin', environment, this.#model)
    for (let i = 0; i < instances; i++) this.#join()
    const shards = Array.from({ length: size }, (_, i) => `t/${i}`)
    this.#startRound(this.#changeSet('add', shards), QUIET_MS.orderly)
  }

  beginFaults(episodes: Episodes): void {
    episodes.begin('shards', { everyMs: 200, forMs: 0, rate: 1 }, (context) => {
      if (this.#round !== undefined || this.#model.violation) return
      const isStorm = context.random.chance(this.#environment.plan.stormShare)
      return isStorm ? this.#makeStorm(context) : this.#makeOneChange(context)
    })
  }

  async checkProgress(): Promise<Violation | undefined> {
    await this.#round
    if (this.#model.violation === undefined) await this.#checkList()
    return this.#model.violation
  }

  stop(): void {
    for (const service of [this.#operator, ...this.#all]) service.kill()
  }

  #makeOneChange(context: EpisodeContext): Promise<void> {
    const change = context.random.weighted(SINGLE)
    const before = this.#model.healthy
    const changed = this.#make(change, context)
    this.#startRound(changed, change === 'kill' ? QUIET_MS.abrupt : QUIET_MS.orderly, () => {
      this.#count('checks of moves')
      this.#model.checkMoves(
        change,
        before.filter(({ hasThrown }) => !hasThrown),
      )
    })
    return changed
  }

  async #makeStorm(context: EpisodeContext): Promise<void> {
    const { random, wait } = context
    const changed = Promise.all(
      Array.from({ length: random.between(2, 6) }, async () => {
        await wait(random.between(0, random.pick([20, 300, 6_000])))
        if (context.isActive) await this.#make(random.weighted(STORM), context)
      }),
    )
    this.#startRound(changed, QUIET_MS.abrupt)
    await changed
  }

  #startRound(changed: Promise<unknown>, quietMs: number, check?: () => void): void {
    const { clock } = this.#environment.simulation
    const rest = async () => {
      await changed
      const endMs = clock.now() + REST_MS
      for (
        let quietAtMs = clock.now() + quietMs;
        !this.#model.violation;
        await sleep(clock, CHECK_MS)
      ) {
        const unrest = this.#model.describeUnrest()
        if (unrest === undefined && clock.now() >= quietAtMs) break
        if (unrest !== undefined) quietAtMs = Math.max(quietAtMs, clock.now() + 2 * CHECK_MS)
        if (clock.now() > endMs) this.#model.report('even shares', `after ${REST_MS} ms, ${unrest}`)
      }
      check?.()
      this.#round = undefined
    }
    this.#round = rest().catch((error) => this.#environment.simulation.reportCrash(error))
  }

  /** Resolves when the change is made, and a fault is undone. */
  async #make(change: Change, context: EpisodeContext): Promise<void> {
    const { random, wait } = context
    const members = this.#all.filter(({ record }) => this.#model.members.includes(record))
    const service = random.pick(members)
    const { process, record } = service
    const isEnding = change === 'close' || change === 'kill'
    if (record.isPaused || (isEnding && members.length === 1)) return
    this.#count(change)
    context.log(process.name, change)
    if (change === 'join' && members.length < INSTANCES_MAX) this.#join()
    else if (change === 'close') await service.close()
    else if (change === 'kill') service.kill()
    else if (change === 'add' || change === 'remove') {
      const pick = () => `t/${random.between(0, this.#environment.plan.size + 10)}`
      await this.#changeSet(change, Array.from({ length: random.between(1, 12) }, pick))
    } else if (change === 'throw') service.failOne()
    else if (change === 'outage') await this.#restartCluster(context)
    else if (change !== 'join') {
      // A hiccup is too short to cost the lease.
      const forMs = random.between(1, change === 'hiccup' ? 500 : 3 * LIMIT_MS)
      const absence = { fromMs: this.#nowMs, toMs: Number.POSITIVE_INFINITY }
      record.absences.push(absence)
      await (change === 'cut' ? this.#cut(service, wait(forMs)) : this.#pause(service, wait(forMs)))
      absence.toMs = this.#nowMs
    }
  }

  #join(): void {
    const service = new ShardService(`s${this.#all.length + 1}`, this.#environment, this.#model)
    this.#all.push(service)
    service.run()
  }

  /** The calls of one process take effect in their order. */
  #changeSet(change: 'add' | 'remove', names: readonly string[]): Promise<void> {
    for (const name of names) this.#model.shards[change === 'add' ? 'add' : 'delete'](name)
    return this.#operator.app.shards('set')[change](names, { timeoutMs: REST_MS })
  }

  async #pause({ process, record }: ShardService, until: Promise<void>): Promise<void> {
    record.isPaused = true
    process.pause()
    await until
    process.resume()
    record.isPaused = false
  }

  async #cut({ process }: ShardService, until: Promise<void>): Promise<void> {
    const { cuts, machines } = this.#fleet
    const links = machines.flatMap(({ name }) => directionsBetween([process.name], [name]))
    cuts.cut(links)
    await until
    cuts.heal(links)
  }

  async #restartCluster({ random, wait, kind }: EpisodeContext): Promise<void> {
    const { machines, leader } = this.#fleet
    if (leader === undefined || !machines.every(({ isUp }) => isUp)) return
    const targets = random.chance(0.5) ? [leader] : machines
    const reservations = targets.map((managed) => managed.reserve(kind))
    for (const { machine } of targets) await machine.kill()
    await wait(random.between(1, 2 * LIMIT_MS))
    for (const reservation of reservations) reservation?.release()
    for (const managed of targets) this.#fleet.startNow(managed)
  }

  async #checkList(): Promise<void> {
    const listed = await this.#operator.app.shards('set').list({ timeoutMs: REST_MS })
    const found = listed.map(({ shard, owner, fencingToken }) =>
      [shard, owner, fencingToken].join(),
    )
    const running = this.#model.healthy.map((one) =>
      [one.shard, one.instance.name, one.token].join(),
    )
    if (found.sort().join(' ') !== running.sort().join(' '))
      this.#model.report('list', `list() returns ${found.join(' ')}, and not ${running.join(' ')}`)
  }

  get #nowMs(): number {
    return this.#environment.simulation.clock.now()
  }

  #count(kind: string): void {
    this.counts[`shards: ${kind}`] = (this.counts[`shards: ${kind}`] ?? 0) + 1
  }
}
